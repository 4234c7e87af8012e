import type { Management } from '../../../src/admin/management.ts';
import type { SessionAccess } from '../../../src/broker/access/session-access.ts';
import type { Delivery, Result } from '../../../src/broker/port/broker.ts';
import { utf8Decode } from '../../../src/lib/bytes.ts';
import { isUuid } from '../../../src/lib/uuid.ts';
import { decodeMessageBlock } from '../../../src/message/message-block.ts';
import { keyIn } from '../../../src/message/own-id.ts';
import { decodeProperties } from '../../../src/message/properties.ts';
import { REPLAYED_FROM } from '../../../src/message/replay-header.ts';

/**
 * The promises about ids: no two jobs share one, and each handle reports the end of its own job. Workers give each job a result that
 * names it. A job from before the end of an upgrade has its key as its id, and is exempt.
 */

/** A confirmed publish with a key. */
export interface Handle {
  readonly queue: string;
  readonly key: string;
  /** Undefined: the confirm has named no job. */
  readonly id: string | undefined;
  /** The body of the publish. */
  readonly body: string;
  readonly isDuplicate: boolean;
  /** Whether the publisher's node knew that the upgrade was finished. */
  readonly isUpgraded: boolean;
  readonly sentMs: number;
  readonly attempts: number;
}

/** A queue can deliver to a worker for this long after its crash. */
const UNNOTICED_MS = 100;

export class OwnIds {
  readonly counts = { ownIds: 0, sharedIds: 0, runs: 0, replayed: 0, results: 0 };
  readonly broken: string[] = [];
  /** The times at which workers have crashed. */
  readonly crashesMs: number[] = [];
  /** By id: the job that a worker has received with it. */
  readonly #jobs = new Map<string, string>();
  readonly #handles: Handle[] = [];
  /** Runs that are due from this second on must have ids of their own. */
  ownRunsFromS = Number.POSITIVE_INFINITY;
  /** The number of jobs without a key that were replayed after the upgrade. */
  ownReplays = 0;

  published(handle: Handle): void {
    this.#handles.push(handle);
    if (handle.isDuplicate) return;
    this.counts[handle.id === undefined ? 'sharedIds' : 'ownIds']++;
    if (handle.isUpgraded && handle.id === undefined) this.broken.push(`${handle.body} has no id of its own`);
  }

  /** Notes a delivery, and returns the text that names its job. Only the runs of a schedule have timestamps. */
  delivered({ content }: Delivery): string {
    const { body, properties } = decodeMessageBlock(content);
    const { messageId = '', timestamp, headers } = decodeProperties(properties)!;
    const isReplayed = headers?.has(REPLAYED_FROM) === true;
    const job = [utf8Decode(body), timestamp, isReplayed ? 'replayed' : ''].join(' ').trim();
    const isRun = timestamp !== undefined;
    if (keyIn(messageId, headers) === messageId) {
      if (isRun && !isReplayed && timestamp >= this.ownRunsFromS) this.broken.push(`${job} has the id of its schedule`);
      return job;
    }
    // `judge` counts the replays that must not be among these.
    if (isReplayed && !isUuid(messageId)) return job;
    const known = this.#jobs.get(messageId);
    if (known === undefined && isRun !== isReplayed) this.counts[isRun ? 'runs' : 'replayed']++;
    if (known !== undefined && known !== job) this.broken.push(`${known} and ${job} have the id ${messageId}`);
    this.#jobs.set(messageId, job);
    return job;
  }

  /** Reads the state of each handle, when all jobs have ended. */
  async judge(
    { states }: Management,
    access: SessionAccess,
    answer: <Value>(ask: () => Promise<Result<Value>>) => Promise<Value>,
  ): Promise<void> {
    if (this.counts.replayed < this.ownReplays)
      this.broken.push(`${this.ownReplays} replayed jobs have only ${this.counts.replayed} new ids`);
    const own = this.#handles.filter(({ id, isDuplicate }) => id !== undefined && !isDuplicate);
    const byId = new Map(own.map(handle => [handle.id, handle]));
    if (byId.size < own.length) this.broken.push('two publishes have got the same id');
    for (const { id, key, body, isDuplicate } of this.#handles) {
      if (isDuplicate && id !== undefined && byId.get(id)?.key !== key)
        this.broken.push(`the duplicate ${body} names a job without its key`);
    }
    const check = async ({ queue, id, body, sentMs, attempts }: Handle): Promise<void> => {
      const [status] = (await answer(() => states.read(access, { vhost: '/', queue, id: id!, onlyId: true }))).found;
      const result = status?.result && Buffer.from(status.result.body).toString();
      if (result !== undefined) this.counts.results++;
      const ran = this.#jobs.get(id!);
      // A job that no worker has received was cancelled, or has used each attempt on the way to a worker that crashed.
      const hasMetCrashes =
        status?.state === 'delivery_limit' &&
        this.crashesMs.filter(ms => ms > sentMs - UNNOTICED_MS && ms <= status.atMs).length >= attempts;
      const isOwn =
        ran === undefined ? status?.state === 'cancelled' || hasMetCrashes : ran === body && status !== undefined;
      if (!isOwn || (status?.state === 'done' && result !== body))
        this.broken.push(`the handle of ${body} reports ${status?.state} with the result ${result}`);
    };
    for (let at = 0; at < own.length; at += 100) await Promise.all(own.slice(at, at + 100).map(check));
  }
}
