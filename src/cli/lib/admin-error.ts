import type { status } from '@grpc/grpc-js';

/** The refusal of a node, or another error, as one sentence. */
export class AdminError extends Error {
  /** The status code of gRPC. Undefined if no node was asked. */
  readonly code: status | undefined;
  /** The user whose request the HTTP API has refused. */
  readonly user: string | undefined;

  constructor(sentence: string, code?: status, user?: string) {
    super(sentence);
    this.code = code;
    this.user = user;
  }
}
