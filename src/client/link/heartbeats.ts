import { type ClientDuplexStream, Metadata, status } from '@grpc/grpc-js';
import { HEARTBEAT_MS } from '../../grpc-wire/heartbeats.ts';
import { BACKGROUND } from '../../lib/clock.ts';

const SILENCE_MAX_MS = 4 * HEARTBEAT_MS;
/** A blocked event loop counts as one step. */
const STEP_MS = 1_000;
/** With this number of bytes in a step, a large response is arriving, behind which the heartbeats wait. */
const ARRIVING_BYTES = 4_096;

export interface HeartbeatOptions<Request> {
  readonly empty: Request;
  /** A number that grows with the bytes of responses that have not arrived whole. */
  readonly partialBytes: () => number;
  /** Whether the stream has running jobs with a lease. */
  readonly hasJobs: (() => boolean) | undefined;
}

/**
 * Sends heartbeats, and lets the stream emit an error when those of its node stop. The connection cannot notice that behind an HTTP/2 proxy,
 * which passes health checks to other nodes. A silent stream is cancelled, unless it has jobs: a node that is only slow would take that for
 * the end of the worker.
 */
export function exchangeHeartbeats<Request, Response>(
  stream: ClientDuplexStream<Request, Response>,
  { empty, partialBytes, hasJobs }: HeartbeatOptions<Request>,
): void {
  let [sentMs, silentMs, bytes] = [performance.now(), 0, partialBytes()];
  const step = (): void => {
    const earlierBytes = bytes;
    const isAtStake = hasJobs?.() === true;
    bytes = partialBytes();
    if (isAtStake || bytes - earlierBytes < ARRIVING_BYTES) silentMs += STEP_MS;
    if (silentMs >= SILENCE_MAX_MS) {
      stream.emit('error', silence());
      if (!isAtStake) stream.cancel();
      return;
    }
    // The node counts real time, so a heartbeat is due after each long block of the event loop.
    if (performance.now() - sentMs > HEARTBEAT_MS - STEP_MS / 2) {
      sentMs = performance.now();
      if (stream.writable && stream.writableLength === 0) stream.write(empty);
    }
    cancel = BACKGROUND.after(STEP_MS, step);
  };
  let cancel = BACKGROUND.after(STEP_MS, step);
  stream.once('status', () => cancel());
  stream.on('data', () => {
    silentMs = 0;
  });
}

function silence(): Error {
  const details = `no heartbeat for ${SILENCE_MAX_MS} ms`;
  return Object.assign(new Error(details), { code: status.UNAVAILABLE, details, metadata: new Metadata() });
}
