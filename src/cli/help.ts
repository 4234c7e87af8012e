import { fileURLToPath } from 'node:url';
import { INSTALLATION } from '../lib/installation.ts';
import { isOneEditApart } from '../lib/near-names.ts';
import { OPTIONS } from '../node/config/config.ts';
import { environmentName } from '../node/config/environment.ts';
import { VERSION } from '../node/config/version.ts';
import { COMMAND_WORDS, findCommand, HEADINGS, offeredCommands } from './command-table.ts';
import { EXAMPLES } from './examples.ts';
import { CONNECTION_FLAGS } from './lib/admin-client.ts';
import type { FlagSpec } from './lib/arguments.ts';
import { type Command, optionsOf, typed } from './lib/command.ts';
import { equivalentOf } from './rabbitmq/equivalents.ts';

/** Topics of `warren help` that are not commands. */
export const TOPICS: Readonly<Record<string, { readonly help: string; readonly text: () => string }>> = {
  connection: { help: 'Options for the address, TLS and the login', text: connection },
  configuration: { help: 'Settings of a node', text: configuration },
};

const LINE_MAX = 100;
/** In two columns, a longer string on the left has a line of its own. */
const LEFT_MAX = 32;

type Row = readonly [left: string, right: string];

/** Returns the text of `warren help` for these words. Undefined if no command has this name. */
export async function helpFor(words: readonly string[]): Promise<string | undefined> {
  const [first] = words;
  if (first === undefined) return overview();
  if (Object.hasOwn(TOPICS, first)) return TOPICS[first]!.text();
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

async function overview(): Promise<string> {
  const topics = Object.entries(TOPICS).map(([name, { help }]): Row => [`help ${name}`, help]);
  const width = Math.max(...[...COMMAND_WORDS, ...topics.map(([left]) => left)].map(word => word.length));
  const sections = Object.entries(HEADINGS).map(async ([heading, files]) => {
    const rows = Object.keys(files).map(async (word): Promise<Row> => [word, summaryOf(await offeredCommands(word))]);
    return `${heading}:\n${columnsOf(await Promise.all(rows), width)}`;
  });
  return paragraphs(
    `warren ${VERSION}\nUsage: warren COMMAND [SUBCOMMAND] [ARGUMENTS] [OPTIONS]`,
    ...(await Promise.all(sections)),
    `Help:\n${columnsOf([['help COMMAND', 'Subcommands, options and an example: warren help queues declare'], ...topics], width)}`,
    withManual('The manual begins at docs/README.md'),
  );
}

/** Returns the second words of the commands, or the description of a command that has only one word. */
export function summaryOf(family: readonly Command[]): string {
  const seconds = family.flatMap(({ name }) => name.split(' ')[1] ?? []);
  return seconds.length === 0 ? family[0]!.help : seconds.join(', ');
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

/** Completes the paths of the manual's pages, because a command runs in any directory. */
const withManual = (text: string): string =>
  text.replace(/\bdocs\/[\w/-]+\.md\b/g, page => fileURLToPath(new URL(page, INSTALLATION)));

const paragraphs = (...texts: readonly (string | false | undefined)[]): string =>
  `${texts.filter(Boolean).join('\n\n')}\n`;

const flagLines = (flags: readonly FlagSpec[]): string =>
  columnsOf(flags.map(({ name, value, help }) => [`--${name}${value === undefined ? '' : ` ${value}`}`, help]));

/** Breaks long lines between words. */
const wrapped = (text: string, max = LINE_MAX): string =>
  text.replace(new RegExp(`(?![^\\n]{1,${max}}$)([^\\n]{1,${max}}) `, 'gm'), '$1\n');

/** Formats two columns. Long strings of the second one continue below its beginning. */
function columnsOf(
  rows: readonly Row[],
  width = Math.min(LEFT_MAX, Math.max(...rows.map(([left]) => left.length))),
): string {
  const indent = ' '.repeat(width + 4);
  return rows
    .map(([left, right]) => {
      const start = left.length > width ? `  ${left}\n${indent}` : `  ${left.padEnd(width)}  `;
      return start + wrapped(right, LINE_MAX - indent.length).replaceAll('\n', `\n${indent}`);
    })
    .join('\n');
}
