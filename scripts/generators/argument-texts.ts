import {
  type Argument,
  hasEffect,
  isEffective,
  type Outcome,
  type QueueArgument,
  type Scope,
} from '../../src/broker/arguments/argument.ts';
import { CONSUMER_ARGUMENTS } from '../../src/broker/arguments/consumer-arguments.ts';
import { QUEUE_ARGUMENTS } from '../../src/broker/arguments/queue-arguments.ts';

/**
 * Texts that follow from the tables of arguments: the options of `warren-client`, and the tables in docs/reference/arguments.md.
 */

const UNITS = { ms: { words: 'milliseconds', suffix: 'Ms' }, bytes: { words: 'bytes', suffix: 'Bytes' } } as const;

/** The source of `src/gen/queue-options.ts`. */
export function queueOptionsSource(): string {
  const options = QUEUE_ARGUMENTS.filter(isEffective).map(argument => ({ argument, option: optionOf(argument) }));
  return `// Generated from src/broker/arguments/queue-arguments.ts by \`npm run generate\`.

/** The options of a queue that stand for its AMQP arguments. */
export interface QueueArgumentOptions {
${options.map(({ argument, option }) => `  /** ${commentOf(argument)} */\n  readonly ${option}?: ${typeOf(argument)};`).join('\n')}
}

/** The name of the AMQP argument for each option. */
export const ARGUMENT_OF_OPTION: Readonly<Record<keyof QueueArgumentOptions, string>> = {
${options.map(({ argument, option }) => `  ${option}: '${argument.name}',`).join('\n')}
};
`;
}

/** The meaning of an argument, with the names of options for those of other arguments. */
function commentOf({ name, meaning, unit }: QueueArgument): string {
  const text = meaning.replace(/`(x-[a-z-]+)`/g, (quoted, named: string) => {
    const other = QUEUE_ARGUMENTS.find(argument => argument.name === named);
    return other === undefined ? quoted : `\`${optionOf(other)}\``;
  });
  return `${text}${unit === undefined ? '' : ` The unit is ${UNITS[unit].words}.`} AMQP argument: \`${name}\`.`;
}

/** `x-message-ttl` in milliseconds is `messageTtlMs`. */
function optionOf({ name, unit, option }: QueueArgument): string {
  if (option !== undefined) return option;
  const words = name.slice('x-'.length).replace(/-(\w)/g, (_, letter: string) => letter.toUpperCase());
  const suffix = unit === undefined ? '' : UNITS[unit].suffix;
  return words.endsWith(suffix) ? words : `${words}${suffix}`;
}

function typeOf({ value: { form, choices } }: Argument): string {
  if (choices !== undefined) return choices.map(choice => `'${choice}'`).join(' | ');
  return form === 'text' ? 'string' : form;
}

function textOf(outcome: Outcome | Scope, { unchecked }: Argument): string {
  if (hasEffect(outcome)) return 'effective';
  return outcome === 'of-others' && unchecked !== 'all' ? '406' : 'ignored';
}

const PRECEDENCE = { smaller: 'smaller', argument: 'argument', 'by-type': 'by type', policy: 'policy' } as const;

/** docs/reference/arguments.md with its tables as they have to be: between comments that name them. */
export function withArgumentTables(page: string): string {
  const ofQueues = QUEUE_ARGUMENTS.filter(isEffective).map(argument => [
    nameCell(argument),
    valueCell(argument),
    policyCell(argument),
    [argument.meaning, ...typeRemarks(argument)].join(' '),
  ]);
  const idle = QUEUE_ARGUMENTS.filter(({ queues, streams }) => !hasEffect(queues) && !hasEffect(streams));
  const ofConsumers = CONSUMER_ARGUMENTS.map(argument => [
    nameCell(argument),
    textOf(argument.queues, argument),
    textOf(argument.streams, argument),
    valueCell(argument),
    argument.meaning,
  ]);
  const first = replaceTable(page, 'arguments of queues', [['argument', 'value', 'policy', 'meaning'], ...ofQueues]);
  const second = replaceText(first, 'arguments without effect', `${idle.map(({ name }) => `\`${name}\``).join(', ')}.`);
  const head = ['argument', 'quorum, classic', 'stream', 'value', 'meaning'];
  return replaceTable(second, 'arguments of consumers', [head, ...ofConsumers]);
}

const nameCell = ({ name, more }: Argument): string =>
  more === undefined ? `\`${name}\`` : `[\`${name}\`](../${more})`;

/** The page says that an argument works for queues and is refused for streams, so only the exceptions get a remark. */
function typeRemarks(argument: QueueArgument): string[] {
  const [queues, streams] = [textOf(argument.queues, argument), textOf(argument.streams, argument)];
  if (queues !== 'effective') return [`Only for streams; other queues ${queues === '406' ? 'refuse' : 'ignore'} it.`];
  if (streams === '406') return [];
  return [streams === 'effective' ? 'Also for streams.' : 'Streams ignore it.'];
}

function valueCell({ unit, value: { form, choices, example } }: Argument): string {
  if (choices !== undefined) return choices.map(choice => `\`${choice}\``).join(', ');
  if (unit !== undefined) return UNITS[unit].words;
  return example === undefined ? form : `such as \`${example}\``;
}

function policyCell({ policy }: QueueArgument): string {
  if (policy === undefined) return 'no';
  const word = policy.precedence === undefined ? 'ignored' : PRECEDENCE[policy.precedence];
  return policy.key === undefined ? word : `${word}, as \`${policy.key}\``;
}

export function replaceTable(page: string, name: string, rows: readonly (readonly string[])[]): string {
  const [head, ...rest] = rows.map(cells => `| ${cells.join(' | ')} |`);
  return replaceText(page, name, [head, `|${' --- |'.repeat(rows[0]!.length)}`, ...rest].join('\n'));
}

export function replaceText(page: string, name: string, text: string): string {
  const [begin, end] = [`<!-- ${name}: made by the tool generate -->\n`, '\n<!-- end -->'];
  const from = page.indexOf(begin) + begin.length;
  const to = page.indexOf(end, from);
  if (from < begin.length || to < 0) throw new Error(`the page has no place for the ${name}`);
  return `${page.slice(0, from)}${text}${page.slice(to)}`;
}
