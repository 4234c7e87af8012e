import { Metadata, type ServerDuplexStream, status } from '@grpc/grpc-js';
import { HEARTBEAT_MS, HEARTBEATS } from '../../grpc-wire/heartbeats.ts';
import type { Clock } from '../../lib/clock.ts';
import type { CallRequests } from './call-requests.ts';
import { type CallError, callError } from './status.ts';

/** A worker whose event loop is blocked sends nothing, so it gets at least the 40 s that it has for a ping. */
const SILENCE_MAX_MS = 45_000;

export interface BeatingStream {
  readonly requests: Pick<CallRequests<unknown>, 'acceptHeartbeats' | 'takeSignOfLife'>;
  /** Ends the stream, whose client is probably dead. */
  silent(error: CallError): void;
}

/** Returns whether the client has asked. A request is answered, too, so that the client expects an answer to its first stream. */
export function confirmHeartbeats(
  call: Pick<ServerDuplexStream<unknown, unknown>, 'metadata' | 'sendMetadata'>,
): boolean {
  if (call.metadata.get(HEARTBEATS).length === 0) return false;
  const metadata = new Metadata();
  metadata.set(HEARTBEATS, '1');
  call.sendMetadata(metadata);
  return true;
}

/** Sends `empty` responses to a client that asks for heartbeats, and watches its own. A pause of this node counts as one interval. */
export function exchangeHeartbeats<Response>(
  call: ServerDuplexStream<unknown, Response>,
  stream: BeatingStream,
  empty: Response,
  clock: Pick<Clock, 'every'>,
): void {
  if (!confirmHeartbeats(call)) return;
  stream.requests.acceptHeartbeats();
  let silentMs = 0;
  const stop = clock.every(HEARTBEAT_MS, () => {
    silentMs = stream.requests.takeSignOfLife() ? 0 : silentMs + HEARTBEAT_MS;
    if (silentMs >= SILENCE_MAX_MS)
      stream.silent(callError(status.UNAVAILABLE, 'NO_HEARTBEAT', `the client was silent for ${SILENCE_MAX_MS} ms`));
    // Nothing is added to the output of a client that does not read.
    else if (call.writable && call.writableLength === 0) call.write(empty);
  });
  for (const event of ['cancelled', 'error', 'finish']) call.on(event, stop);
}
