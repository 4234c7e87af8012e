import { normalizeReason, REASON_BYTES_MAX } from '../../message/failure-reason.ts';
import type { FieldTable } from '../../message/field-table.ts';
import { failureReasonIn, lastDeathOf } from '../../message/first-life.ts';
import type { QueuePosition } from '../../queue/views/browse.ts';

/** The properties that the messages of a group have in common. */
export interface FailureKind {
  /** The queue in which they failed. */
  readonly queue: string;
  /** The reason from their consumers, without numbers and ids, or else the reason in `x-death`. */
  readonly reason: string;
}

export interface FailureGroup extends FailureKind {
  readonly messages: number;
  readonly firstMs: number | undefined;
  readonly lastMs: number | undefined;
  /** Whether the messages are still in the queue in which they failed, and will be delivered again. */
  readonly isRetried: boolean;
  /** The commonest reasons as consumers gave them, if they differ from `reason`. */
  readonly exact?: readonly (readonly [reason: string, messages: number])[] | undefined;
  /**
   * Set only in the catch-all group, which collects the remaining messages once there are `GROUPS_MAX` groups. It counts them by queue.
   * An entry's `reason` is one of `NOT_FAILED`, or else empty.
   */
  readonly others?: readonly (FailureKind & { readonly messages: number })[] | undefined;
}

/** The dead-letter reasons that do not mean that a job has failed. A dead letter with a consumer's reason is grouped by that instead. */
export const NOT_FAILED: ReadonlySet<string> = new Set(['expired', 'maxlen']);

/** Stands for the reason of a job on hold that comes from a backup, which has no failed attempts. */
export const RESTORED_ON_HOLD = 'failed before the backup';

/** The groups of one page of messages. The caller adds up the groups of all pages. */
export interface FailurePage {
  readonly groups: readonly FailureGroup[];
  /** The number of messages that were read. */
  readonly looked: number;
  readonly next: QueuePosition | undefined;
}

/** The maximum number of groups in an answer. Further messages are counted in one group without a reason. */
const GROUPS_MAX = 1_000;
const REASONS_KNOWN = 1_000;
/**
 * An answer lists up to `EXACT_MAX` verbatim failure reasons for each of the `EXACT_GROUPS_MAX` largest groups. For a smaller group, it
 * lists only the most frequent reason.
 */
const EXACT_MAX = 10;
const EXACT_GROUPS_MAX = 50;

type MutableFailureGroup = { -readonly [Field in keyof FailureGroup]: FailureGroup[Field] };
type FailedMessage = FailureKind & { readonly atMs: number | undefined; readonly isRetried: boolean };

/** Counts failed messages with the same queue and reason. */
export class FailureGroups {
  readonly #groups = new Map<string, MutableFailureGroup>();
  /** The simplified reason for each reason from consumers, because most of them are equal. */
  readonly #alike = new Map<string, string>();
  readonly #exact = new Map<FailureGroup, Map<string, number>>();
  readonly #others = new Map<string, FailureKind & { messages: number }>();

  get all(): readonly FailureGroup[] {
    const largest = new Set([...this.#exact.keys()].sort((a, b) => b.messages - a.messages).slice(0, EXACT_GROUPS_MAX));
    return Array.from(this.#groups.values(), group => {
      if (group === this.#groups.get('')) return { ...group, others: [...this.#others.values()] };
      const exact = this.#exact.get(group);
      if (exact === undefined) return group;
      return { ...group, exact: [...exact].sort(([, a], [, b]) => b - a).slice(0, largest.has(group) ? EXACT_MAX : 1) };
    });
  }

  addDead(headers: FieldTable | undefined, cameMs: number | undefined, place = ''): void {
    const death = lastDeathOf(headers, cameMs, place);
    if (death === undefined) return;
    const said = failureReasonIn(headers);
    const failed = { queue: death.queue, atMs: death.atMs, isRetried: false };
    if (said === undefined) this.add({ ...failed, reason: death.reason });
    else this.addSaid({ ...failed, reason: said });
  }

  /** Adds a message whose reason is that of its consumer, in which numbers and ids make no difference. */
  addSaid({ reason: said, ...failed }: FailedMessage): void {
    const reason = this.#normalizedReason(said);
    const group = this.add({ ...failed, reason });
    if (said === reason || said.length > REASON_BYTES_MAX || group.reason !== reason) return;
    const exact = this.#exact.getOrInsertComputed(group, () => new Map<string, number>());
    exact.set(said, (exact.get(said) ?? 0) + 1);
  }

  add({ atMs, ...kind }: FailedMessage): FailureGroup {
    const group = this.#groupOf(kind);
    group.messages++;
    if (atMs === undefined) return group;
    group.firstMs = Math.min(group.firstMs ?? atMs, atMs);
    group.lastMs = Math.max(group.lastMs ?? atMs, atMs);
    return group;
  }

  #groupOf(kind: Omit<FailedMessage, 'atMs'>): MutableFailureGroup {
    const own = JSON.stringify([kind.queue, kind.reason, kind.isRetried]);
    const isOther = this.#groups.size >= GROUPS_MAX && !this.#groups.has(own);
    if (isOther) this.#countOther(kind);
    const known = isOther ? { ...kind, queue: '', reason: '' } : kind;
    const create = () => ({ ...known, messages: 0, firstMs: undefined, lastMs: undefined });
    return this.#groups.getOrInsertComputed(isOther ? '' : own, create);
  }

  #countOther({ queue, reason }: FailureKind): void {
    const kind = { queue, reason: NOT_FAILED.has(reason) ? reason : '' };
    const hasRoom = this.#others.size < GROUPS_MAX || this.#others.has(JSON.stringify(kind));
    const known = hasRoom ? kind : { ...kind, queue: '' };
    this.#others.getOrInsertComputed(JSON.stringify(known), () => ({ ...known, messages: 0 })).messages++;
  }

  #normalizedReason(said: string): string {
    let alike = this.#alike.get(said);
    if (alike === undefined) {
      alike = normalizeReason(said);
      if (this.#alike.size === REASONS_KNOWN) this.#alike.clear();
      this.#alike.set(said, alike);
    }
    return alike;
  }
}
