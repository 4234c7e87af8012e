import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import { isKnownPublish } from '../../broker/operators/known-publish.ts';
import { type EarlierMessage, type StoredEnd, storeAgain } from '../../broker/operators/store-again.ts';
import type { Result } from '../../broker/port/broker.ts';
import { invalid } from '../../broker/port/broker-error.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import { messageGroupsOf } from '../../broker/session/publishing/publish-ids.ts';
import { RoutePlan } from '../../broker/session/publishing/targets.ts';
import { RISKY_STATES, untrackedText } from '../../http-api/dry-runs.ts';
import { digestOf } from '../../lib/digest.ts';
import { failed, succeeded } from '../../lib/result.ts';
import { decodeProperties, trackedIdOf } from '../../message/properties.ts';
import { producerSequenceOf } from '../../message/publish-numbers.ts';
import { PUBLISHER_RANGES_MAX } from '../../queue/commands/limits.ts';
import { jobStates } from './followed-retries.ts';
import type { QueueStatus, StatesGateway } from './message-states.ts';
import { type AskingDependencies, queryLeader } from './query-leader.ts';
import { type Stored, TRIES_MAX } from './stored-piece.ts';

/**
 * Adds the messages of one queue of a backup to a queue that is in use. They bypass deduplication, because the queue may know their ids.
 * So a repeated command needs another way to find out which of them have arrived: each message gets a producer sequence (R23) that follows
 * from the digest of all messages, the target, the round, and its number in the backup. The shard stores the sequence together with the
 * message, and forgets a refusal.
 *
 * A command continues the last round that the target knows. `again` begins the next one. If the target knows none, but has had a restore
 * since the backup, the command needs `again`: the shard has forgotten the publishers, or another backup may have had the same messages.
 *
 * A full queue can have room for the very next message. So if the queue may refuse messages, those of a group are stored one after the other,
 * and a refusal also applies to the rest of the group.
 */

export interface SingleQueue {
  readonly digest: Uint8Array;
  readonly again: boolean;
  /** Whether jobs are stored even if they wait, run, were cancelled, or have ended since `backedUpAtMs`. */
  readonly allStates?: boolean;
  readonly backedUpAtMs?: number;
  readonly dryRun?: boolean;
}

interface SingleQueueDependencies extends AskingDependencies {
  readonly gateway: Parameters<typeof storeAgain>[0] & Pick<ClusterGateway, 'mayRoute'> & StatesGateway;
}

/** The messages of one publisher. A shard must remember all its numbers, although partitions or refusals can leave a gap after each. */
const PUBLISHER_MESSAGES = 2 * PUBLISHER_RANGES_MAX;

/** The maximum number of job ids that a command remembers. At this number, it forgets them and starts again. */
const OWN_IDS_MAX = 500_000;

const restoredSinceText = (queue: string): string =>
  `another restore has stored messages in queue '${queue}' since this backup was made, so some may be stored twice; nothing was changed. To go on anyway, add --again`;

export class SingleQueueRestore {
  readonly #queue: QueueRecord;
  readonly #single: SingleQueue;
  readonly #deps: SingleQueueDependencies;
  #round: Promise<Result<number>> | undefined;
  /** The highest number that the target has had of each publisher before this command. */
  readonly #lastNumbers = new Map<number, Promise<Result<number>>>();
  /** The outcome of the last message of each group, unless it has let the next one pass. */
  readonly #lastOfGroup = new Map<number, Promise<Result<StoredEnd>>>();
  /** The ids of the jobs that this command restores. The backup can have further messages with these ids, which must not be skipped. */
  readonly #ownIds = new Set<string>();
  #count = 0;

  constructor(queue: QueueRecord, single: SingleQueue, deps: SingleQueueDependencies) {
    this.#queue = queue;
    this.#single = single;
    this.#deps = deps;
  }

  /** Stores those of the next messages that the target has not had, in their order. */
  async store(messages: readonly EarlierMessage[]): Promise<Result<Stored>> {
    this.#round ??= this.#findRound();
    const round = await this.#round;
    if (!round.ok) return round;
    const numbered = messages.map(message => {
      const publisher = this.#publisher(round.value, Math.floor(this.#count / PUBLISHER_MESSAGES));
      return { message, publisher, number: ++this.#count };
    });
    const known = await Promise.all(numbered.map(one => this.#isKnown(one)));
    const missing = numbered.filter((_, i) => !known[i]);
    const needed = await Promise.all(missing.map(({ message }) => this.#isNeeded(message)));
    if ([...known, ...needed].includes(undefined))
      return failed({ code: 'unavailable', text: `queue '${this.#queue.name}' does not answer: repeat the command` });
    const wanted = missing.filter((_, i) => needed[i]);
    const [skipped, leftOut] = [messages.length - missing.length, missing.length - wanted.length];
    if (this.#single.dryRun) return succeeded({ stored: wanted.length, refused: 0, skipped, leftOut });
    const groupOf = this.#orderedGroups();
    const results = await Promise.all(
      wanted.map(one =>
        this.#storeInOrder(
          { ...moved(one.message, this.#single.allStates), producerSequence: producerSequenceOf(one) },
          groupOf(one.message),
        ),
      ),
    );
    const stored = results.filter(result => result.ok && result.value === 'stored').length;
    const tried = results.filter(result => !result.ok || result.value !== 'cancelled').length;
    const counts = { stored, refused: tried - stored, skipped, leftOut: leftOut + wanted.length - tried };
    return results.find(result => !result.ok) ?? { ok: true, value: counts };
  }

  /** Whether the job of a message is lost, as far as the target knows. Undefined: the target has not responded. */
  async #isNeeded({ properties }: EarlierMessage): Promise<boolean | undefined> {
    const { allStates, backedUpAtMs = 0 } = this.#single;
    const isJudged = !allStates && this.#deps.gateway.settings.of(this.#queue).track !== undefined;
    const id = isJudged ? trackedIdOf(properties) : undefined;
    if (id === undefined || this.#ownIds.has(id)) return true;
    const states = await jobStates(this.#deps, [this.#queue], id, false);
    if (!states.ok || states.value.silent.length > 0) return undefined;
    if (!states.value.found.every(status => isLost(status, backedUpAtMs))) return false;
    if (this.#ownIds.size === OWN_IDS_MAX) this.#ownIds.clear();
    this.#ownIds.add(id);
    return true;
  }

  /** Returns the function that finds the group whose order a message must keep. A single active consumer gets all messages in order. */
  #orderedGroups(): (message: EarlierMessage) => number | undefined {
    const { gateway } = this.#deps;
    const { mayBeRefused, groupHeaders } = new RoutePlan([this.#queue], gateway);
    const { length, singleActive } = gateway.settings.of(this.#queue);
    if (!mayBeRefused && length === undefined) return () => undefined;
    if (singleActive) return () => 0;
    return ({ properties }) =>
      messageGroupsOf({ headers: () => decodeProperties(properties)?.headers }, groupHeaders)?.[0]?.number;
  }

  async #storeInOrder(message: EarlierMessage, group: number | undefined): Promise<Result<StoredEnd>> {
    const store = () => storeAgain(this.#deps.gateway, this.#queue, message);
    if (group === undefined) return store();
    const outcome = this.#lastOfGroup.get(group)?.then(last => (letsPass(last) ? store() : last)) ?? store();
    this.#lastOfGroup.set(group, outcome);
    if (letsPass(await outcome) && this.#lastOfGroup.get(group) === outcome) this.#lastOfGroup.delete(group);
    return outcome;
  }

  async #findRound(): Promise<Result<number>> {
    for (let round = 0; ; round++) {
      const last = await this.#lastNumber(this.#publisher(round, 0));
      if (!last.ok) return last;
      if (last.value > 0) continue;
      const refused = round === 0 ? await this.#refusalOfFirst() : undefined;
      return refused ?? succeeded(this.#single.again ? round : Math.max(0, round - 1));
    }
  }

  /** Without `x-track`, a queue cannot know which messages of the backup it still has. Commands of 1.1.0 send no time, and are not refused. */
  async #refusalOfFirst(): Promise<Result<never> | undefined> {
    const { again, allStates, backedUpAtMs } = this.#single;
    const { track } = this.#deps.gateway.settings.of(this.#queue);
    if (!backedUpAtMs) return undefined;
    const summary = await queryLeader(this.#deps, 'queue-mark', this.#queue, {}, TRIES_MAX);
    if (!summary.ok) return summary;
    if (!again && (summary.value.restoredAtMs ?? 0) > backedUpAtMs) return invalid(restoredSinceText(this.#queue.name));
    if (allStates || track !== undefined) return undefined;
    const messages = summary.value.ready + summary.value.delayed + summary.value.unacked;
    return messages === 0 ? undefined : invalid(untrackedText(this.#queue.name, messages));
  }

  /** Undefined: the target has not responded. */
  async #isKnown(publish: { readonly publisher: number; readonly number: number }): Promise<boolean | undefined> {
    const last = await this.#lastNumber(publish.publisher);
    if (!last.ok) return undefined;
    return publish.number <= last.value && isKnownPublish(this.#deps.gateway, this.#queue, producerSequenceOf(publish));
  }

  #lastNumber(publisher: number): Promise<Result<number>> {
    return this.#lastNumbers.getOrInsertComputed(publisher, async (): Promise<Result<number>> => {
      const response = await queryLeader(this.#deps, 'last-publish', this.#queue, { publisher }, TRIES_MAX);
      return response.ok ? { ok: true, value: response.value.last?.number ?? 0 } : response;
    });
  }

  #publisher(round: number, section: number): number {
    const [high, low] = digestOf(`${this.#single.digest.join()} ${this.#queue.id} ${round} ${section}`);
    // A publisher has 48 bits.
    return high * 2 ** 16 + (low % 2 ** 16);
  }
}

/** An end before the backup is not that of its message: the job may have failed here, and the backup is of its dead-letter queue. */
function isLost({ state, atMs, exchange }: QueueStatus, backedUpAtMs: number): boolean {
  if (state === 'on_hold' || RISKY_STATES.some(risky => risky === state)) return false;
  const isDropped = (state === 'expired' || state === 'maxlen') && exchange === undefined;
  return state === 'unknown' || state === 'purged' || isDropped || atMs < backedUpAtMs;
}

const letsPass = (outcome: Result<StoredEnd>): boolean => outcome.ok && outcome.value !== 'full';

/** As in a move, the limits of the target apply, and the time to live starts again. `isRestart` lifts the cancellation of the job. */
function moved(message: EarlierMessage, isRestart?: boolean): EarlierMessage {
  const { expiration } = decodeProperties(message.properties) ?? {};
  return {
    ...message,
    ttlMs: expiration === undefined ? undefined : Number(expiration),
    again: { deliveryCount: 0, isRestart },
  };
}
