import { type Flags, type Given, OPTIONAL, readFlags, usageOf } from './admin-flags.ts';
import type { AdminOptions } from './admin-options.ts';
import { cellsOf } from './admin-rows.ts';
import { SECOND_COMMANDS } from './admin-second-commands.ts';
import { drawn } from './admin-table.ts';
import { type AdminTarget, RefusedRequest } from './admin-target.ts';
import { EXIT, Fault } from './tool.ts';

/** Options of the whole program that version 2 also accepts after the command. */
const EVERYWHERE: Flags = {
  vhost: { short: 'V' },
  'non-interactive': { kind: 'switch' },
  'table-style': OPTIONAL,
  help: { short: 'h', kind: 'switch' },
};

export const isSecond = ([group = '', command = '']: readonly string[]): boolean =>
  SECOND_COMMANDS.has(`${group} ${command}`);

/** The lines of the help about these commands. */
export function secondHelp(): string {
  const groups = new Map<string, string[]>();
  for (const name of [...SECOND_COMMANDS.keys()].sort()) {
    const [group, command] = name.split(' ');
    groups.getOrInsertComputed(group!, () => []).push(command!);
  }
  return [...groups].map(([group, commands]) => `  ${group} ${commands.join('|')}`).join('\n');
}

/** Runs a command of version 2 of `rabbitmqadmin`, which RabbitMQ documents since 4.0. */
export async function runSecond(words: readonly string[], options: AdminOptions, target: AdminTarget): Promise<string> {
  const name = words.slice(0, 2).join(' ');
  const command = SECOND_COMMANDS.get(name);
  if (command === undefined) throw new Fault(EXIT.usage, `rabbitmqadmin ${name} is not supported`);
  const { flags, method, path, body, shown } = command;
  if (words.includes('--help')) return `${usageOf(name, flags)}\n`;
  const given = readFlags(name, words.slice(2), { ...EVERYWHERE, ...flags });
  const inPath = { ...given, vhost: given.vhost ?? target.vhost ?? '/', exchange: given.exchange || 'amq.default' };
  try {
    const text = await target.ask(method, pathOf(path, inPath), body?.(given));
    if (shown === undefined) return '';
    if (typeof shown === 'function') return options.quiet ? '' : shown(text, given);
    return tableOf(text, shown, given, options);
  } catch (error) {
    if (!(error instanceof RefusedRequest)) throw error;
    if (error.httpStatus === 404 && given.idempotently) return '';
    throw new Fault(error.httpStatus < 500 ? EXIT.data : EXIT.unavailable, error.message);
  }
}

/** Fills in the path, up to the first empty name. */
function pathOf(template: string, given: Given): string {
  const { destination_type: type, routing_key: key = '' } = given;
  const all: Given = { ...given, destination_char: String(type)[0], properties_key: String(key) || '~' };
  const path = template.replace(/\{(\w+)\}/g, (_, name: string) => encodeURIComponent(String(all[name])));
  return path.replace(/\/\/.*$/, '').replace(/\/$/, '');
}

function tableOf(text: string, columns: readonly string[], given: Given, options: AdminOptions): string {
  const { page, page_size: size, columns: asked } = given;
  const rows = [JSON.parse(text) as object | readonly object[]].flat();
  const first = typeof page === 'number' ? (page - 1) * Number(size) : 0;
  const found = rows
    .slice(first, typeof page === 'number' ? first + Number(size) : undefined)
    .map(row => cellsOf(row as Given, Infinity, ['arguments', 'definition', 'value', 'properties']));
  const wanted = typeof asked === 'string' ? asked.split(',').map(name => name.trim()) : columns;
  const names = wanted.length > 0 ? wanted : [...new Set(found.flatMap(cells => [...cells.keys()]))];
  const isPlain = given.non_interactive === true || options['non-interactive'] === true;
  const style = isPlain ? 'borderless' : String(given.table_style ?? options['table-style'] ?? 'modern');
  return drawn(
    names,
    found.map(cells => names.map(name => cells.get(name) ?? '')),
    style,
  );
}
