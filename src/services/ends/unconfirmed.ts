import { bytesEqual } from '../../lib/bytes.ts';
import { isAlike } from '../pump/alike.ts';
import type { Decided, PumpedMessage } from '../pump/ends.ts';
import { NO_QUEUE } from './local-end.ts';

interface Published {
  readonly message: PumpedMessage;
  readonly decided: Decided;
  isReturned: boolean;
}

const REFUSED = 'the other end refuses it: a queue is full, or has no majority';

/** Messages that were published to another broker, and are not confirmed yet. */
export class Unconfirmed {
  readonly #published = new Map<number, Published>();
  #last = 0;

  add(message: PumpedMessage, decided: Decided): void {
    this.#published.set(++this.#last, { message, decided, isReturned: false });
  }

  /**
   * Handles a message that is returned before its confirm, and without its number. If its bytes do not identify it, all possible messages
   * count as returned and are sent again.
   */
  returned(message: PumpedMessage): void {
    const open = [...this.#published.values()].filter(({ isReturned }) => !isReturned);
    const alike = open.filter(one => isAlike(one.message, message));
    const same = alike.find(one => bytesEqual(one.message.properties, message.properties));
    const meant = same === undefined ? alike : [same];
    for (const one of meant.length === 0 ? open : meant) one.isReturned = true;
  }

  decided(tag: number, multiple: boolean, isSafe: boolean): void {
    if (!multiple) {
      this.#decide(tag, isSafe);
      return;
    }
    for (const number of this.#published.keys()) {
      if (number > tag) break;
      this.#decide(number, isSafe);
    }
  }

  #decide(number: number, isSafe: boolean): void {
    const published = this.#published.get(number);
    if (published === undefined) return;
    this.#published.delete(number);
    // A refusal comes first, because the return may have been that of another message, and unroutable ones may be dropped.
    if (isSafe) published.decided(published.isReturned ? NO_QUEUE : undefined);
    else published.decided(REFUSED);
  }
}
