/** A leader responds with the beginning of a result. The rest of a larger one is read in pieces, by the node that needs it. */
import type { MessageResult, ResultRest } from '../../broker/operators/message-status.ts';
import type { Result } from '../../broker/port/broker.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import { failed, succeeded } from '../../lib/result.ts';
import { type AskingDependencies, queryLeader } from './query-leader.ts';

/** A result whose body is bytes. With `rest`, these are only its beginning. */
export type ReadResult = Omit<MessageResult, 'body'> & { readonly body: Buffer };

export const decodedResult = <Given extends MessageResult>(given: Given): Omit<Given, 'body'> & ReadResult => ({
  ...given,
  body: Buffer.from(given.body, 'base64'),
});

/** Reads the rest of a result. It ends early if the result is replaced or deleted meanwhile. */
export async function* piecesOfResult(
  deps: AskingDependencies,
  queue: QueueRecord,
  { bytes, ...location }: ResultRest,
  triesMax?: number,
): AsyncGenerator<Result<Buffer>> {
  for (let left = bytes; left > 0;) {
    const response = await queryLeader(deps, 'result-piece', queue, { ...location, bytes: left }, triesMax);
    if (!response.ok) return yield response;
    if (response.value.found === undefined) return;
    const piece = Buffer.from(response.value.found, 'base64');
    left -= piece.length;
    yield succeeded(piece);
  }
}

/** While a node puts together results of this size in all, further reads of large results wait. */
const READING_BYTES_MAX = 32 * 1024 * 1024;

/** Completes large results for clients. */
export class WholeResults {
  readonly #deps: AskingDependencies;
  readonly #waiting: (() => void)[] = [];
  #readingBytes = 0;

  constructor(deps: AskingDependencies) {
    this.#deps = deps;
  }

  async of<Given extends ReadResult>(queue: QueueRecord, result: Given): Promise<Result<Given>> {
    const { body: start, rest } = result;
    if (rest === undefined) return succeeded(result);
    while (this.#readingBytes >= READING_BYTES_MAX) await new Promise<void>(resolve => this.#waiting.push(resolve));
    this.#readingBytes += rest.bytes;
    try {
      const body = Buffer.allocUnsafe(start.length + rest.bytes);
      let filled = start.copy(body);
      for await (const piece of piecesOfResult(this.#deps, queue, rest)) {
        if (!piece.ok) return piece;
        filled += piece.value.copy(body, filled);
      }
      return filled === body.length ? succeeded({ ...result, body, isCut: false, rest: undefined }) : changedResult();
    } finally {
      this.#readingBytes -= rest.bytes;
      for (const goOn of this.#waiting.splice(0)) goOn();
    }
  }
}

export const changedResult = (): Result<never> =>
  failed({ code: 'unavailable', text: 'the result was replaced or deleted while it was read; ask again' });
