import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import { isKnownPublish } from '../../broker/operators/known-publish.ts';
import { type EarlierMessage, type StoredEnd, storeAgain } from '../../broker/operators/store-again.ts';
import type { Result } from '../../broker/port/broker.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import { messageGroupsOf } from '../../broker/session/publishing/publish-ids.ts';
import { RoutePlan } from '../../broker/session/publishing/targets.ts';
import { digestOf } from '../../lib/digest.ts';
import { failed } from '../../lib/result.ts';
import { decodeProperties } from '../../message/properties.ts';
import { producerSequenceOf } from '../../message/publish-numbers.ts';
import { PUBLISHER_RANGES_MAX } from '../../queue/commands/limits.ts';
import { type AskingDependencies, leaderAnswer } from './leader-answer.ts';
import { type Stored, TRIES_MAX } from './stored-piece.ts';

/**
 * Adds the messages of one queue of a backup to a queue that is in use. They bypass deduplication, because the queue may know their ids.
 * So a repeated command needs another way to find out which of them have arrived: each message gets a producer sequence (R23) that follows
 * from the digest of all messages, the target, the round, and its number in the backup. The shard stores the sequence together with the
 * message, and forgets a refusal.
 *
 * A command continues the last round that the target knows. `again` begins the next one.
 *
 * A full queue can have room for the very next message. So if the queue may refuse messages, those of a group are stored one after the other,
 * and a refusal also applies to the rest of the group.
 */

export interface SingleQueue {
  readonly digest: Uint8Array;
  readonly again: boolean;
}

interface SingleQueueDependencies extends AskingDependencies {
  readonly gateway: Parameters<typeof storeAgain>[0] & Pick<ClusterGateway, 'mayRoute'>;
}

/** The messages of one publisher. A shard must remember all its numbers, although partitions or refusals can leave a gap after each. */
const PUBLISHER_MESSAGES = 2 * PUBLISHER_RANGES_MAX;

export class SingleQueueRestore {
  readonly #queue: QueueRecord;
  readonly #single: SingleQueue;
  readonly #deps: SingleQueueDependencies;
  #round: Promise<Result<number>> | undefined;
  /** The highest number that the target has had of each publisher before this command. */
  readonly #lastNumbers = new Map<number, Promise<Result<number>>>();
  /** The outcome of the last message of each group, unless it has let the next one pass. */
  readonly #lastOfGroup = new Map<number, Promise<Result<StoredEnd>>>();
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
    if (known.includes(undefined))
      return failed({ code: 'unavailable', text: `queue '${this.#queue.name}' does not answer: repeat the command` });
    const groupOf = this.#orderedGroups();
    const results = await Promise.all(
      numbered
        .filter((_, i) => !known[i])
        .map(one =>
          this.#storeInOrder(
            { ...moved(one.message), producerSequence: producerSequenceOf(one) },
            groupOf(one.message),
          ),
        ),
    );
    const stored = results.filter(result => result.ok && result.value === 'stored').length;
    const tried = results.filter(result => !result.ok || result.value !== 'cancelled').length;
    const counts = { stored, refused: tried - stored, skipped: messages.length - tried };
    return results.find(result => !result.ok) ?? { ok: true, value: counts };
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
      if (last.value === 0) return { ok: true, value: this.#single.again ? round : Math.max(0, round - 1) };
    }
  }

  /** Undefined: the target has not answered. */
  async #isKnown(publish: { readonly publisher: number; readonly number: number }): Promise<boolean | undefined> {
    const last = await this.#lastNumber(publish.publisher);
    if (!last.ok) return undefined;
    return publish.number <= last.value && isKnownPublish(this.#deps.gateway, this.#queue, producerSequenceOf(publish));
  }

  #lastNumber(publisher: number): Promise<Result<number>> {
    return this.#lastNumbers.getOrInsertComputed(publisher, async (): Promise<Result<number>> => {
      const answer = await leaderAnswer(this.#deps, 'last-publish', this.#queue, { publisher }, TRIES_MAX);
      return answer.ok ? { ok: true, value: answer.value.last?.number ?? 0 } : answer;
    });
  }

  #publisher(round: number, section: number): number {
    const [high, low] = digestOf(`${this.#single.digest.join()} ${this.#queue.id} ${round} ${section}`);
    // A publisher has 48 bits.
    return high * 2 ** 16 + (low % 2 ** 16);
  }
}

const letsPass = (outcome: Result<StoredEnd>): boolean => outcome.ok && outcome.value !== 'full';

/** As in a move, the limits of the target apply, and the time to live starts again. */
function moved(message: EarlierMessage): EarlierMessage {
  const { expiration } = decodeProperties(message.properties) ?? {};
  return { ...message, ttlMs: expiration === undefined ? undefined : Number(expiration), again: { deliveryCount: 0 } };
}
