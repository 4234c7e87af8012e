import { readFileSync, writeFileSync } from 'node:fs';
import { readTextFile } from '../../node/config/text-input.ts';
import { warnOfRepeat } from '../lib/command.ts';
import type { AdminOptions } from './admin-options.ts';
import { formatted } from './admin-rows.ts';
import type { AdminTarget } from './admin-target.ts';
import { Fault } from './tool.ts';

type Fields = Readonly<Record<string, unknown>>;

/** The fields of a command, which are written as `name=value`. */
interface Kind {
  /** The path, with names of fields in braces. */
  readonly path: string;
  /** `a|b`: one of two. */
  readonly required: readonly string[];
  /** Fields that can be left out, with the value that is then sent, or `undefined`. */
  readonly usual?: Fields;
  readonly json?: readonly string[];
}

const ARGUMENTS = ['arguments'];
const OWN = { durable: 'true', auto_delete: 'false', arguments: {} };
const POLICY = {
  required: ['name', 'pattern', 'definition'],
  usual: { priority: 0, 'apply-to': undefined },
  json: ['definition', 'priority'],
};
const KINDS: Readonly<Record<string, Kind>> = {
  exchange: {
    path: '/exchanges/{vhost}/{name}',
    required: ['name', 'type'],
    usual: { ...OWN, internal: 'false' },
    json: ARGUMENTS,
  },
  queue: {
    path: '/queues/{vhost}/{name}',
    required: ['name'],
    usual: { ...OWN, node: undefined, queue_type: undefined },
    json: ARGUMENTS,
  },
  binding: {
    path: '/bindings/{vhost}/e/{source}/{destination_char}/{destination}',
    required: ['source', 'destination'],
    usual: { destination_type: 'queue', routing_key: '', arguments: {} },
    json: ARGUMENTS,
  },
  vhost: { path: '/vhosts/{name}', required: ['name'], usual: { tracing: undefined, default_queue_type: undefined } },
  user: {
    path: '/users/{name}',
    required: ['name', 'password|password_hash', 'tags'],
    usual: { hashing_algorithm: undefined },
  },
  permission: { path: '/permissions/{vhost}/{user}', required: ['vhost', 'user', 'configure', 'write', 'read'] },
  parameter: {
    path: '/parameters/{component}/{vhost}/{name}',
    required: ['component', 'name', 'value'],
    json: ['value'],
  },
  policy: { path: '/policies/{vhost}/{name}', ...POLICY },
  operator_policy: { path: '/operator-policies/{vhost}/{name}', ...POLICY },
  vhost_limit: { path: '/vhost-limits/{vhost}/{name}', required: ['vhost', 'name', 'value'], json: ['value'] },
};
const DELETED: Readonly<Record<string, Kind>> = {
  ...Object.fromEntries(
    Object.entries(KINDS).map(([name, { path, required }]) => {
      const inPath = required.filter(field => path.includes(`{${field}}`));
      return [name, { path, required: inPath } satisfies Kind];
    }),
  ),
  binding: {
    path: '/bindings/{vhost}/e/{source}/{destination_char}/{destination}/{properties_key}',
    required: ['source', 'destination'],
    usual: { destination_type: 'queue', properties_key: '~' },
  },
};
const PURGED: Readonly<Record<string, Kind>> = {
  queue: { path: '/queues/{vhost}/{name}/contents', required: ['name'] },
};
const CLOSED: Readonly<Record<string, Kind>> = { connection: { path: '/connections/{name}', required: ['name'] } };
const PUBLISH: Kind = {
  path: '/exchanges/{vhost}/{exchange}/publish',
  required: ['routing_key'],
  usual: { payload: undefined, properties: {}, exchange: 'amq.default', payload_encoding: 'string' },
  json: ['properties'],
};
const GET: Kind = {
  path: '/queues/{vhost}/{queue}/get',
  required: ['queue'],
  usual: { count: '1', ackmode: 'ack_requeue_true', payload_file: undefined, encoding: 'auto' },
};

interface List {
  /** The columns if the command names none; by default, all. */
  readonly columns?: readonly string[];
  /** Whether `--vhost` selects rows. */
  readonly isInVhost?: boolean;
  /** Columns with objects that are shown whole. */
  readonly json?: readonly string[];
}
const LISTS: Readonly<Record<string, List>> = {
  connections: { columns: ['name', 'user', 'channels'] },
  channels: { columns: ['name', 'user'] },
  consumers: { isInVhost: true },
  exchanges: { columns: ['name', 'type'], isInVhost: true },
  queues: { columns: ['name', 'messages'], isInVhost: true },
  bindings: { columns: ['source', 'destination', 'routing_key'], isInVhost: true },
  users: {},
  vhosts: { columns: ['name', 'messages'] },
  permissions: {},
  nodes: { columns: ['name', 'type', 'mem_used'] },
  parameters: { json: ['value'] },
  policies: { json: ['definition'] },
  operator_policies: { json: ['definition'] },
  vhost_limits: { json: ['value'] },
};
const OVERVIEW: List = {
  columns: ['rabbitmq_version', 'cluster_name', 'queue_totals.messages', 'object_totals.queues'],
};
/** Files with hashes of passwords are only for their owner. */
const PRIVATE = 0o600;

const wrong = (text: string): Fault => new Fault(1, text);

function textOfFile(path: string): string {
  const input = readTextFile(path);
  if (!input.ok) throw wrong(`${path} ${input.error}`);
  return input.value;
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw wrong(`Could not parse JSON: ${text}`);
  }
}

/** Reads `name=value` words. */
function fieldsOf(words: readonly string[], { required, usual = {}, json = [] }: Kind): Fields {
  const known = [...required.flatMap(name => name.split('|')), ...Object.keys(usual), 'vhost'];
  const given = words.map(word => {
    const [, name, value] = /^([^=]*)=(.*)$/s.exec(word) ?? [];
    if (name === undefined) throw wrong(`Argument "${word}" not in the name=value format`);
    if (!known.includes(name)) throw wrong(`Argument "${name}" is not recognised; there are ${known.join(', ')}`);
    return [name, json.includes(name) ? parseJson(value!) : value];
  });
  for (const name of known) if (given.filter(([one]) => one === name).length > 1) warnOfRepeat(name);
  const fields = { ...usual, ...Object.fromEntries(given) };
  const missing = required.find(names => !names.split('|').some(name => Object.hasOwn(fields, name)));
  if (missing !== undefined) throw wrong(`mandatory argument "${missing.replace('|', '" or "')}" is required`);
  return fields;
}

/** Fills in the path. The default exchange has no name that fits into one. */
function pathOf(template: string, fields: Fields): string {
  const { source, destination_type: type = 'queue' } = fields;
  const ends = { source: source === '' ? 'amq.default' : source, destination_char: String(type)[0] };
  const all: Fields = { ...fields, ...ends };
  return template.replace(/\{(\w+)\}/g, (_, name: string) => encodeURIComponent(String(all[name])));
}

/** The commands of version 1 of `rabbitmqadmin`, which came with RabbitMQ until 4.1. */
export class FirstAdmin {
  readonly #options: AdminOptions;
  readonly #target: AdminTarget;

  constructor(options: AdminOptions, target: AdminTarget) {
    this.#options = options;
    this.#target = target;
  }

  async run(command: string, words: readonly string[]): Promise<string> {
    const [what = '', ...rest] = words;
    switch (command) {
      case 'declare':
        return this.#change(KINDS, words, 'declared');
      case 'delete':
        return this.#change(DELETED, words, 'deleted');
      case 'purge':
        return this.#change(PURGED, words, 'purged');
      case 'close':
        return this.#change(CLOSED, words, 'closed');
      case 'list':
        if (!Object.hasOwn(LISTS, what)) throw wrong(`"${what}" is none of ${Object.keys(LISTS).join(', ')}`);
        return this.#show(`/${what.replaceAll('_', '-')}`, rest, LISTS[what]!);
      case 'show':
        if (what !== 'overview') throw wrong('only "overview" can be shown');
        return this.#show('/overview', rest, OVERVIEW);
      case 'publish':
        return this.#publish(words);
      case 'get':
        return this.#get(words);
      case 'export':
        writeFileSync(oneFile(words), await this.#target.ask('GET', this.#definitions()), { mode: PRIVATE });
        return this.#done(`Exported definitions for ${this.#target.base} to "${what}"`);
      case 'import':
        await this.#target.ask('POST', this.#definitions(), textOfFile(oneFile(words)));
        return this.#done(`Uploaded definitions from "${what}" to ${this.#target.base}.`);
      default:
        throw wrong(`there is no command ${command}; there are ${FIRST_COMMANDS.join(', ')}`);
    }
  }

  #done(text: string): string {
    return this.#options.quiet ? '' : `${text}\n`;
  }

  #fields(words: readonly string[], kind: Kind): Fields {
    return { vhost: this.#target.vhost ?? '/', ...fieldsOf(words, kind) };
  }

  #definitions(): string {
    const { vhost } = this.#target;
    return vhost === undefined ? '/definitions' : `/definitions/${encodeURIComponent(vhost)}`;
  }

  async #change(kinds: Readonly<Record<string, Kind>>, words: readonly string[], done: string): Promise<string> {
    const [name = '', ...rest] = words;
    if (!Object.hasOwn(kinds, name)) throw wrong(`"${name}" is none of ${Object.keys(kinds).join(', ')}`);
    const fields = this.#fields(rest, kinds[name]!);
    const path = pathOf(kinds[name]!.path, fields);
    if (kinds !== KINDS) await this.#target.ask('DELETE', path);
    else await this.#target.ask(name === 'binding' ? 'POST' : 'PUT', path, bodyOf(name, fields));
    return this.#done(`${name} ${done}`);
  }

  async #show(path: string, given: readonly string[], { columns: usual = [], isInVhost, json }: List): Promise<string> {
    const { format = 'table', depth = '1', sort, 'sort-reverse': isReversed } = this.#options;
    const { vhost } = this.#target;
    const isShort = depth === '1' && !format.endsWith('json');
    const columns = given.length > 0 ? given : isShort ? usual : [];
    const query = new URLSearchParams({
      ...(columns.length > 0 && { columns: columns.join(',') }),
      ...(sort !== undefined && { sort }),
      ...(isReversed && { sort_reverse: 'true' }),
    });
    const place = isInVhost && vhost !== undefined ? `/${encodeURIComponent(vhost)}` : '';
    return formatted(await this.#target.ask('GET', `${path}${place}?${query}`), columns, this.#options, json);
  }

  async #publish(words: readonly string[]): Promise<string> {
    const fields = this.#fields(words, PUBLISH);
    // Bytes from another program need not be text.
    const read = fields.payload === undefined && {
      payload: readFileSync(0).toString('base64'),
      payload_encoding: 'base64',
    };
    const answer = await this.#target.ask('POST', pathOf(PUBLISH.path, fields), { ...fields, ...read });
    const isRouted = (JSON.parse(answer) as Fields).routed === true;
    return this.#done(isRouted ? 'Message published' : 'Message published but NOT routed');
  }

  async #get(words: readonly string[]): Promise<string> {
    const { payload_file: file, ...fields } = this.#fields(words, GET);
    if (file !== undefined && fields.count !== '1') throw wrong('Cannot get multiple messages using payload_file');
    const answer = await this.#target.ask('POST', pathOf(GET.path, fields), fields);
    if (file === undefined) return formatted(answer, [], this.#options);
    const [message] = JSON.parse(answer) as { readonly payload: string; readonly payload_encoding: string }[];
    const encoding = message?.payload_encoding === 'base64' ? 'base64' : 'utf8';
    if (message !== undefined) writeFileSync(String(file), Buffer.from(message.payload, encoding));
    const columns = ['routing_key', 'exchange', 'message_count', 'payload_bytes', 'redelivered'];
    return formatted(answer, columns, this.#options);
  }
}

function oneFile([file, ...rest]: readonly string[]): string {
  if (file === undefined || rest.length > 0) throw wrong('Exactly one argument required');
  return file;
}

/** The type of a queue can be a field of its own. */
function bodyOf(kind: string, { queue_type: type, ...fields }: Fields): Fields {
  if (kind === 'vhost_limit') return { value: fields.value };
  return type === undefined
    ? fields
    : { ...fields, arguments: { ...(fields.arguments as object), 'x-queue-type': type } };
}

export const FIRST_COMMANDS = 'declare delete list show publish get purge close export import'.split(' ');

/** The lines of the help about these commands. */
export function firstHelp(): string {
  const shown = ({ required, usual = {} }: Kind): string => {
    const optional = Object.keys(usual).map(name => `${name}=...`);
    const needed = required.map(name => `${name.replace('|', '=... OR ')}=...`);
    return `${needed.join(' ')}${optional.length > 0 ? ` [${optional.join(' ')}]` : ''}`;
  };
  const usages = (verb: string, kinds: Readonly<Record<string, Kind>>) =>
    Object.entries(kinds).map(([name, kind]) => `  ${verb} ${name} ${shown(kind)}`);
  return [
    ...Object.keys(LISTS).map(name => `  list ${name} [<column>...]`),
    '  show overview [<column>...]',
    ...usages('declare', KINDS),
    ...usages('delete', DELETED),
    ...usages('close', CLOSED),
    ...usages('purge', PURGED),
    '  export <file>',
    '  import <file>',
    `  publish ${shown(PUBLISH)}`,
    `  get ${shown(GET)}`,
  ].join('\n');
}

/** Whether these words are a command of version 1. `list`, `declare` and others exist in both. */
export function isFirst([command = '', what = '']: readonly string[]): boolean {
  const kinds: Readonly<Record<string, object>> = {
    declare: KINDS,
    delete: DELETED,
    purge: PURGED,
    close: CLOSED,
    list: LISTS,
    show: { overview: OVERVIEW },
  };
  return Object.hasOwn(kinds, command) ? Object.hasOwn(kinds[command]!, what) : FIRST_COMMANDS.includes(command);
}
