import type { Clock } from '../../lib/clock.ts';
import {
  type AuditEntry,
  type AuditEvent,
  type AuditEventName,
  type AuditOrigin,
  isChange,
  isGathered,
  isRefusal,
} from './events.ts';

/** A user or a client whose operations leave events. */
export interface Actor extends AuditOrigin {
  did(entry: AuditEntry): void;
}

export interface AuditTrailOptions {
  readonly node: string;
  /** Whether events are stored; otherwise they are only logged. */
  readonly isStored: boolean;
  /** Whether only changes are stored, without network addresses. The log gets all events. */
  readonly areOnlyChanges?: boolean;
}

export interface AuditTrailDependencies {
  readonly clock: Pick<Clock, 'wallMs' | 'monotonicMs' | 'after'>;
  /** Undefined: events are not logged. */
  readonly log: ((event: AuditEvent) => void) | undefined;
}

export interface WrittenEvent {
  readonly event: AuditEventName;
  /** JSON. */
  readonly text: string;
  /** The number of events that this one stands for. */
  readonly weight: number;
}

/** The maximum number of events that wait to be stored, and their maximum characters. */
export const WAITING_MAX = 10_000;
const WAITING_LENGTH_MAX = 8 * 1024 * 1024;
/** Longer settings are left out of an event. */
const SETTINGS_LENGTH_MAX = 8_000;
const TEXT_LENGTH_MAX = 1_000;

/**
 * Collects the events of one node for the audit trail. Operations do not wait for their events. Beyond the limit events are lost, and an
 * event with their number is stored.
 */
export class AuditTrail {
  readonly #options: AuditTrailOptions;
  readonly #deps: AuditTrailDependencies;
  readonly #waiting: WrittenEvent[] = [];
  #waitingLength = 0;
  readonly #gathered: EventMerger;
  #lost = 0;
  /** Called when there are events to store. */
  onEvent: () => void = () => {};

  constructor(options: AuditTrailOptions, deps: AuditTrailDependencies) {
    this.#options = options;
    this.#deps = deps;
    this.#gathered = new EventMerger(deps.clock, event => this.#write(event));
  }

  get isStored(): boolean {
    return this.#options.isStored;
  }

  get isOn(): boolean {
    return this.isStored || this.#deps.log !== undefined;
  }

  /**
   * Undefined without an audit trail, so that events need not be described. The version in `protocol` and the port in `peerAddress` are
   * left out of events.
   */
  actor(user: string | undefined, peerAddress = '', protocol = ''): Actor | undefined {
    if (!this.isOn) return undefined;
    const address = peerAddress.replace(/^ipv[46]:/, '').replace(/^\[(.*)\]:\d+$|^([^:]+):\d+$/, '$1$2');
    const origin: AuditOrigin = {
      user: user || undefined,
      address: address || undefined,
      protocol: protocol.split(' ', 1)[0] || undefined,
    };
    return { ...origin, did: entry => this.#add(origin, entry) };
  }

  /** Returns the next events to store, the oldest first, and removes them. */
  take(countMax: number): readonly WrittenEvent[] {
    const taken = this.#waiting.splice(0, countMax);
    for (const { text } of taken) this.#waitingLength -= text.length;
    if (this.#lost === 0 || taken.length === countMax) return taken;
    const lost = { ...this.#eventOf({}, { event: 'audit.lost' }), count: this.#lost };
    this.#lost = 0;
    this.#deps.log?.(lost);
    return [...taken, { event: lost.event, text: JSON.stringify(lost), weight: lost.count }];
  }

  /** Called when events from `take` could not be stored. */
  lose(count: number): void {
    this.#lost += count;
  }

  /** Writes the events that are still gathered, because the node stops. */
  flush(): void {
    this.#gathered.flush();
  }

  #add(origin: AuditOrigin, entry: AuditEntry): void {
    if (this.#options.areOnlyChanges === true && this.#deps.log === undefined && !isChange(entry.event)) return;
    const event = this.#eventOf(origin, entry);
    if (isGathered(entry.event)) this.#gathered.add(event);
    else this.#write(event);
  }

  #write(event: AuditEvent): void {
    this.#deps.log?.(event);
    const { areOnlyChanges = false } = this.#options;
    if (!this.isStored || (areOnlyChanges && !isChange(event.event))) return;
    if (this.#waiting.length >= WAITING_MAX || this.#waitingLength >= WAITING_LENGTH_MAX) this.lose(event.count ?? 1);
    else {
      const text = JSON.stringify(areOnlyChanges ? { ...event, address: undefined } : event);
      this.#waiting.push({ event: event.event, text, weight: event.count ?? 1 });
      this.#waitingLength += text.length;
    }
    this.onEvent();
  }

  #eventOf({ user, address, protocol }: AuditOrigin, { event, ...entry }: AuditEntry): AuditEvent {
    const time = new Date(this.#deps.clock.wallMs()).toISOString();
    const told: Record<string, unknown> = { time, event, node: this.#options.node };
    const fields = { user, address, protocol, ...entry };
    for (const [name, value] of Object.entries(fields)) if (value !== undefined) told[name] = shortened(value);
    return told as unknown as AuditEvent;
  }
}

function shortened(value: object | string | number): object | string | number {
  if (typeof value === 'string') return value.slice(0, TEXT_LENGTH_MAX);
  if (typeof value === 'number') return value;
  const { length } = JSON.stringify(value);
  return length <= SETTINGS_LENGTH_MAX ? value : `${length} characters`;
}

/** The maximum number of different events that are gathered. Further ones are counted by kind and protocol only. */
const GATHERED_MAX = 200;
const GATHERED_MS = 1_000;
/** The maximum number of refusals that are remembered. Beyond it, the oldest are forgotten, and cause a new event if they are repeated. */
const REPEATED_MAX = 1_000;
const REPEATED_MS = 60_000;

type MergedEvent = { -readonly [Field in keyof AuditEvent]: AuditEvent[Field] };

interface RepeatedRefusal {
  readonly untilMs: number;
  /** Undefined: the refusal has not been repeated yet. */
  event: MergedEvent | undefined;
}

/** Combines equal events within a second into one with a count. After a refusal, it combines the repetitions within a minute. */
class EventMerger {
  readonly #clock: Pick<Clock, 'monotonicMs' | 'after'>;
  readonly #write: (event: AuditEvent) => void;
  readonly #gathered = new Map<string, MergedEvent>();
  /** Refusals that were written in the last minute, the oldest first. */
  readonly #repeated = new Map<string, RepeatedRefusal>();
  #isPlanned = false;

  constructor(clock: Pick<Clock, 'monotonicMs' | 'after'>, write: (event: AuditEvent) => void) {
    this.#clock = clock;
    this.#write = write;
  }

  add(event: AuditEvent): void {
    const { time, messages, ...same } = event;
    const own = JSON.stringify(same);
    const repeated = this.#repeated.get(own);
    if (repeated !== undefined) {
      repeated.event = mergeEvents(repeated.event, event);
      return;
    }
    const isCrowded = this.#gathered.size >= GATHERED_MAX && !this.#gathered.has(own);
    const { event: name, node, protocol } = event;
    const key = isCrowded ? `${name} ${protocol}` : own;
    this.#gathered.set(
      key,
      mergeEvents(this.#gathered.get(key), isCrowded ? { time, event: name, node, protocol } : event),
    );
    this.#scheduleFlush();
  }

  /** Writes all events that are still gathered. */
  flush(): void {
    this.#endSecond();
    for (const repeated of this.#repeated.values()) {
      if (repeated.event !== undefined) this.#write(repeated.event);
      repeated.event = undefined;
    }
  }

  #scheduleFlush(): void {
    if (this.#isPlanned || this.#gathered.size + this.#repeated.size === 0) return;
    this.#isPlanned = true;
    this.#clock.after(GATHERED_MS, () => {
      this.#isPlanned = false;
      this.#endSecond();
      this.#endMinutes();
      this.#scheduleFlush();
    });
  }

  #endSecond(): void {
    const gathered = [...this.#gathered];
    this.#gathered.clear();
    for (const [key, event] of gathered) {
      this.#write(event);
      if (isRefusal(event.event)) this.#remember(key);
    }
  }

  #endMinutes(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [key, { untilMs }] of this.#repeated) {
      if (untilMs > nowMs) break;
      if (this.#forget(key)) this.#remember(key);
    }
  }

  #remember(key: string): void {
    const [oldest] = this.#repeated.keys();
    if (this.#repeated.size >= REPEATED_MAX) this.#forget(oldest!);
    this.#repeated.set(key, { untilMs: this.#clock.monotonicMs() + REPEATED_MS, event: undefined });
  }

  /** Returns whether the refusal has been repeated. */
  #forget(key: string): boolean {
    const { event } = this.#repeated.get(key)!;
    this.#repeated.delete(key);
    if (event !== undefined) this.#write(event);
    return event !== undefined;
  }
}

function mergeEvents(before: MergedEvent | undefined, event: AuditEvent): MergedEvent {
  if (before === undefined) return { ...event };
  before.count = (before.count ?? 1) + 1;
  if (event.messages !== undefined) before.messages = Number(before.messages ?? 0) + Number(event.messages);
  return before;
}
