import { Metadata, status } from '@grpc/grpc-js';
import { BACKGROUND } from '../../lib/clock.ts';
import { LEASE_HEARTBEAT_MS } from '../../message/job-lease.ts';
import type { Stream } from '../link/link.ts';
import type { Lease } from './lease.ts';

const SILENCE_MAX_MS = 4 * LEASE_HEARTBEAT_MS;
/** A blocked event loop counts as one step. */
const STEP_MS = 1_000;

/**
 * Lets a stream with a lease emit an error when its heartbeats stop. The connection cannot notice that behind an HTTP/2 proxy, which
 * passes health checks to other nodes.
 */
export function watchSilence(stream: Stream<'consume'>, lease: Lease): void {
  let silentMs = 0;
  const step = (): void => {
    silentMs = lease.isAtStake ? silentMs + STEP_MS : 0;
    if (silentMs < SILENCE_MAX_MS) {
      cancel = BACKGROUND.after(STEP_MS, step);
      return;
    }
    // A node that is only slow could take an earlier cancellation for the end of the worker, and requeue its jobs.
    lease.onEnd = () => stream.cancel();
    const details = `no heartbeat for ${SILENCE_MAX_MS} ms`;
    stream.emit(
      'error',
      Object.assign(new Error(details), { code: status.UNAVAILABLE, details, metadata: new Metadata() }),
    );
  };
  let cancel = BACKGROUND.after(STEP_MS, step);
  stream.once('status', () => cancel());
  stream.on('data', () => {
    silentMs = 0;
  });
}
