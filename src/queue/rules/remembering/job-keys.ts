import { type Digest, digestOf } from '../../../lib/digest.ts';
import { isSuperseded, type LastJob, publishTimeIdOf } from '../../../message/job-key.ts';
import { type JobAlias, trackedDigestIn } from '../../../message/message-block.ts';
import { hasJobIds } from '../../commands/queue-config.ts';
import { NOT_FOUND } from '../../pages/id-table.ts';
import { keyedIdAt, setKeyedId } from '../../pages/key-columns.ts';
import type { ReferenceChunk } from '../../pages/reference-chunks.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { findSharedKey, sharedKeyOf } from '../earlier/earlier-job-ids.ts';
import { endFollowing } from '../waiting/message-groups.ts';

/**
 * Finds jobs by their keys. Each job has an id of its own, so no rule for states, results or cancellations knows of keys.
 *
 * The last job that has arrived with a key holds it until it leaves the queue (`Tracking.keys`). It then leaves an alias among the ends:
 * a record with the job's id, under a digest that follows from the key. So the alias is forgotten, and backed up, with the job's end. A
 * replay leaves such an alias for the id of its original. It may wait for longer than that lasts, so it also holds a key that stands for
 * the alias, unless it has a key of its own.
 *
 * Two jobs hold one key only while a consumer has the first, and the second is its follower (`arriving/last-messages.ts`).
 *
 * A job with `keepsLast` that returns, as in a redrive, must not overwrite newer data. So it stays out if the last job with its key is newer.
 * Each such job leaves a record of its publish time among the ends, because a newer one may come from another queue.
 */

/** Keep the aliases apart from the ends of jobs whose ids have the same text. The numbers are on disk. */
const ALIAS = { key: 0x6b65_7973, replay: 0x7265_706c } as const;

const aliasDigest = (kind: keyof typeof ALIAS, [a, b, c]: Digest): Digest => [(a ^ ALIAS[kind]) >>> 0, b, c];

export function addRecord(state: ShardState, { tracking, config }: QueueState, digest: Digest, text: string): void {
  tracking!.ends
    .add(state.tracker, digest, state.timeMs, config.track!)
    .describe({ how: 'replaced', attempts: 0, reason: text }, state.version);
}

export function findRecord({ timeMs }: ShardState, { tracking, config }: QueueState, digest: Digest) {
  const found = tracking!.ends.find(digest, timeMs, config.track!);
  return found && { text: found.page.endAt(found.slot).reason!, atMs: found.page.timeAt(found.slot) };
}

const addAlias = (state: ShardState, queue: QueueState, kind: keyof typeof ALIAS, { digest, jobId }: JobAlias): void =>
  addRecord(state, queue, aliasDigest(kind, digest), jobId);

function findAlias(state: ShardState, queue: QueueState, kind: keyof typeof ALIAS, digest: Digest) {
  const found = findRecord(state, queue, aliasDigest(kind, digest));
  return found && { jobId: found.text, atMs: found.atMs };
}

/** The key of a replay of the job with this id. `aliasDigest` undoes itself, so the alias that this key leaves is that of the replay. */
const keyOfReplay = (id: Digest): Digest => aliasDigest('key', aliasDigest('replay', id));

/** The id of the last replay of the job with this id, and the last time at which it was in the queue. */
export function lastReplayOf(state: ShardState, queue: QueueState, id: Digest): ReturnType<typeof findAlias> {
  const position = queue.tracking!.keys.find(keyOfReplay(id));
  if (position === NOT_FOUND) return findAlias(state, queue, 'replay', id);
  const chunk = queue.messages.chunkOfHeld(position);
  return { jobId: keyedIdAt(chunk.storage!, chunk.slotOf(position)), atMs: state.timeMs };
}

/** Records the key of the arriving message, which the queue has stored at `position`, and the job that it replays. */
export function recordAliases(state: ShardState, queue: QueueState, position: number): void {
  const { key: own = sharedKeyOf(state), replayOf } = state.arriving;
  const key = own ?? (replayOf && { digest: keyOfReplay(replayOf.digest), jobId: replayOf.jobId });
  if (replayOf !== undefined) addAlias(state, queue, 'replay', replayOf);
  if (key === undefined) return;
  const { publishedMs } = state.arriving;
  if (publishedMs > 0 && keepsLastJob(state, queue) && timesOf(state, queue, key.jobId) === undefined)
    addRecord(state, queue, digestOf(publishTimeIdOf(key.jobId)), `${publishedMs}`);
  const { messages, tracking } = queue;
  const earlier = tracking!.keys.find(key.digest);
  if (earlier !== NOT_FOUND) {
    // A restored or shovelled job leaves the key to a follower, which would otherwise run beside the job that it waits for.
    if (tracking!.keys.isFollower(earlier)) return;
    const isFollowed = keepsLastJob(state, queue) && messages.isInQueue(earlier);
    if (!isFollowed) dropKeyAt(state, queue, earlier);
  }
  giveKey(state, queue, key, position);
}

function giveKey(state: ShardState, { messages, tracking }: QueueState, key: JobAlias, position: number): void {
  const chunk = messages.chunkOfHeld(position);
  state.tracker.touch(chunk);
  tracking!.keys.add(key.digest, position);
  setKeyedId(chunk.storage!, chunk.slotOf(position), key.jobId);
}

function dropKeyAt(state: ShardState, queue: QueueState, position: number): void {
  const chunk = queue.messages.chunkOfHeld(position);
  dropKey(state, queue, chunk, chunk.slotOf(position));
}

function dropKey(state: ShardState, queue: QueueState, chunk: ReferenceChunk, slot: number): void {
  state.tracker.touch(chunk);
  const follower = queue.tracking!.keys.remove(chunk, slot);
  chunk.storage!.keys!.fill(0, slot * 3, slot * 3 + 3);
  if (follower !== undefined) endFollowing(state, queue, follower);
}

/** Called by a purge, which drops its references only in steps. Running jobs are retried again from now on, and hold their keys alone. */
export function forgetFollowers(state: ShardState, queue: QueueState): void {
  for (const position of [...(queue.tracking?.keys.followers ?? [])]) dropKeyAt(state, queue, position);
}

/** Whether the arriving job replaces or follows the one with its key. */
export const keepsLastJob = ({ arriving }: ShardState, { config }: QueueState): boolean =>
  arriving.keepsLast && arriving.key !== undefined && hasJobIds(config);

/** The position of the last job in the queue with the arriving job's key, or `NOT_FOUND`. A job from before version 78 gets that key now. */
export function claimKeyHolder(state: ShardState, queue: QueueState): number {
  const { digest } = state.arriving.key!;
  const position = queue.tracking!.keys.find(digest);
  if (position !== NOT_FOUND) return queue.messages.isInQueue(position) ? position : NOT_FOUND;
  const shared = findSharedKey(state, queue, digest);
  if (shared !== undefined) giveKey(state, queue, { digest, jobId: '' }, shared);
  return shared ?? NOT_FOUND;
}

/** Frees the key of a message that leaves the queue. */
export function releaseKey(state: ShardState, queue: QueueState, chunk: ReferenceChunk, slot: number): void {
  const digest = chunk.storage!.idOf(slot, 'keys');
  if (digest === undefined) return;
  const jobId = keyedIdAt(chunk.storage!, slot);
  dropKey(state, queue, chunk, slot);
  if (jobId !== '') addAlias(state, queue, 'key', { digest, jobId });
}

/** The id of the waiting, delayed or running job with the key of the arriving message. Empty: its id is the key. Undefined: there is none. */
export function keyHolder(state: ShardState, queue: QueueState): string | undefined {
  const key = state.arriving.key?.digest ?? trackedDigestIn(state.arriving.ids);
  if (key === undefined) return undefined;
  const { messages, tracking } = queue;
  const position = tracking!.keys.find(key);
  if (position === NOT_FOUND || !messages.isInQueue(position))
    return findSharedKey(state, queue, key) === undefined ? undefined : '';
  const chunk = messages.chunkOfHeld(position);
  return keyedIdAt(chunk.storage!, chunk.slotOf(position));
}

/** Whether another job holds the key of the arriving message. A backup is restored whole (`isAboveLimit`), and an edited copy may replace its original. */
export function isKeyTaken(state: ShardState, queue: QueueState): boolean {
  const { again, isMoved } = state.arriving;
  if (keepsLastJob(state, queue)) return isMoved && hasNewerJob(state, queue);
  return !again?.isAboveLimit && again?.replaces?.queue !== queue.id && keyHolder(state, queue) !== undefined;
}

function hasNewerJob(state: ShardState, queue: QueueState): boolean {
  const { key, publishedMs } = state.arriving;
  const holder = keyHolder(state, queue);
  const id = holder ?? findAlias(state, queue, 'key', key!.digest)?.jobId;
  if (id === undefined) return false;
  const hasEnded = queue.tracking!.ends.knows(digestOf(key!.jobId), state.timeMs, queue.config.track!);
  const arrivedMs = timesOf(state, queue, key!.jobId)?.arrivedMs ?? (hasEnded ? 0 : Number.POSITIVE_INFINITY);
  const last = { id, isInQueue: holder !== undefined, times: timesOf(state, queue, id) };
  return isSuperseded({ id: key!.jobId, publishedMs, arrivedMs }, last);
}

function timesOf(state: ShardState, queue: QueueState, jobId: string): LastJob['times'] {
  const record = findRecord(state, queue, digestOf(publishTimeIdOf(jobId)));
  return record && { publishedMs: Number(record.text), arrivedMs: record.atMs };
}

/** The id of the last job whose key has this digest. Undefined: there is none, or a job with that id is in the queue or has ended later. */
export function lastJobWithKey(state: ShardState, queue: QueueState, key: Digest): string | undefined {
  const { messages, tracking, config } = queue;
  if (tracking === undefined || config.track === undefined) return undefined;
  const own = tracking.living.find(key);
  if (own !== NOT_FOUND && messages.isInQueue(own)) return undefined;
  const position = tracking.keys.find(key);
  if (position !== NOT_FOUND) {
    const chunk = messages.chunkOfHeld(position);
    return keyedIdAt(chunk.storage!, chunk.slotOf(position)) || undefined;
  }
  const alias = findAlias(state, queue, 'key', key);
  const end = alias && tracking.ends.find(key, state.timeMs, config.track);
  return end !== undefined && end.page.timeAt(end.slot) > alias!.atMs ? undefined : alias?.jobId;
}
