/** Writes the answers of the HTTP server. */

import { type ServerResponse, STATUS_CODES } from 'node:http';
import { type Duplex, finished, Readable } from 'node:stream';
import type { HttpResponse } from './requests/endpoint.ts';

const WITHOUT_BODY: ReadonlySet<number> = new Set([204, 304]);

/** Sends an answer whose body is in memory. Node.js leaves out the body of an answer to `HEAD`. */
export function sendBytes(
  response: ServerResponse,
  status: number,
  headers: HttpResponse['headers'] = {},
  pieces: readonly Uint8Array[] = [],
): void {
  const bytes = pieces.reduce((sum, { length }) => sum + length, 0);
  response.writeHead(status, WITHOUT_BODY.has(status) ? headers : { ...headers, 'content-length': bytes });
  for (const piece of pieces) response.write(piece);
  response.end();
}

/** Sends the answer of an endpoint. Rejects if a stream fails before its first byte, because a refusal can still be sent then. */
export async function sendAnswer(
  response: ServerResponse,
  { status, body, headers }: HttpResponse<unknown>,
): Promise<void> {
  const all = { 'cache-control': 'no-cache', vary: 'accept, accept-encoding, origin', ...headers };
  if (body === undefined) return sendBytes(response, status, all);
  if (typeof body === 'object' && !('length' in body)) return sendStream(response, status, all, body);
  const pieces = typeof body === 'string' ? [Buffer.from(body)] : body;
  sendBytes(response, status, { 'content-type': 'application/json', ...all }, pieces);
}

function sendStream(
  response: ServerResponse,
  status: number,
  headers: Readonly<Record<string, string>>,
  body: AsyncIterable<Uint8Array>,
): Promise<void> {
  response.statusCode = status;
  for (const [name, value] of Object.entries(headers)) response.setHeader(name, value);
  const source = Readable.from(body, { objectMode: false });
  finished(response, () => source.destroy());
  if (response.req.method === 'HEAD') {
    // A generator releases what it holds only if it has begun.
    source.resume();
    response.end();
  } else source.pipe(response);
  return new Promise((resolve, reject) => {
    finished(source, error => {
      if (!error || response.writableEnded) return resolve();
      if (!response.headersSent && !response.destroyed) return reject(error);
      // Only a broken connection tells the client that the body is incomplete.
      response.destroy();
      resolve();
    });
  });
}

/** The status and the text by the error code of Node.js. Other errors have status 400. */
const UNREADABLE: Readonly<Record<string, readonly [number, string]>> = {
  ERR_HTTP_REQUEST_TIMEOUT: [408, 'Client Timeout'],
  HPE_HEADER_OVERFLOW: [431, 'Exceeded maximum allowed HTTP header size'],
};

/** Answers input that is not HTTP, is too slow, or has too many headers, and closes the connection. */
export function refuseUnreadable({ code = '' }: NodeJS.ErrnoException, socket: Duplex): void {
  const [statusCode, message] = UNREADABLE[code] ?? [400, 'Client Error'];
  const error = STATUS_CODES[statusCode];
  const body = JSON.stringify({ error, message, statusCode });
  const head = `HTTP/1.1 ${statusCode} ${error}\r\nContent-Length: ${body.length}\r\nContent-Type: application/json`;
  if (socket.writable) socket.write(`${head}\r\n\r\n${body}`);
  socket.destroy();
}
