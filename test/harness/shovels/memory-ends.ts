import { expect } from 'vitest';
import { utf8Decode, utf8Encode } from '../../../src/lib/bytes.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import type {
  Decided,
  PumpedMessage,
  PumpSource,
  PumpTarget,
  SourceListener,
  TargetListener,
} from '../../../src/services/pump/ends.ts';

/** Messages such as `a1` have the key `a`, all others `k`. */
const routingKeyOf = (body: string): string => /^([a-z])\d$/.exec(body)?.[1] ?? 'k';

/** A queue that gives out what is not settled again, in order. */
export class MemorySource {
  readonly queue: { readonly id: string | undefined; readonly body: string; returns: number }[] = [];
  readonly #out = new Map<number, (typeof this.queue)[number]>();
  #listener: SourceListener | undefined;
  /** Settlements get lost on their way. */
  isDeaf = false;
  /** Refused messages go to the end of the queue. */
  takesBack = false;
  /** Whether messages have the header `x-delivery-count`, as those of quorum queues do. */
  countsDeliveries = true;
  isPaused = false;
  isOpen = false;
  openings = 0;
  #lastTag = 0;
  /** The maximum number of messages that are out. */
  #window = Number.POSITIVE_INFINITY;

  add(...bodies: readonly string[]): void {
    for (const body of bodies) this.queue.push({ id: body, body, returns: 0 });
    this.#deliver();
  }

  addWithoutId(body: string): void {
    this.queue.push({ id: undefined, body, returns: 0 });
    this.#deliver();
  }

  get left(): string[] {
    return [...this.#out.values(), ...this.queue].map(({ body }) => body);
  }

  open = async (listener: SourceListener, isProbe = false) => {
    this.isOpen = true;
    this.#window = isProbe ? 1 : Number.POSITIVE_INFINITY;
    this.openings++;
    const end: PumpSource = {
      messageCount: this.queue.length,
      start: () => {
        this.#listener = listener;
        this.#deliver();
      },
      settle: tag => {
        expect(this.#out.has(tag)).toBe(true);
        if (!this.isDeaf) this.#out.delete(tag);
        if (this.#window === 1) this.#deliver();
      },
      widen: () => {
        this.#window = Number.POSITIVE_INFINITY;
        this.#deliver();
      },
      refused: tag => {
        if (!this.takesBack) return false;
        this.queue.push(this.#out.get(tag)!);
        this.#out.delete(tag);
        return true;
      },
      pause: () => {
        this.isPaused = true;
      },
      resume: () => {
        this.isPaused = false;
      },
      close: () => this.#giveBack(),
    };
    return { ok: true, value: end } as const;
  };

  end(): void {
    this.#listener?.ended?.();
  }

  lose(): void {
    const listener = this.#listener;
    this.#giveBack();
    this.isDeaf = false;
    listener?.lost('the line broke');
  }

  #giveBack(): void {
    this.#listener = undefined;
    this.isOpen = false;
    this.queue.unshift(...[...this.#out.values()].map(message => ({ ...message, returns: message.returns + 1 })));
    this.#out.clear();
  }

  #deliver(): void {
    while (this.#listener !== undefined && this.queue.length > 0 && this.#out.size < this.#window) {
      const message = this.queue.shift()!;
      const tag = ++this.#lastTag;
      this.#out.set(tag, message);
      const { id, body, returns } = message;
      const isRedelivered = returns > 0;
      const headers = new Map([['x-delivery-count', { type: 'int64', value: BigInt(returns) }]] as const);
      const properties = encodeProperties({
        ...(id !== undefined && { messageId: id }),
        ...(this.countsDeliveries && { headers }),
      });
      const bytes = utf8Encode(body);
      const content = {
        exchange: 'x',
        routingKey: routingKeyOf(body),
        properties,
        body: [bytes],
        bodyBytes: bytes.length,
      };
      this.#listener.taken({ ...content, tag, isRedelivered });
    }
  }
}

/** Decides on what it gets when the test says so. */
export class MemoryTarget {
  readonly got: string[] = [];
  readonly #open: { readonly body: string; readonly decided: Decided }[] = [];
  #listener: TargetListener | undefined;
  attempts = 0;
  isAway = false;

  open = async (listener: TargetListener) => {
    this.attempts++;
    if (this.isAway) return { ok: false, error: 'nobody is there' } as const;
    this.#listener = listener;
    const end: PumpTarget = {
      publish: ({ body }: PumpedMessage, decided) => void this.#open.push({ body: utf8Decode(body[0]!), decided }),
      close: () => {},
    };
    return { ok: true, value: end } as const;
  };

  get undecided(): string[] {
    return this.#open.map(({ body }) => body);
  }

  take(count = this.#open.length): void {
    for (const { body, decided } of this.#open.splice(0, count)) {
      this.got.push(body);
      decided(undefined);
    }
  }

  refuse(why: string, isOdd = false, count = this.#open.length): void {
    for (const { decided } of this.#open.splice(0, count)) decided(why, isOdd);
  }

  hold(reason: string | undefined): void {
    this.#listener!.held(reason);
  }

  lose(why = 'the line broke'): void {
    this.#open.length = 0;
    this.#listener!.lost(why);
  }
}
