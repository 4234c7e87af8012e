import type { Actor } from '../../broker/audit/audit-trail.ts';
import type { LeftDeadLetterPage, LeftDeadLetterRow } from '../../broker/operators/left-dead-letters.ts';
import type { Result } from '../../broker/port/broker.ts';
import type { QueueHome } from '../../broker/records/topology-records.ts';
import { pause } from '../../lib/clock.ts';
import { type QueueId, queueId } from '../../lib/ids.ts';
import { failed, succeeded } from '../../lib/result.ts';
import type { ClusterQueries } from '../rows/cluster-queries.ts';
import { type AskingDependencies, queryLeader } from './query-leader.ts';
import { TRIES_MAX } from './stored-piece.ts';

/** The maximum number of deleted queues in a list. */
const LISTED_MAX = 10_000;
/** Time for the shard to drop dead letters. */
const PAUSE_MS = 50;
/** The request fails after this number of consecutive attempts that drop nothing. */
const IDLE_MAX = 100;

export interface LeftDeadLettersDependencies extends AskingDependencies {
  readonly queries: Pick<ClusterQueries, 'ask' | 'homes'>;
  /** The operator whom the audit trail names for dropped dead letters. */
  readonly by?: Actor | undefined;
}

/** Lists and drops dead letters of deleted queues that cannot be sent. */
export class LeftDeadLetters {
  readonly #deps: LeftDeadLettersDependencies;

  constructor(deps: LeftDeadLettersDependencies) {
    this.#deps = deps;
  }

  /** Lists at most `max` of the matching queues. */
  async list(
    isWanted: (row: LeftDeadLetterRow) => boolean,
    max = LISTED_MAX,
  ): Promise<Result<{ readonly rows: readonly LeftDeadLetterRow[]; readonly isWhole: boolean }>> {
    const rows: LeftDeadLetterRow[] = [];
    for (const home of this.#deps.queries.homes()) {
      for (let from: QueueId | undefined = queueId(0); from !== undefined;) {
        const page: Result<LeftDeadLetterPage> = await this.#page(home, from);
        if (!page.ok) return page;
        rows.push(...page.value.rows.filter(isWanted));
        if (rows.length > max) return { ok: true, value: { rows: rows.slice(0, max), isWhole: false } };
        from = page.value.next;
      }
    }
    return { ok: true, value: { rows, isWhole: true } };
  }

  /** Counts the dead letters of all deleted queues of a virtual host. */
  async count(vhost: string): Promise<Result<number>> {
    const found = await this.list(row => row.vhost === vhost, Number.POSITIVE_INFINITY);
    return found.ok ? succeeded(found.value.rows.reduce((sum, { messages }) => sum + messages, 0)) : found;
  }

  /** Drops the dead letters of deleted queues with these names, or of all deleted queues. */
  async drop(vhost: string, names: readonly string[] | 'all'): Promise<Result<{ readonly messageCount: number }>> {
    const dropped = new Map<QueueId, LeftDeadLetterRow>();
    const isWanted = (row: LeftDeadLetterRow): boolean =>
      row.vhost === vhost && (names === 'all' || names.includes(row.name));
    let failure: Result<never> | undefined;
    for (const home of this.#deps.queries.homes()) {
      failure = await this.#dropIn(home, isWanted, dropped);
      if (failure !== undefined) break;
    }
    const countOf = (name?: string): number =>
      [...dropped.values()].reduce((sum, row) => sum + (name === undefined || row.name === name ? row.messages : 0), 0);
    for (const object of names === 'all' ? [undefined] : new Set(names)) {
      const messages = countOf(object);
      if (messages > 0) this.#deps.by?.did({ event: 'letters.dropped', vhost, object, messages });
    }
    return failure ?? { ok: true, value: { messageCount: countOf() } };
  }

  async #dropIn(
    home: QueueHome,
    isWanted: (row: LeftDeadLetterRow) => boolean,
    dropped: Map<QueueId, LeftDeadLetterRow>,
  ): Promise<Result<never> | undefined> {
    const { queries, clock } = this.#deps;
    let [from, left, idle]: [QueueId | undefined, number, number] = [queueId(0), 0, 0];
    while (from !== undefined) {
      const page: Result<LeftDeadLetterPage> = await this.#page(home, from);
      if (!page.ok) return page;
      const rows = page.value.rows.filter(isWanted);
      const now = rows.reduce((sum, { messages }) => sum + messages, 0);
      idle = now === left ? idle + 1 : 0;
      left = now;
      if (idle > IDLE_MAX) return failed({ code: 'unavailable', text: 'the shard does not drop the dead letters now' });
      if (rows.length === 0) {
        from = page.value.next;
        continue;
      }
      for (const row of rows) if (!dropped.has(row.queue)) dropped.set(row.queue, row);
      await queries.ask('drop-left-letters', { home }, { queues: rows.map(({ queue }) => queue) });
      await pause(clock, PAUSE_MS);
    }
    return undefined;
  }

  /** A node that is gone has no queues left. */
  async #page(home: QueueHome, from: QueueId): Promise<Result<LeftDeadLetterPage>> {
    const page = await queryLeader(this.#deps, 'left-letters', { home }, { from }, TRIES_MAX);
    return page.ok || home.kind === 'shard' ? page : { ok: true, value: { rows: [], next: undefined } };
  }
}
