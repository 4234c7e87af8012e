import { auditStream } from '../../broker/audit/audit-stream.ts';
import type { AuditTrail } from '../../broker/audit/audit-trail.ts';
import type { AuditEvent } from '../../broker/audit/events.ts';
import type { QueuedMessageRow } from '../../broker/operators/queued-message.ts';
import type { StreamRange } from '../../broker/operators/stream-search.ts';
import type { Result } from '../../broker/port/broker.ts';
import { utf8Decode } from '../../lib/bytes.ts';
import type { Clock } from '../../lib/clock.ts';
import { decodeMessageBlock } from '../../message/message-block.ts';
import { type AskingDependencies, queryLeader } from './query-leader.ts';

/** Conditions for events. An absent field matches every event. */
export interface AuditSearch {
  readonly sinceMs?: number | undefined;
  readonly untilMs?: number | undefined;
  readonly user?: string | undefined;
  /** Name of the queue, exchange, user or other object of the event. */
  readonly object?: string | undefined;
  readonly vhost?: string | undefined;
  /** The name of the event. `*` and `#` match words as in a topic exchange. */
  readonly event?: string | undefined;
}

export interface AuditPage {
  /** The newest first. */
  readonly events: readonly AuditEvent[];
  /** The position at which the search continues. Undefined if there are no earlier events. */
  readonly next: number | undefined;
}

interface FoundEvent {
  readonly position: number;
  readonly event: AuditEvent;
}

export interface AuditListDependencies extends AskingDependencies {
  readonly clock: Pick<Clock, 'after' | 'monotonicMs'>;
  readonly audit: Pick<AuditTrail, 'isStored'>;
}

/** Events in one answer of the leader. */
const STEP = 200;
const EVENT_BYTES_MAX = 64 * 1024;
/** After this time, a search returns what it has found. */
const SEARCHING_MS = 2_000;
/** The maximum difference between a node's clock and the time of the stream. */
const CLOCKS_MS = 60_000;
/** The maximum time between an event and its storage. */
const LATE_MS = 10 * 60_000;

/** Searches the audit trail, the newest events first. */
export class AuditList {
  readonly #deps: AuditListDependencies;

  constructor(deps: AuditListDependencies) {
    this.#deps = deps;
  }

  /** Whether this node writes events. */
  get isGrowing(): boolean {
    return this.#deps.audit.isStored;
  }

  /** `before` is `next` of the previous page. */
  async find(search: AuditSearch, before: number | undefined, countMax: number): Promise<Result<AuditPage>> {
    const { clock } = this.#deps;
    const { sinceMs = 0, untilMs } = search;
    const times = [Math.max(0, sinceMs - CLOCKS_MS), untilMs === undefined ? 0 : untilMs + LATE_MS];
    const offsets = await queryLeader(this.#deps, 'stream-places', auditStream, { timesMs: times, isRange: true });
    if (!offsets.ok) return offsets;
    const [first, last] = offsets.value.since as [number, number];
    let end = Math.min(before ?? Number.POSITIVE_INFINITY, untilMs === undefined ? offsets.value.end : last);
    const events: AuditEvent[] = [];
    const stopMs = clock.monotonicMs() + SEARCHING_MS;
    while (end > first && events.length < countMax && clock.monotonicMs() < stopMs) {
      const range = { first: Math.max(first, end - STEP), end };
      const found = await this.#read(range, search);
      if (!found.ok) return found;
      for (const { position, event } of found.value.reverse()) {
        if (events.length === countMax) break;
        events.push(event);
        end = position;
      }
      if (events.length < countMax) end = range.first;
    }
    // Nodes store their events with a delay, so the stream is not exactly in order.
    events.sort((a, b) => (a.time < b.time ? 1 : a.time > b.time ? -1 : 0));
    return { ok: true, value: { events, next: end > first ? end : undefined } };
  }

  async #read(range: StreamRange, search: AuditSearch): Promise<Result<FoundEvent[]>> {
    const found: FoundEvent[] = [];
    const isWanted = matcher(search);
    for (let { first } = range; first < range.end;) {
      const request = {
        first,
        end: range.end,
        search: { key: search.event },
        countMax: STEP,
        bytesMax: EVENT_BYTES_MAX,
      };
      const page = await queryLeader(this.#deps, 'stream-page', auditStream, { ...request, isCount: false });
      if (!page.ok) return page;
      const all = page.value.rows.map(row => ({ position: row.position, event: eventIn(row) }));
      found.push(...all.filter(({ event }) => isWanted(event)));
      first = page.value.next;
    }
    return { ok: true, value: found };
  }
}

const eventIn = ({ block }: QueuedMessageRow): AuditEvent =>
  JSON.parse(utf8Decode(decodeMessageBlock(block).body)) as AuditEvent;

/** An event about a virtual host itself has it as its object. */
const vhostOf = ({ event, vhost, object }: AuditEvent) => (event.startsWith('vhost.') ? object : vhost);

const matcher =
  ({ user, object, vhost, sinceMs = 0, untilMs = Number.POSITIVE_INFINITY }: AuditSearch) =>
  (event: AuditEvent): boolean =>
    Date.parse(event.time) >= sinceMs &&
    Date.parse(event.time) < untilMs &&
    (user === undefined || event.user === user) &&
    (vhost === undefined || vhostOf(event) === vhost) &&
    (object === undefined || [event.object, event.source, event.to, event.exchange].includes(object));
