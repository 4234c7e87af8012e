import { type Definition, itemName } from '../../admin/definitions/definitions.ts';
import { QUEUE_ARGUMENTS } from '../../broker/arguments/queue-arguments.ts';
import { isCeleryBroadcast } from '../../broker/topology/celery.ts';
import type { ImportedEntry } from '../lib/imported-definitions.ts';
import { DECLARE_OTHERWISE } from './definitions.ts';
import { endOf, linksIn } from './links.ts';
import { entriesOf } from './moved-definitions.ts';
import type { Definitions } from './other-broker.ts';
import { limitText, type QueueLimit } from './queue-settings.ts';
import { isMeant, queueText, type SideQueue } from './side.ts';
import { ttlKindOf, waitsAmong } from './waits.ts';

/**
 * `first`: must be changed before the move begins. `last`: must be done before it can end. `meanwhile`: matters while clients are on both
 * sides. `different`: is moved, but behaves differently afterwards. `left`: stays on the old broker. `client`: its client redeclares it.
 * `created`: a user that the new broker gets.
 */
export type PlanStage = 'first' | 'last' | 'meanwhile' | 'different' | 'left' | 'client' | 'created';

/** One warning in the plan of a move. */
export interface PlanRow {
  readonly item: string;
  readonly verdict: PlanStage;
  readonly why: string;
}

export interface MovePlan {
  readonly rows: readonly PlanRow[];
  /** Queues that get a bridge. */
  readonly queues: readonly SideQueue[];
  readonly messages: number;
  readonly bytes: number;
}

const STREAM =
  'the messages of a stream stay: have publishers move first, and readers when they have read it to its end';
const OF_CLIENT =
  'the queue ends with its client, which declares it again; it gets only messages that are published on its side, so run its consumers on both sides until all publishers have moved';
const SILENT = 'the broker does not say how many messages it has: start the node that has the queue';
const LINK =
  'the old broker counts its shovels and federation links as clients: end them when they are no longer needed';
const REPLIES: PlanRow = {
  item: 'callers and the workers that answer them',
  verdict: 'meanwhile',
  why: 'replies do not cross: move them together',
};
const EMPTY_TIMER =
  'these queues are empty now, but let messages wait for a TTL, which starts again if finish moves them: warren migrate status says when it is safe to finish';
const REVOCATIONS: PlanRow = {
  item: 'Celery workers',
  verdict: 'meanwhile',
  why: 'revocations do not cross, so revoked tasks would run: see docs/operate/migration.md#celery',
};
const LEFT: readonly ImportedEntry['outcome'][] = ['unsupported', 'dangling', 'failed'];

/** Separates the queues that move from those that stay. `warnings` are about the definitions. */
export function planMove(warnings: readonly PlanRow[], all: readonly SideQueue[]): MovePlan {
  const rows = [...warnings, REPLIES];
  const isLeft = new Set(rows.filter(({ verdict }) => verdict === 'left').map(({ item }) => item));
  const queues: SideQueue[] = [];
  for (const queue of all) {
    const item = `queue ${queueText(queue)}`;
    if (queue.isOfClient) rows.push({ item, verdict: 'client', why: OF_CLIENT });
    else if (queue.isStream) rows.push({ item, verdict: 'left', why: STREAM });
    else if (!isLeft.has(item)) queues.push(queue);
  }
  for (const queue of queues) {
    const item = `queue ${queueText(queue)}`;
    if (queue.messages === undefined) rows.push({ item, verdict: 'first', why: SILENT });
    if (queue.limit !== undefined) rows.push({ item, verdict: 'meanwhile', why: limitWarning(queue.limit) });
  }
  return {
    rows,
    queues,
    messages: queues.reduce((sum, { messages = 0 }) => sum + messages, 0),
    bytes: queues.reduce((sum, { bytes }) => sum + bytes, 0),
  };
}

const limitWarning = (limit: QueueLimit): string =>
  `the limit of ${limitText(limit)} counts on each side; if both together have more at the end, start consumers or raise the limit before you finish`;

/** Returns the queues and exchanges whose messages wait for a time. */
export function warningsOnWaits(queues: readonly SideQueue[], exchanges: readonly string[], nowMs: number): PlanRow[] {
  const pairs = queues.map(old => ({ old }));
  const empty = pairs.filter(pair => pair.old.messages === 0 && ttlKindOf(pair) === 'timer');
  return [
    ...waitsAmong(pairs, exchanges, nowMs),
    ...empty.map(({ old }) => ({ item: `queue ${queueText(old)}`, why: EMPTY_TIMER })),
  ].map(({ item, why }) => ({ item, verdict: 'last', why }));
}

/** `definitions`: those of the old broker. */
export const warningsOnCelery = (definitions: Definitions, only: string | undefined): PlanRow[] =>
  entriesOf(definitions, 'exchanges').some(
    ({ vhost, name }) => isMeant(String(vhost), only) && isCeleryBroadcast(String(name)),
  )
    ? [REVOCATIONS]
    : [];

/** Returns the commands that end the other broker's shovels and federation links, which it counts as clients. */
export const warningsOnLinks = (others: Definitions, vhost: string | undefined): PlanRow[] =>
  linksIn(others, vhost).map(link => ({ item: endOf(link), verdict: 'last', why: LINK }));

/** Bridges need permissions in each virtual host, which an administrator of RabbitMQ may not have. */
export function missingPermissions(others: Definitions, user: string, queues: readonly SideQueue[]): PlanRow[] {
  const known = new Set(entriesOf(others, 'vhosts').map(({ name }) => name));
  const allowed = new Set(entriesOf(others, 'permissions').flatMap(one => (one.user === user ? one.vhost : [])));
  const vhosts = new Set(queues.map(({ vhost }) => vhost).filter(vhost => known.has(vhost) && !allowed.has(vhost)));
  const why = `user '${user}' has no permissions there: give it all of them`;
  return [...vhosts].map(vhost => ({ item: `vhost '${vhost}'`, verdict: 'first', why }));
}

/** Returns warnings about definitions that this cluster would refuse or change. */
export function warningsOnImport(definitions: readonly Definition[], checked: readonly ImportedEntry[]): PlanRow[] {
  const results = new Map(checked.map(result => [result.item, result]));
  return definitions.flatMap(definition => rowsOf(definition, results.get(itemName(definition))));
}

/** Returns warnings about definitions that the other broker does not support. It refuses further invalid ones during the import. */
export function warningsOnExport(definitions: readonly Definition[], exchangeTypes: ReadonlySet<string>): PlanRow[] {
  return definitions
    .filter(definition => definition.kind === 'exchange')
    .filter(({ type }) => !exchangeTypes.has(type))
    .map(one => ({ item: itemName(one), verdict: 'left', why: `there is no exchange type '${one.type}'` }));
}

function rowsOf(definition: Definition, result: ImportedEntry | undefined): PlanRow[] {
  if (result === undefined || definition.kind === 'ignored') return [];
  const { item, outcome, detail: why } = result;
  if (LEFT.includes(outcome)) {
    const hasRemedy = definition.kind === 'queue' && outcome === 'unsupported';
    return [{ item, verdict: 'left', why: hasRemedy ? `${why}: ${DECLARE_OTHERWISE}` : why }];
  }
  if (outcome === 'differs') return [{ item, verdict: 'different', why: `it is here already, and stays: ${why}` }];
  if (definition.kind === 'parameter' && why !== '') return [{ item, verdict: 'different', why }];
  if (definition.kind !== 'queue') return [];
  const type = definition.arguments.get('x-queue-type');
  const isStream = type?.type === 'string' && type.value === 'stream';
  return QUEUE_ARGUMENTS.filter(
    ({ name, queues, streams }) => definition.arguments.has(name) && (isStream ? streams : queues) === 'ignored',
  ).map(({ name, meaning }) => ({ item, verdict: 'different', why: `${name} has no effect here. ${meaning}` }));
}
