import { isOneEditApart } from '../lib/near-names.ts';
import { OPTIONS } from '../node/config/config.ts';
import { environmentName } from '../node/config/environment.ts';
import { COMMAND_WORDS, findCommand, offeredCommands } from './command-table.ts';
import { EXAMPLES } from './examples.ts';
import { CONNECTION_FLAGS } from './lib/admin-client.ts';
import type { FlagSpec } from './lib/arguments.ts';
import { type Command, optionsOf, typed } from './lib/command.ts';
import { columnsOf, paragraphs, withManual, wrapped } from './lib/help-layout.ts';
import type { Topic } from './overview.ts';
import { equivalentOf } from './rabbitmq/equivalents.ts';

const TOPIC_TEXTS: Readonly<Record<Topic, () => string>> = { connection, configuration };

/** Returns the text of `warren help` for these words. Undefined if no command has this name. */
export async function helpFor(words: readonly string[]): Promise<string | undefined> {
  const [first = ''] = words;
  if (Object.hasOwn(TOPIC_TEXTS, first)) return TOPIC_TEXTS[first as Topic]();
  const found = await findCommand(words);
  if (found !== undefined) return helpOf(found.command);
  const family = await offeredCommands(first);
  if (words.length > 1 || family.length === 0) return undefined;
  return paragraphs(
    columnsOf(family.map(command => [typed(command), command.help])),
    `"warren help ${family[0]!.name}" shows the options of a command, and an example.`,
  );
}

/** Returns a message about an unknown command, with the most similar one. */
export async function unknownCommand([first = '', second]: readonly string[]): Promise<string> {
  if (first.startsWith('-')) return `"${first}" is no command; options follow the command: warren status ${first}`;
  const family = (await offeredCommands(first)).map(({ name }) => name);
  if (family.length > 0) {
    const known = `known commands: ${family.join(', ')}`;
    return second === undefined || second.startsWith('-')
      ? `"${first}" needs a second word; ${known}`
      : `unknown command "${first} ${second}"; ${known}`;
  }
  const equivalent = equivalentOf(first);
  if (equivalent !== undefined) return `unknown command "${first}"; the equivalent is "warren ${equivalent}"`;
  const names = [...COMMAND_WORDS, 'help', 'version'];
  const near = names.find(name => isOneEditApart(name, first));
  return `unknown command "${first}"; ${near === undefined ? `known commands: ${names.join(', ')}` : `did you mean "${near}"?`}`;
}

function helpOf(command: Command): string {
  const { name, help, details } = command;
  const options = optionsOf(command);
  const own = options.filter(flag => !CONNECTION_FLAGS.includes(flag));
  const examples = EXAMPLES[name]!.map(example => `  warren ${name} ${example}`.trimEnd());
  return paragraphs(
    `warren ${typed(command)}`,
    wrapped(`${help}.`),
    details && wrapped(withManual(details)),
    `${examples.length === 1 ? 'Example' : 'Examples'}:\n${examples.join('\n')}`,
    own.length > 0 && `Options:\n${flagLines(own)}`,
    own.length < options.length && '"warren help connection" lists the options for the address and the login.',
  );
}

function connection(): string {
  return paragraphs('Commands that connect to a running cluster take these options:', flagLines(CONNECTION_FLAGS));
}

function configuration(): string {
  const options = OPTIONS.map((option): [string, string] => [
    `${option.path} (${environmentName(option.path)})`,
    `${option.help} (${option.wanted}; default ${JSON.stringify(option.fallback)})`,
  ]);
  const peers: [string, string] = [
    'peers (WARREN_PEERS)',
    'all nodes of the cluster; in the environment name=host:port, separated by commas',
  ];
  return `Settings of a node, as YAML keys of warren server --config FILE and as environment variables:\n\n${columnsOf([...options, peers])}\n`;
}

const flagLines = (flags: readonly FlagSpec[]): string =>
  columnsOf(flags.map(({ name, value, help }) => [`--${name}${value === undefined ? '' : ` ${value}`}`, help]));
