import { getOrCreate } from '../../lib/maps.ts';
import { normalizeReason } from '../../message/failure-reason.ts';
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
}

/** The groups among the next thousands of messages. Those of several pages must be combined. */
export interface FailurePage {
  readonly groups: readonly FailureGroup[];
  /** The number of messages that were read. */
  readonly looked: number;
  readonly next: QueuePosition | undefined;
}

/** The maximum number of groups in an answer. Further messages are counted in one group without a reason. */
const GROUPS_MAX = 1_000;
const REASONS_KNOWN = 1_000;

/** Undefined if the message never became a dead letter. */
export function failureKindOf(headers: FieldTable | undefined): FailureKind | undefined {
  const death = lastDeathOf(headers, undefined);
  if (death === undefined) return undefined;
  const reason = failureReasonIn(headers);
  return { queue: death.queue, reason: reason === undefined ? death.reason : normalizeReason(reason) };
}

type MutableFailureGroup = { -readonly [Field in keyof FailureGroup]: FailureGroup[Field] };
type FailedMessage = FailureKind & { readonly atMs: number | undefined; readonly isRetried: boolean };

/** Counts failed messages with the same queue and reason. */
export class FailureGroups {
  readonly #groups = new Map<string, MutableFailureGroup>();
  /** The simplified reason for each reason from consumers, because most of them are equal. */
  readonly #alike = new Map<string, string>();

  get all(): readonly FailureGroup[] {
    return [...this.#groups.values()];
  }

  addDead(headers: FieldTable | undefined, cameMs: number | undefined): void {
    const death = lastDeathOf(headers, cameMs);
    if (death === undefined) return;
    const said = failureReasonIn(headers);
    const reason = said === undefined ? death.reason : this.#normalizedReason(said);
    this.add({ queue: death.queue, reason, atMs: death.atMs, isRetried: false });
  }

  add({ atMs, ...kind }: FailedMessage): void {
    const group = this.#groupOf(kind);
    group.messages++;
    if (atMs === undefined) return;
    group.firstMs = Math.min(group.firstMs ?? atMs, atMs);
    group.lastMs = Math.max(group.lastMs ?? atMs, atMs);
  }

  #groupOf(kind: Omit<FailedMessage, 'atMs'>): MutableFailureGroup {
    const own = JSON.stringify([kind.queue, kind.reason, kind.isRetried]);
    const isOther = this.#groups.size >= GROUPS_MAX && !this.#groups.has(own);
    const known = isOther ? { ...kind, queue: '', reason: '' } : kind;
    const create = () => ({ ...known, messages: 0, firstMs: undefined, lastMs: undefined });
    return getOrCreate(this.#groups, isOther ? '' : own, create);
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
