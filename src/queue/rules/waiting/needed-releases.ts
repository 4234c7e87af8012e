import { reached } from '../../../lib/reached.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import { isAtLeast, numberOf } from '../../../message/worker-release.ts';
import { NEVER } from '../../commands/shard-time.ts';
import type { QueueConsumer } from '../../state/consumers.ts';
import { withKept } from '../../state/kept-messages.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { isStopped } from '../failing/canary.ts';

/** A release of workers that consumers of a queue have, or that its messages need. */
export interface ReleaseCounts {
  /** Empty: consumers without a release. */
  readonly release: string;
  readonly workers: number;
  /** The messages that wait for a consumer with this release, or with a later one. */
  readonly waiting: number;
  /** In a queue with `x-release-start`. */
  readonly share?: number | undefined;
  readonly done?: number | undefined;
  readonly failed?: number | undefined;
}

/** The releases of a queue, in no particular order. */
export function releasesOf({ consumers, messages, canary }: QueueState): ReleaseCounts[] {
  const workers = new Map<string, number>();
  for (const { isConsuming, isLeased, state, worker, releaseName: release } of consumers?.values() ?? []) {
    // Internal consumers have no name.
    if ((isConsuming || isLeased || state === 'getter') && worker !== '')
      workers.set(release, (workers.get(release) ?? 0) + 1);
  }
  const waiting = messages.kept?.reserved.counts() ?? new Map<string, number>();
  const used = [...(canary?.known ?? [])].filter(([, one]) => one.done + one.failed > 0 || one.isStopped);
  return Array.from(new Set([...workers.keys(), ...waiting.keys(), ...used.map(([release]) => release)]), release => {
    const { share, done, failed } = canary?.known.get(release) ?? {};
    const counts = { workers: workers.get(release) ?? 0, waiting: waiting.get(release) ?? 0 };
    return { release, ...counts, ...(share !== undefined && { share, done, failed }) };
  });
}

const takesJobs = ({ state, isLeased, isWorker }: QueueConsumer): boolean =>
  state === 'active' || isLeased || (state === 'getter' && isWorker);

/** The number of messages that need a release which no consumer has, except those that wait for the single active one. */
export function withoutRelease({ messages, consumers, config }: QueueState): number {
  const { kept, reserved } = messages;
  // A queue that only delays jobs until they expire needs no workers.
  if (reserved === 0 || (!consumers && config.deadLetter && messages.firstDueMs !== NEVER)) return 0;
  // Jobs whose release was forgotten need none.
  let most = kept!.reserved.countFor(numberOf(''));
  for (const one of consumers?.values() ?? [])
    if (takesJobs(one)) most = Math.max(most, kept!.reserved.countFor(one.release));
  return reserved - most;
}

export interface MissingRelease {
  /** The release that most of these messages need. */
  readonly release: string;
  /** The release of the single active consumer, if one that waits for its end has the needed release. */
  readonly active?: string | undefined;
}

/** Describes the messages that `withoutRelease` counts. There must be some. */
export function missingRelease({ messages, consumers, singleActive }: QueueState): MissingRelease {
  const all = [...(consumers?.values() ?? [])];
  const takers = (needed: string) => all.filter(one => isAtLeast(one.release, numberOf(needed)));
  // Jobs whose release was forgotten need none.
  const missing = [...messages.kept!.reserved.counts()].filter(([one]) => one !== '' && !takers(one).some(takesJobs));
  const [release] = missing.sort(([, a], [, b]) => b - a)[0]!;
  return {
    release,
    ...(takers(release).some(one => one.state === 'waiting') && { active: singleActive!.releaseName }),
  };
}

/** Whether all messages that are left are delayed, need a release of which no consumer takes messages, or wait behind such messages. */
export function isStranded(queue: QueueState, version: number): boolean {
  const { ready, suspects, delayed, unacked, reserved, kept } = queue.messages;
  if (ready + suspects + unacked > 0 || (delayed > 0 && version < VERSIONS.v72)) return false;
  if (reserved === 0) return delayed > 0;
  const mayTake = (one: QueueConsumer): boolean =>
    one.state === 'active' && !one.isSuspended && !isStopped(queue, one) && kept!.reserved.countFor(one.release) > 0;
  return ![...(queue.consumers?.values() ?? [])].some(mayTake);
}

/** The messages of the queue that need this release go to all consumers. */
export function forgetRelease(state: ShardState, queue: QueueState, release: string): undefined {
  reached('shard.release-forgotten');
  const { messages } = queue;
  messages.kept = undefined;
  for (const chunk of messages.chunks?.values() ?? []) {
    const { storage } = chunk;
    if (storage?.needs?.includes(release) === true) {
      state.tracker.touch(chunk);
      // A checkpoint may still read the old column.
      storage.needs = storage.needs.map(needed => (needed === release ? '' : needed));
    }
    if (chunk.generation !== messages.generation) continue;
    for (let slot = 0; slot < chunk.slots; slot++) messages.kept = withKept(messages.kept, messages, chunk, slot);
  }
  state.pending.touch(queue);
  state.hash.mixWide(queue.id);
}
