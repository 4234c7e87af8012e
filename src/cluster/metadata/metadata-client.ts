import type { OnChange } from '../../broker/access/state-change.ts';
import type { Incarnation, NodeId } from '../../lib/ids.ts';
import { encodeRequest } from './metadata-command-codec.ts';
import { type MetadataCommand, REQUEST_WINDOW, type RequestId } from './metadata-commands.ts';
import type { MetadataAnswer, MetadataReply } from './metadata-replies.ts';

export interface MetadataClientOptions {
  readonly node: NodeId;
  readonly incarnation: Incarnation;
  /** The time after which an unanswered request is repeated. */
  readonly repeatMs: number;
  /** The time after which a caller stops waiting; the request may still be executed. */
  readonly timeoutMs: number;
}

export interface MetadataClientDependencies {
  /** Sends an encoded request to the leader of group 0; returns false if there is none. */
  readonly send: (request: Uint8Array) => boolean;
  readonly monotonicMs: () => number;
}

export interface RequestOptions {
  /** Repeats the request until it is answered, without a time limit (R25). */
  readonly untilAnswered?: boolean;
  /** Called with the changes that the request made, even after the caller has stopped waiting. */
  readonly changed?: OnChange | undefined;
}

/** The maximum number of unanswered requests whose changes are reported. */
const REPORTED_MAX = 4 * REQUEST_WINDOW;

interface Pending extends Pick<RequestOptions, 'changed'> {
  readonly command: MetadataCommand;
  readonly resolve: (reply: MetadataReply) => void;
  readonly givenUpMs: number;
  sentMs: number;
}

const TIMED_OUT: MetadataReply = {
  kind: 'refused',
  error: { code: 'unavailable', text: 'no majority of the cluster answered in time; the change may still happen' },
};

/** This node's requests to group 0. They are repeated to its current leader until they are answered, and executed once (R25). */
export class MetadataClient {
  readonly #options: MetadataClientOptions;
  readonly #deps: MetadataClientDependencies;
  readonly #pending = new Map<number, Pending>();
  /** Callbacks by the number of the request, until this node has applied it. */
  readonly #reported = new Map<number, OnChange>();
  #queue: Pending[] = [];
  #lastNumber = 0;

  constructor(options: MetadataClientOptions, deps: MetadataClientDependencies) {
    this.#options = options;
    this.#deps = deps;
  }

  /** The number of requests up to now. */
  get lastNumber(): number {
    return this.#lastNumber + this.#queue.length;
  }

  hasAnswered(through: number): boolean {
    return this.#seenThrough >= through;
  }

  request(command: MetadataCommand, { untilAnswered = false, changed }: RequestOptions = {}): Promise<MetadataReply> {
    return new Promise(resolve => {
      const askedMs = this.#deps.monotonicMs();
      const givenUpMs = untilAnswered ? Number.POSITIVE_INFINITY : askedMs + this.#options.timeoutMs;
      const pending = { command, changed, resolve, givenUpMs, sentMs: Number.NEGATIVE_INFINITY };
      this.#queue.push(pending);
      this.#sendQueued();
    });
  }

  replied(number: number, reply: MetadataReply): void {
    const pending = this.#pending.get(number);
    if (pending === undefined) return;
    this.#pending.delete(number);
    pending.resolve(reply);
    this.#sendQueued();
  }

  /** Called when this node has applied requests, also those of other nodes. */
  applied(answers: readonly MetadataAnswer[]): void {
    if (this.#reported.size === 0) return;
    const { node, incarnation } = this.#options;
    for (const { id, changes } of answers) {
      if (id?.node !== node || id.incarnation !== incarnation) continue;
      const changed = this.#reported.get(id.number);
      this.#reported.delete(id.number);
      if (changes.length > 0) changed?.(changes);
    }
  }

  /** Called when there is another leader, or a new link to it: sends all unanswered requests again. */
  leaderChanged(): void {
    this.turnedAway();
    this.tick();
  }

  /** Called when the node that was asked does not lead group 0, or not yet: the next tick repeats all requests. */
  turnedAway(): void {
    for (const pending of this.#pending.values()) pending.sentMs = Number.NEGATIVE_INFINITY;
  }

  tick(): void {
    const nowMs = this.#deps.monotonicMs();
    for (const [number, pending] of this.#pending) {
      if (nowMs > pending.givenUpMs) this.replied(number, TIMED_OUT);
      else if (nowMs - pending.sentMs > this.#options.repeatMs) this.#send(number, pending);
    }
  }

  /** Called when the incarnation has ended, so no request will be answered. */
  abandon(): void {
    const waiting = [...this.#pending.values(), ...this.#queue];
    this.#pending.clear();
    this.#reported.clear();
    this.#queue = [];
    for (const { resolve } of waiting) resolve({ kind: 'fenced' });
  }

  #sendQueued(): void {
    while (this.#queue.length > 0 && this.#lastNumber - this.#seenThrough < REQUEST_WINDOW) {
      const pending = this.#queue.shift()!;
      this.#pending.set(++this.#lastNumber, pending);
      if (pending.changed !== undefined) this.#watchChanges(pending.changed);
      this.#send(this.#lastNumber, pending);
    }
  }

  #watchChanges(changed: OnChange): void {
    this.#reported.set(this.#lastNumber, changed);
    const [oldest] = this.#reported.keys();
    if (this.#reported.size > REPORTED_MAX) this.#reported.delete(oldest!);
  }

  #send(number: number, pending: Pending): void {
    const { node, incarnation } = this.#options;
    const id: RequestId = { node, incarnation, number, seenThrough: this.#seenThrough };
    if (this.#deps.send(encodeRequest({ id, command: pending.command }))) pending.sentMs = this.#deps.monotonicMs();
  }

  /** The keys are in ascending order, so the first one is the oldest unanswered number. */
  get #seenThrough(): number {
    const [oldest] = this.#pending.keys();
    return oldest === undefined ? this.#lastNumber : oldest - 1;
  }
}
