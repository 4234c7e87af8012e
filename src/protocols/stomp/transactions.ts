import { failed, type Result, succeeded } from '../../lib/result.ts';
import { type Frame, type StompError, stompError } from './frame.ts';

export interface TransactionLimits {
  readonly transactionsMax: number;
  readonly transactionBytesMax: number;
}

interface Transaction {
  readonly frames: Frame[];
  bytes: number;
}

/** The approximate size of a frame without its body. */
const HEAD_BYTES = 200;

/** The frames of open transactions. */
export class Transactions {
  readonly #limits: TransactionLimits;
  readonly #open = new Map<string, Transaction>();
  #bytes = 0;

  constructor(limits: TransactionLimits) {
    this.#limits = limits;
  }

  begin(id: string): StompError | undefined {
    if (this.#open.has(id)) return stompError('Bad transaction', `transaction '${id}' has begun already`);
    const { transactionsMax } = this.#limits;
    if (this.#open.size >= transactionsMax) {
      return stompError('Transaction limit exceeded', `a connection has ${transactionsMax} transactions at most`);
    }
    this.#open.set(id, { frames: [], bytes: 0 });
    return undefined;
  }

  /** Stores a copy of the frame. */
  add(id: string, frame: Frame): StompError | undefined {
    const transaction = this.#open.get(id);
    if (transaction === undefined) return unknown(id);
    const bytes = HEAD_BYTES + frame.body.length;
    const { transactionBytesMax } = this.#limits;
    if (this.#bytes + bytes > transactionBytesMax) {
      return stompError(
        'Transaction too large',
        `the transactions of a connection hold ${transactionBytesMax} bytes at most`,
      );
    }
    transaction.frames.push({ ...frame, body: frame.body.slice() });
    transaction.bytes += bytes;
    this.#bytes += bytes;
    return undefined;
  }

  /** Ends a transaction, and returns its frames in their order. */
  end(id: string): Result<readonly Frame[], StompError> {
    const transaction = this.#open.get(id);
    if (transaction === undefined) return failed(unknown(id));
    this.#open.delete(id);
    this.#bytes -= transaction.bytes;
    return succeeded(transaction.frames);
  }
}

const unknown = (id: string): StompError => stompError('Bad transaction', `there is no transaction '${id}'`);
