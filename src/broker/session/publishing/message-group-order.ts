import type { MessageGroup } from '../../../message/message-block.ts';
import { narrowGroup } from '../../../queue/commands/group-number.ts';
import { isRefusal, type OnPublishEnd, type Publish, type PublishResult } from '../../port/broker.ts';
import type { BrokerError } from '../../port/broker-error.ts';
import { HASHED_PROPERTIES } from '../../port/routable.ts';

export interface MessageGroupOrderDependencies {
  readonly publish: (publish: Publish, ended: OnPublishEnd) => PublishResult;
  /** Reports the result of a message that had to wait. */
  readonly ended: (publish: Publish, result: Exclude<PublishResult, 'routed'>) => void;
}

interface WaitingPublish {
  readonly publish: Publish;
  readonly ended: OnPublishEnd | undefined;
}

interface GroupBacklog {
  readonly waiting: WaitingPublish[];
  inFlight: number;
  /** The numbers of refused messages. No later message of the group is accepted before them. */
  readonly refused: Set<number>;
}

const LINES_MIN = 1_000;
/** The maximum size of messages that wait for earlier ones of their groups. Above it, messages are refused. */
const WAITING_BYTES_MAX = 64 * 1024 * 1024;
/** The maximum number of refused messages that are remembered. Above it, groups may lose their order. */
const REFUSED_MAX = 100_000;
const HELD_BACK: BrokerError = { code: 'unavailable', text: 'a queue has refused an earlier message of the group' };

/**
 * Keeps the order of groups for a publisher that publishes refused messages again. After a refusal, later messages of the group are refused,
 * too, until the publisher repeats the first one or gives it up.
 */
export class MessageGroupOrder {
  readonly #deps: MessageGroupOrderDependencies;
  readonly #lines = new Map<string, GroupBacklog>();
  /** With this number of message groups, those without work are forgotten. */
  #linesMax = LINES_MIN;
  #waitingBytes = 0;
  #refusedCount = 0;

  constructor(deps: MessageGroupOrderDependencies) {
    this.#deps = deps;
  }

  /** `isAlone`: a queue is full at times, so the message is sent when the one before it is stored. The publish must have a producer sequence. */
  publish(
    publish: Publish,
    messageGroups: readonly MessageGroup[],
    { isAlone, ended }: { readonly isAlone: boolean; readonly ended: WaitingPublish['ended'] },
  ): PublishResult {
    const { number, settledTo } = publish.producerSequence!;
    // The key stays the same over an upgrade.
    const key = messageGroups.map(({ number }) => narrowGroup(number)).join();
    const line = this.#lines.get(key) ?? { waiting: [], inFlight: 0, refused: new Set() };
    this.#forget(line, number);
    for (const earlier of line.refused) {
      if (earlier <= settledTo) this.#forget(line, earlier);
      else if (earlier < number) return this.#refuse(line, number);
    }
    if (line.waiting.length > 0 || (isAlone && line.inFlight > 0)) {
      if (this.#waitingBytes + publish.bodyBytes > WAITING_BYTES_MAX) return this.#refuse(line, number);
      this.#waitingBytes += publish.bodyBytes;
      line.waiting.push({ publish: copyOf(publish), ended });
      return 'routed';
    }
    if (this.#lines.size >= this.#linesMax) this.#forgetAbandoned(settledTo);
    this.#lines.set(key, line);
    const result = this.#send(key, line, { publish, ended });
    this.#reconcile(key, line);
    return result;
  }

  #send(key: string, line: GroupBacklog, { publish, ended }: WaitingPublish): PublishResult {
    const { number } = publish.producerSequence!;
    const result = this.#deps.publish(publish, (end, jobId) => {
      line.inFlight--;
      if (isRefusal(end)) this.#refuse(line, number);
      ended?.(end, jobId);
      this.#sendWaiting(key, line, isRefusal(end));
    });
    if (result === 'routed') line.inFlight++;
    if (typeof result === 'object' && result.code === 'unavailable') this.#refuse(line, number);
    return result;
  }

  #sendWaiting(key: string, line: GroupBacklog, isRefused: boolean): void {
    while (line.inFlight === 0 && line.waiting.length > 0) {
      const next = line.waiting.shift()!;
      this.#waitingBytes -= next.publish.bodyBytes;
      const result = isRefused
        ? this.#refuse(line, next.publish.producerSequence!.number)
        : this.#send(key, line, next);
      if (result === 'routed') continue;
      next.ended?.(result === 'unroutable' ? 'gone' : 'refused');
      this.#deps.ended(next.publish, result);
    }
    this.#reconcile(key, line);
  }

  #reconcile(key: string, { inFlight, refused }: GroupBacklog): void {
    if (inFlight === 0 && refused.size === 0) this.#lines.delete(key);
  }

  #refuse({ refused }: GroupBacklog, number: number): BrokerError {
    if (this.#refusedCount < REFUSED_MAX && !refused.has(number)) {
      refused.add(number);
      this.#refusedCount++;
    }
    return HELD_BACK;
  }

  #forget({ refused }: GroupBacklog, number: number): void {
    if (refused.delete(number)) this.#refusedCount--;
  }

  /** Forgets refused messages that the publisher has given up. */
  #forgetAbandoned(settledTo: number): void {
    for (const [key, line] of this.#lines) {
      for (const number of line.refused) if (number <= settledTo) this.#forget(line, number);
      this.#reconcile(key, line);
    }
    this.#linesMax = Math.max(LINES_MIN, 2 * this.#lines.size);
  }
}

/** A copy that does not refer to the memory of the client's input. */
function copyOf(publish: Publish): Publish {
  const headers = publish.headers();
  const hashed = new Map(HASHED_PROPERTIES.map(name => [name, publish.property(name)]));
  return {
    ...publish,
    properties: publish.properties.slice(),
    body: publish.body.map(piece => piece.slice()),
    headers: () => headers,
    property: name => hashed.get(name),
  };
}
