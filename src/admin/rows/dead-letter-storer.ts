import type { ClusterGateway, Decision, Home } from '../../broker/gateway/gateway.ts';
import type { DeadLetterSource } from '../../broker/operators/waiting-dead-letter.ts';
import type { Result } from '../../broker/port/broker.ts';
import { INTERRUPTED } from '../../broker/port/broker-error.ts';
import { restoredQueueConfig, restoredQueueId } from '../../broker/topology/restored-dead-letters.ts';
import type { Clock } from '../../lib/clock.ts';
import type { GroupId, QueueId } from '../../lib/ids.ts';
import { failed } from '../../lib/result.ts';
import { type MessageFields, messageBlockBytes } from '../../message/message-block.ts';
import type { QueueConfig } from '../../queue/commands/queue-config.ts';

interface DeadLetterStorerDependencies {
  readonly gateway: Pick<ClusterGateway, 'home' | 'whenRouting'>;
  readonly clock: Pick<Clock, 'wallMs'>;
  readonly shards: () => readonly GroupId[];
}

/** Far below the limits of `DeadLetterBox`, because a queue drops dead letters beyond them. */
const DEAD_LETTERS_MAX = 5_000;
const BYTES_MAX = 32 * 1024 * 1024;

/** A temporary queue that dead-letters messages in the name of another one. */
interface Substitute {
  readonly name: string;
  readonly id: QueueId;
  readonly home: Home;
  readonly config: QueueConfig;
  letters: number;
  bytes: number;
}

/** Stores dead letters from a backup as waiting dead letters, in their order. */
export class DeadLetterStorer {
  readonly #deps: DeadLetterStorerDependencies;
  #substitute: Substitute | undefined;
  #lastMoment = 0;

  constructor(deps: DeadLetterStorerDependencies) {
    this.#deps = deps;
  }

  store(vhost: string, source: DeadLetterSource, messages: readonly MessageFields[]): Promise<Result<void>> {
    return this.#deps.gateway.whenRouting(() => this.#storeNow(vhost, source, messages));
  }

  async #storeNow(vhost: string, source: DeadLetterSource, messages: readonly MessageFields[]): Promise<Result<void>> {
    const name = JSON.stringify([vhost, source]);
    const outcomes: Promise<Decision | undefined>[] = [];
    for (const message of messages) {
      if (this.#substitute?.name !== name || isFull(this.#substitute)) {
        this.#substitute = this.#newSubstitute(name, vhost, source);
      }
      if (this.#substitute === undefined) return failed(INTERRUPTED);
      outcomes.push(publish(this.#substitute, message));
    }
    const isSafe = (await Promise.all(outcomes)).every(outcome => outcome === undefined);
    return isSafe ? { ok: true, value: undefined } : failed(INTERRUPTED);
  }

  #newSubstitute(
    name: string,
    vhost: string,
    { queue, exchange, atMostOnce }: DeadLetterSource,
  ): Substitute | undefined {
    const { gateway, clock, shards } = this.#deps;
    this.#lastMoment = Math.max(this.#lastMoment + 1, Math.floor(clock.wallMs()));
    const groups = shards();
    const group = groups[this.#lastMoment % groups.length];
    const home = group === undefined ? undefined : gateway.home({ kind: 'shard', group });
    const config = restoredQueueConfig({ vhost, name: queue }, { exchange, atMostOnce });
    return home && { name, id: restoredQueueId(this.#lastMoment), home, config, letters: 0, bytes: 0 };
  }
}

const isFull = ({ letters, bytes }: Substitute): boolean => letters >= DEAD_LETTERS_MAX || bytes >= BYTES_MAX;

function publish(substitute: Substitute, message: MessageFields): Promise<Decision | undefined> {
  const { id, home, config } = substitute;
  substitute.letters++;
  substitute.bytes += messageBlockBytes(message);
  return new Promise(resolve => {
    home.introduce(id, config);
    home.publish([id], message, { published: (_first, _last, outcome) => resolve(outcome) }, 1);
  });
}
