/**
 * Receives the response to a call, for webhooks and `warren work`. A handler works while it writes, and many handlers end when their client
 * hangs up. So each response is read to its end, and its status counts only then.
 *
 * A server that responds without reading the request resets the connection, and the next write fails. Callers use `surviveFailedWrites`,
 * so that they still get that response.
 */
import type { IncomingMessage } from 'node:http';

export const BROKEN_OFF = 'the connection was closed during the answer';

export interface ResponseBody {
  /** The first `bytesMax` bytes. */
  readonly start: Buffer;
  /** The size of the whole body. */
  readonly bytes: number;
}

/** Resolves when the response has ended, or with undefined if it breaks off. */
export function readToEnd(response: IncomingMessage, bytesMax: number): Promise<ResponseBody | undefined> {
  return new Promise(resolve => {
    const chunks: Buffer[] = [];
    let bytes = 0;
    response.on('data', (chunk: Buffer) => {
      if (bytes < bytesMax) chunks.push(chunk);
      bytes += chunk.length;
    });
    response.on('end', () => resolve({ start: Buffer.concat(chunks.splice(0), Math.min(bytes, bytesMax)), bytes }));
    response.on('error', () => resolve(undefined));
    response.on('close', () => resolve(undefined));
  });
}
