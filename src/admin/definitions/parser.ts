import { checkAccessCommand } from '../../broker/access/access-commands.ts';
import { HASHINGS, type Hashing, NO_USER_LIMITS, NO_VHOST_LIMITS } from '../../broker/access/access-records.ts';
import { storedArguments } from '../../broker/arguments/stored-arguments.ts';
import { exchangeType } from '../../broker/exchange-types/exchange-type.ts';
import { jobSettingsFault } from '../../broker/policies/job-settings.ts';
import { type JsonValue, jsonText } from '../../broker/policies/json-value.ts';
import { checkParameterCommand } from '../../broker/policies/parameter-commands.ts';
import {
  ADDITIVE_POLICY,
  JOB_SETTINGS,
  OPERATOR_POLICY,
  type Parameter,
  POLICY,
  type PolicyComponent,
  REMOVED_ACCESS,
  VHOST_LIMITS,
} from '../../broker/policies/parameter-records.ts';
import { policyValue, splitSettings, storedDefinition } from '../../broker/policies/policy.ts';
import {
  DEFAULT_QUEUE_TYPES,
  defaultQueueTypeSetting,
  protectionSetting,
  tracingSetting,
} from '../../broker/policies/vhost-settings.ts';
import type { BrokerError } from '../../broker/port/broker-error.ts';
import {
  checkNameLength,
  DEFAULT_EXCHANGE,
  GENERATED_PREFIX,
  RESERVED_PREFIX,
  withoutLineBreaks,
} from '../../broker/port/names.ts';
import { InvalidArgument, isObject, tableFromJson } from '../../broker/records/json-arguments.ts';
import { checkNewExchange, checkNewQueue, offeredElsewhere } from '../../broker/topology/declarations.ts';
import { SECTIONS, type Section } from '../../http-api/definition-sections.ts';
import { longJsonText } from '../../lib/exact-json.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { splitNames } from '../../lib/typed-values.ts';
import { failedQueueOf } from '../../message/failed-queue.ts';
import type { FieldTable } from '../../message/field-table.ts';
import { SHOVEL } from '../../service-definitions/shovel/consent.ts';
import { movedShovel } from '../../service-definitions/shovel/other-vhost.ts';
import { unknownFields } from '../parameters/job-queue-warnings.ts';
import { unfitForJobs } from '../parameters/job-queues.ts';
import { type Definition, type DefinitionOf, itemName, notOverriddenBy } from './definitions.ts';

/** The maximum number of problems in a list. Further ones are only counted. */
const PROBLEMS_MAX = 20;
/** Global parameters that identify the cluster that wrote the document. */
export const CLUSTER_PARAMETERS = ['cluster_name', 'internal_cluster_id', 'cluster_tags'];
/** Top-level fields that describe the document or its vhost. */
const DESCRIPTIVE_FIELDS = new Set([
  'rabbit_version',
  'rabbitmq_version',
  'product_name',
  'product_version',
  'rabbitmq_definition_format',
  'original_cluster_name',
  'original_vhost_name',
  'explanation',
  'description',
  'metadata',
  'default_queue_type',
  'limits',
]);
/** A queue with such a `type` does not get the default type of its vhost. */
const CLASSIC_TYPES: readonly unknown[] = ['classic', 'rabbit_classic_queue'];
/** Valid values of a queue's field `type`. The argument `x-queue-type` takes precedence. */
const QUEUE_TYPES = [...CLASSIC_TYPES, 'quorum', 'stream', 'undefined', 'rabbit_quorum_queue', 'rabbit_stream_queue'];

interface ParseOptions {
  /** The vhost of all entries, even if they name another. Undefined if entries name their own. */
  readonly vhost: string | undefined;
}

/** Sections with the contents of vhosts. An import for one vhost ignores other sections, as in RabbitMQ. */
const OF_VHOSTS: readonly Section[] = [
  'parameters',
  'additive_policies',
  'policies',
  'exchanges',
  'queues',
  'bindings',
];

/**
 * Parses a definitions document of RabbitMQ 3.x or 4.x, or a part of one, in the order of `SECTIONS`. All errors are found before anything
 * is changed. Unsupported entries are part of the result.
 */
export function parseDefinitions(
  document: unknown,
  options: ParseOptions,
): Result<readonly Definition[], readonly string[]> {
  if (!isObject(document)) return failed(['a definitions document is a JSON object']);
  const definitions: Definition[] = [];
  const problems: string[] = [];
  const version = document.rabbitmq_version ?? document.rabbit_version;
  const context: Context = {
    vhost: options.vhost,
    version: typeof version === 'string' ? version : '',
    origin: document.original_vhost_name,
  };
  for (const section of SECTIONS) {
    const entries = document[section] ?? [];
    if (!Array.isArray(entries)) {
      problems.push(`"${section}" must be a list`);
      continue;
    }
    if (options.vhost !== undefined && !OF_VHOSTS.includes(section)) {
      const why = `the import is for virtual host '${options.vhost}' only`;
      if (entries.length > 0) definitions.push({ kind: 'ignored', item: `section '${section}'`, why });
      continue;
    }
    entries.forEach((entry: unknown, at) => {
      try {
        definitions.push(...parseEntry(section, new DefinitionFields(entry), context));
      } catch (error) {
        if (!(error instanceof WrongDefinition) && !(error instanceof InvalidArgument)) throw error;
        problems.push(`${section}[${at}]${nameIn(entry)}: ${error.message}`);
      }
    });
  }
  for (const [section, value] of Object.entries(document)) {
    if (DESCRIPTIVE_FIELDS.has(section) || (SECTIONS as readonly string[]).includes(section) || isEmpty(value))
      continue;
    definitions.push({ kind: 'unsupported', item: `section '${section}'`, why: 'Warren has no such section' });
  }
  if (problems.length === 0) return succeeded(definitions.filter(notOverriddenBy(definitions)));
  const more = problems.length - PROBLEMS_MAX;
  return failed(more > 0 ? [...problems.slice(0, PROBLEMS_MAX), `and ${more} more`] : problems);
}

interface Context {
  readonly vhost: string | undefined;
  readonly version: string;
  /** The vhost that was exported, if the document has only one. */
  readonly origin?: unknown;
}

function parseEntry(section: Section, fields: DefinitionFields, context: Context): readonly Definition[] {
  switch (section) {
    case 'vhosts':
      return parseVhost(fields);
    case 'users':
      return [parseUser(fields, context), ...parseOwnPermissions(fields)];
    case 'permissions':
      return [parsePermission(fields)];
    case 'topic_permissions':
      return [parseTopicPermission(fields)];
    case 'parameters':
      return parseParameter(fields, context);
    case 'global_parameters':
      return [parseGlobalParameter(fields)];
    case 'additive_policies':
    case 'policies': {
      const place = { vhost: fields.vhost(context.vhost), name: fields.text('name') };
      return parsePolicy(fields, section === 'policies' ? POLICY : ADDITIVE_POLICY, place);
    }
    case 'exchanges':
      return [parseExchange(fields, context)];
    case 'queues':
      return withPreset(parseQueue(fields, context), fields);
    case 'bindings':
      return [parseBinding(fields, context)];
  }
}

function parseVhost(fields: DefinitionFields): Definition[] {
  const vhost = fields.text('name');
  const metadata = new DefinitionFields(fields.get('metadata') ?? {});
  const told = fields.get('description') ?? metadata.get('description') ?? '';
  // RabbitMQ writes `undefined` for a vhost without a description.
  const description = told === 'undefined' ? '' : told;
  if (typeof description !== 'string') throw new WrongDefinition('"description" must be a string');
  const tags = fields.get('tags') === undefined ? metadata.tags('tags') : fields.tags('tags');
  const found: Definition[] = [checkedAccess({ kind: 'vhost', vhost, description, tags })];
  const limits = fields.limits('limits', ['max-connections', 'max-queues']);
  if (limits !== undefined && limits.size > 0) found.push(vhostLimits(vhost, limits));
  const type = String(fields.get('default_queue_type') ?? metadata.get('default_queue_type') ?? 'undefined');
  const known = DEFAULT_QUEUE_TYPES.find(name => type === name || type === `rabbit_${name}_queue`);
  // `classic` is the default, so only `quorum` needs a setting.
  if (known === 'quorum') found.push(checkedParameter(defaultQueueTypeSetting(vhost, known)));
  if (known === undefined && type !== 'undefined') {
    const item = `default queue type '${type}' of vhost '${vhost}'`;
    found.push({ kind: 'unsupported', item, why: `Warren only supports ${DEFAULT_QUEUE_TYPES.join(' and ')}` });
  }
  if ((fields.get('protected_from_deletion') ?? metadata.get('protected_from_deletion')) === true) {
    found.push(checkedParameter(protectionSetting(vhost)));
  }
  if (fields.get('tracing') === true) found.push(checkedParameter(tracingSetting(vhost)));
  return found;
}

function vhostLimits(vhost: string, limits: ReadonlyMap<string, number | undefined>): Definition {
  const connectionsMax = limits.get('max-connections');
  const queuesMax = limits.get('max-queues');
  return checkedAccess({ kind: 'vhost-limits', vhost, limits: { ...NO_VHOST_LIMITS, connectionsMax, queuesMax } });
}

function parseUser(fields: DefinitionFields, { version }: Context): Definition {
  const user = fields.text('name');
  const given = fields.limits('limits', ['max-connections', 'max-channels']);
  const limits = given && {
    ...NO_USER_LIMITS,
    connectionsMax: given.get('max-connections'),
    channelsMax: given.get('max-channels'),
  };
  const hashing = fields.get('hashing_algorithm') ?? defaultHashing(version);
  const hash = fields.get('password_hash');
  const clear = fields.get('password');
  if (hash === undefined && (clear === undefined || typeof clear === 'string')) {
    const password = clear === undefined ? undefined : clear === '' ? 'none' : { clear };
    return checkedAccess({ kind: 'user', user, password, tags: fields.tags('tags'), limits });
  }
  if (typeof hash !== 'string') throw new WrongDefinition('"password_hash" or "password" must be a string');
  if (!HASHINGS.includes(hashing as Hashing)) {
    const why = `Warren cannot check passwords hashed with ${String(hashing)}`;
    return { kind: 'unsupported', item: `user '${user}'`, why };
  }
  const password = hash === '' ? 'none' : { hashing: hashing as Hashing, hash };
  return checkedAccess({ kind: 'user', user, password, tags: fields.tags('tags'), limits });
}

/** Parses the permissions in a user's entry, by vhost. They are for new users only. */
function parseOwnPermissions(fields: DefinitionFields): Definition[] {
  const user = fields.text('name');
  const given = fields.get('permissions');
  if (given === undefined || isEmpty(given)) return [];
  if (!isObject(given)) throw new WrongDefinition('"permissions" must be an object');
  return Object.entries(given).map(([vhost, patterns]) => {
    const found = parsePermission(new DefinitionFields({ ...(isObject(patterns) ? patterns : {}), user, vhost }));
    return found.kind === 'permission' ? { ...found, isForNewUser: true } : found;
  });
}

/** Documents before RabbitMQ 3.6 do not name the algorithm, because there was only MD5. */
const defaultHashing = (version: string): Hashing =>
  /^(2\.|3\.[0-5]\.)/.test(version) ? 'rabbit_password_hashing_md5' : 'rabbit_password_hashing_sha256';

function parsePermission(fields: DefinitionFields): Definition {
  const [configure, write, read] = [fields.text('configure'), fields.text('write'), fields.text('read')];
  const who = { user: fields.text('user'), vhost: fields.text('vhost') };
  return checkedAccess({ kind: 'permission', ...who, configure, write, read });
}

function parseTopicPermission(fields: DefinitionFields): Definition {
  const [exchange, write, read] = [fields.text('exchange'), fields.text('write'), fields.text('read')];
  const who = { user: fields.text('user'), vhost: fields.text('vhost') };
  return checkedAccess({ kind: 'topic-permission', ...who, exchange, write, read });
}

/** Parses a parameter, which may contain the limits of its vhost. */
function parseParameter(fields: DefinitionFields, context: Context): readonly Definition[] {
  const component = fields.text('component');
  const vhost = fields.vhost(context.vhost);
  if (component === VHOST_LIMITS) {
    const limits = fields.limits('value', ['max-connections', 'max-queues']) ?? new Map();
    return [vhostLimits(vhost, limits)];
  }
  const name = fields.text('name');
  if (component === OPERATOR_POLICY || component === ADDITIVE_POLICY) {
    return parsePolicy(new DefinitionFields(fields.get('value')), component, { vhost, name });
  }
  if (component === JOB_SETTINGS) return [jobSettings({ vhost, name }, fields.json('value'))];
  if (component === SHOVEL && context.vhost !== undefined) {
    const origin = fields.get('vhost') ?? context.origin;
    const { value, warnings } = movedShovel(
      fields.json('value'),
      typeof origin === 'string' ? origin : undefined,
      vhost,
    );
    const shovel = checkedParameter({ vhost, component, name, value: jsonText(value) });
    return [shovel.kind === 'parameter' ? { ...shovel, warnings } : shovel];
  }
  return [checkedParameter({ vhost, component, name, value: jsonText(fields.json('value')) })];
}

function jobSettings({ vhost, name }: { readonly vhost: string; readonly name: string }, given: JsonValue): Definition {
  const settings = storedDefinition(given);
  const fault = jobSettingsFault(settings);
  if (fault !== undefined) throw new WrongDefinition(fault);
  return checkedParameter({ vhost, component: JOB_SETTINGS, name, value: jsonText(settings) });
}

/** Later releases of RabbitMQ have more settings. Unknown ones are left out of the policy, and reported. */
function parsePolicy(
  fields: DefinitionFields,
  component: PolicyComponent,
  place: { readonly vhost: string; readonly name: string },
): readonly Definition[] {
  const given = ['pattern', 'definition', 'priority', 'apply-to'].filter(field => fields.get(field) !== undefined);
  const value = policyValue(Object.fromEntries(given.map(field => [field, fields.json(field)])));
  const { known, unknown } = splitSettings(component, value);
  const policy = checkedParameter({ ...place, component, value: known });
  const warnings = unknown.map((key): Definition => {
    const item = `setting '${key}' of ${itemName({ kind: 'parameter', ...place, component, value })}`;
    return { kind: 'unsupported', item, why: 'Warren has no such setting' };
  });
  return [policy, ...warnings];
}

const checkedParameter = (parameter: Parameter): Definition =>
  checked({ kind: 'parameter', ...parameter }, checkParameterCommand({ kind: 'set-parameter', ...parameter }));

function parseGlobalParameter(fields: DefinitionFields): Definition {
  const name = fields.text('name');
  if (!CLUSTER_PARAMETERS.includes(name) && name !== REMOVED_ACCESS.name) {
    return checkedParameter({ vhost: undefined, component: '', name, value: jsonText(fields.json('value')) });
  }
  return {
    kind: 'ignored',
    item: `global parameter '${name}'`,
    why: 'it belongs to the cluster that wrote the document',
  };
}

function parseExchange(fields: DefinitionFields, context: Context): Definition {
  const [vhost, name, type] = [fields.vhost(context.vhost), fields.text('name'), fields.text('type')];
  const given = fields.table('arguments');
  const elsewhere = offeredElsewhere(given);
  const definition: DefinitionOf<'exchange'> = {
    kind: 'exchange',
    vhost,
    name,
    type,
    durable: fields.flag('durable', true),
    autoDelete: fields.flag('auto_delete', false),
    internal: fields.flag('internal', false),
    arguments: new Map([...given].filter(([argument]) => !elsewhere.some(one => one.name === argument))),
    leftOut: elsewhere.map(one => `without the argument '${one.name}': ${one.instead}`).join('; '),
  };
  const item = itemName(definition);
  if (name === DEFAULT_EXCHANGE || name.startsWith(RESERVED_PREFIX)) {
    return { kind: 'ignored', item, why: 'the name is reserved for predefined exchanges' };
  }
  const found = exchangeType(type);
  if (found === undefined) return { kind: 'unsupported', item, why: `there is no exchange type '${type}' here` };
  return checked(definition, checkNewExchange({ kind: 'exchange', vhost, name }, found, definition.arguments));
}

function parseQueue(fields: DefinitionFields, context: Context): Definition {
  const [vhost, name] = [fields.vhost(context.vhost), fields.text('name')];
  const definition: DefinitionOf<'queue'> = {
    kind: 'queue',
    vhost,
    name,
    durable: fields.flag('durable', true),
    autoDelete: fields.flag('auto_delete', false),
    arguments: storedArguments(fields.table('arguments')),
    ...(!fields.flag('quorum_priorities', true) && { isUnprioritized: true }),
    ...(CLASSIC_TYPES.includes(fields.get('type')) && { isClassic: true }),
  };
  const item = itemName(definition);
  const type = fields.get('type') ?? 'classic';
  if (!QUEUE_TYPES.includes(String(type))) {
    return { kind: 'unsupported', item, why: `queue type '${String(type)}' is not supported` };
  }
  if (name.startsWith(RESERVED_PREFIX) && !name.startsWith(GENERATED_PREFIX)) {
    return { kind: 'unsupported', item, why: `names that begin with '${RESERVED_PREFIX}' are the broker's own` };
  }
  return checked(definition, checkNewQueue({ kind: 'queue', vhost, name }, { ...definition, exclusive: false }));
}

const PRESET_FIELDS = [
  'vhost',
  'name',
  'type',
  'durable',
  'auto_delete',
  'arguments',
  'quorum_priorities',
  'preset',
  'settings',
];

/** A queue with `"preset": "jobs"` stands for the three parts of a job queue. */
function withPreset(queue: Definition, fields: DefinitionFields): readonly Definition[] {
  const preset = fields.get('preset');
  if (queue.kind !== 'queue') return [queue];
  const hasSettings = fields.get('settings') !== undefined;
  if (preset === undefined) {
    const why = 'they need "preset": "jobs"';
    return hasSettings ? [queue, { kind: 'ignored', item: `settings of ${itemName(queue)}`, why }] : [queue];
  }
  const fault = preset === 'jobs' ? unfitForJobs(queue)?.text : '"preset" must be "jobs"';
  if (fault !== undefined) throw new WrongDefinition(fault);
  const [vhost, name] = [queue.vhost, withoutLineBreaks(queue.name)];
  const failedQueue = parseQueue(new DefinitionFields({ name: failedQueueOf(name) }), { vhost, version: '' });
  const settings = jobSettings({ vhost, name }, hasSettings ? fields.json('settings') : {});
  const implied = (definition: Definition) => ({ ...definition, isImplied: true }) as Definition;
  const warnings = unknownFields(fields.names, PRESET_FIELDS, queue.arguments);
  const parameter = hasSettings ? ({ ...settings, isDeclared: true } as Definition) : implied(settings);
  return [implied(failedQueue), { ...queue, isForJobs: true, warnings }, parameter];
}

function parseBinding(fields: DefinitionFields, context: Context): Definition {
  const kind = fields.text('destination_type');
  if (kind !== 'queue' && kind !== 'exchange') {
    throw new WrongDefinition('"destination_type" must be queue or exchange');
  }
  const definition: DefinitionOf<'binding'> = {
    kind: 'binding',
    vhost: fields.vhost(context.vhost),
    source: fields.text('source'),
    destination: { kind, name: fields.text('destination') },
    routingKey: fields.text('routing_key'),
    arguments: fields.table('arguments'),
  };
  if (definition.source === DEFAULT_EXCHANGE) {
    return { kind: 'ignored', item: itemName(definition), why: 'the default exchange leads to every queue anyway' };
  }
  return checked(definition, checkNameLength('routing key', definition.routingKey));
}

/**
 * Returns an unsupported entry if the definition is wrong here, but may be valid in RabbitMQ, for example with a plugin. Throws if it is
 * wrong in both.
 */
function checked(definition: Definition, error: BrokerError | undefined): Definition {
  if (error === undefined) return definition;
  if (error.code === 'not-implemented' || (error.code === 'invalid' && error.isRightElsewhere)) {
    return { kind: 'unsupported', item: itemName(definition), why: error.text };
  }
  throw new WrongDefinition('text' in error ? error.text : error.code);
}

type AccessDefinition = DefinitionOf<'vhost' | 'vhost-limits' | 'user' | 'permission' | 'topic-permission'>;

const checkedAccess = (definition: AccessDefinition): Definition =>
  checked(definition, checkAccessCommand(commandOf(definition)));

function commandOf(definition: AccessDefinition): Parameters<typeof checkAccessCommand>[0] {
  switch (definition.kind) {
    case 'vhost':
      return { ...definition, kind: 'put-vhost' };
    case 'vhost-limits':
      return { ...definition, kind: 'set-vhost-limits' };
    case 'user': {
      const { user, password, tags } = definition;
      const hash = typeof password === 'object' && 'clear' in password ? undefined : password;
      return { kind: 'put-user', user, mustBeNew: false, password: hash, tags };
    }
    case 'permission':
      return { ...definition, kind: 'set-permissions' };
    case 'topic-permission':
      return { ...definition, kind: 'set-topic-permissions' };
  }
}

const isEmpty = (value: unknown): boolean =>
  value === null || typeof value !== 'object' || Object.keys(value).length === 0;

const nameIn = (entry: unknown): string =>
  isObject(entry) && typeof entry.name === 'string' ? ` '${entry.name.slice(0, 100)}'` : '';

/** Thrown for a malformed entry, with a message for the author of the document. */
class WrongDefinition extends Error {}

/** Reads the fields of one entry, in the forms of all releases of RabbitMQ. */
export class DefinitionFields {
  readonly #fields: Readonly<Record<string, unknown>>;

  constructor(entry: unknown) {
    // Erlang writes an empty object as an empty list.
    if (Array.isArray(entry) && entry.length === 0) this.#fields = {};
    else if (isObject(entry)) this.#fields = entry;
    else throw new WrongDefinition('it must be an object');
  }

  get names(): readonly string[] {
    return Object.keys(this.#fields);
  }

  /** Returns the value of a field. Undefined if it is missing or null. */
  get(field: string): unknown {
    return Object.hasOwn(this.#fields, field) ? (this.#fields[field] ?? undefined) : undefined;
  }

  /** Only arguments keep all digits of long integers. Here they are rounded, as in requests. */
  json(field: string): JsonValue {
    return JSON.parse(longJsonText(this.get(field) ?? null));
  }

  text(field: string): string {
    const value = this.get(field);
    if (typeof value === 'string') return value;
    throw new WrongDefinition(value === undefined ? `"${field}" is missing` : `"${field}" must be a string`);
  }

  /** Returns a boolean field, or its default value. */
  flag(field: string, usual: boolean): boolean {
    const value = this.get(field) ?? usual;
    if (typeof value === 'boolean') return value;
    throw new WrongDefinition(`"${field}" must be true or false`);
  }

  /** `only` is the vhost of the import. It overrides the vhost in the entry. */
  vhost(only: string | undefined): string {
    if (only !== undefined) return only;
    if (this.get('vhost') !== undefined) return this.text('vhost');
    throw new WrongDefinition('"vhost" is missing; a document of one vhost is imported with --vhost');
  }

  /** Returns tags. They are a list, or names separated by commas, as RabbitMQ writes them for vhosts, and before 3.9 for users. */
  tags(field: string): readonly string[] {
    const value = this.get(field) ?? [];
    const tags = typeof value === 'string' ? splitNames(value) : value;
    if (!Array.isArray(tags) || !tags.every(tag => typeof tag === 'string')) {
      throw new WrongDefinition(`"${field}" must be a list of strings`);
    }
    return tags.filter(tag => tag !== '');
  }

  /** Returns limits, which are an object, or pairs of name and value. Negative: no limit. Undefined if the field is missing. */
  limits(field: string, known: readonly string[]): ReadonlyMap<string, number | undefined> | undefined {
    const value = this.json(field);
    if (value === null) return undefined;
    const pairs: unknown[] = Array.isArray(value) ? value : isObject(value) ? Object.entries(value) : [value];
    const limits = new Map<string, number | undefined>();
    for (const pair of pairs) {
      const [name, limit] = Array.isArray(pair) ? pair : [];
      if (typeof name !== 'string' || typeof limit !== 'number' || !Number.isInteger(limit)) {
        throw new WrongDefinition(`"${field}" must hold names and whole numbers`);
      }
      if (!known.includes(name)) {
        throw new WrongDefinition(`"${field}" has "${name}"; known are ${known.join(', ')}`);
      }
      limits.set(name, limit < 0 ? undefined : limit);
    }
    return limits;
  }

  table(field: string): FieldTable {
    return tableFromJson(this.get(field), true);
  }
}
