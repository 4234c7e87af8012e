import type { ExactReason, FailureGroup } from './messages.ts';

const REASONS_SHOWN = 5;

/** Adds up the groups of several answers, each of which covers some thousands of messages. */
export class FailureSums {
  readonly #groups = new Map<string, { readonly sum: FailureGroup; readonly reasons: Map<string, number> }>();

  add(group: FailureGroup): void {
    const key = JSON.stringify([group.failed_in, group.failure, group.retried]);
    const { sum, reasons = new Map<string, number>() } = this.#groups.get(key) ?? {};
    for (const { failure, messages } of group.reasons ?? [])
      reasons.set(failure, (reasons.get(failure) ?? 0) + messages);
    this.#groups.set(key, { sum: sum === undefined ? group : sumOf(sum, group), reasons });
  }

  /** The largest group first. */
  get groups(): FailureGroup[] {
    const groups = Array.from(this.#groups.values(), ({ sum, reasons }) => ({ ...sum, reasons: commonest(reasons) }));
    return groups.sort((a, b) => b.messages - a.messages);
  }
}

function sumOf(a: FailureGroup, b: FailureGroup): FailureGroup {
  const firsts = [a.first, b.first].filter(time => time !== undefined);
  const lasts = [a.last, b.last].filter(time => time !== undefined);
  return {
    ...a,
    messages: a.messages + b.messages,
    ...(firsts.length > 0 && { first: Math.min(...firsts) }),
    ...(lasts.length > 0 && { last: Math.max(...lasts) }),
  };
}

/** Among many reasons, those that occur once differ only in ids, and say nothing. */
const commonest = (reasons: ReadonlyMap<string, number>): ExactReason[] =>
  Array.from(reasons, ([failure, messages]) => ({ failure, messages }))
    .filter(({ messages }) => messages > 1 || reasons.size <= REASONS_SHOWN)
    .sort((a, b) => b.messages - a.messages)
    .slice(0, REASONS_SHOWN);
