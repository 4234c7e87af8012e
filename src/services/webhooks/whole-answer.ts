/**
 * Receives the response to a call, for webhooks and `warren work`. A handler works while it writes, and many handlers end when their client
 * hangs up. So each response is read to its end, and its status counts only then.
 */
import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';

export const BROKEN_OFF = 'the connection was closed during the answer';

export interface AnswerBody {
  /** The first `bytesMax` bytes. */
  readonly start: Buffer;
  /** The size of the whole body. */
  readonly bytes: number;
}

/** Resolves when the response has ended, or with undefined if it breaks off. */
export function readToEnd(response: IncomingMessage, bytesMax: number): Promise<AnswerBody | undefined> {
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

type Written = (error?: NodeJS.ErrnoException | null) => void;

/**
 * A server that responds without reading the request resets the connection. The next write then fails, and Node.js would close the socket
 * with the response unread. This function makes the socket drop such writes, so that reading decides how the call ends.
 */
export function readDespiteReset(socket: Socket, onReset: () => void = () => {}): Socket {
  const lenient =
    (written: Written): Written =>
    error => {
      if (error?.code !== 'EPIPE' && error?.code !== 'ECONNRESET') return written(error);
      onReset();
      written();
    };
  const [write, writev] = [socket._write.bind(socket), socket._writev!.bind(socket)];
  socket._write = (chunk, encoding, written) => write(chunk, encoding, lenient(written));
  socket._writev = (chunks, written) => writev(chunks, lenient(written));
  return socket;
}
