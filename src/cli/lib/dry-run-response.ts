import { status } from '@grpc/grpc-js';
import { AdminError } from './admin-error.ts';
import type { Given } from './arguments.ts';

/** Undefined if the node runs 1.1.0, which lacks this dry run. The command then acts as in that release, unless it has `--dry-run`. */
export const dryRunResponse = <Response>(
  request: Promise<Response>,
  flags: Given['flags'],
): Promise<Response | undefined> =>
  request.catch(error => {
    if (error instanceof AdminError && error.code === status.UNIMPLEMENTED && !flags.has('dry-run')) return undefined;
    throw error;
  });
