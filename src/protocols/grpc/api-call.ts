import { create } from '@bufbuild/protobuf';
import { status } from '@grpc/grpc-js';
import type { Waits } from '../../admin/messages/waits.ts';
import type { Identity } from '../../broker/port/identity.ts';
import { type CallApiRequest, type CallApiResponse, CallApiResponseSchema } from '../../gen/warren/v1/admin_pb.ts';
import { callError, RefusedCall } from './status.ts';

/** By default, clients refuse answers of more than 4 MiB. */
const PART_BYTES_MAX = 1024 * 1024;

/** The HTTP API for a user who has logged in through gRPC. */
export interface OperatorApi {
  /** The places for requests that wait, which all protocols of a node share. */
  readonly waits: Waits;
  ask(
    identity: Identity,
    peerAddress: string,
    request: Pick<CallApiRequest, 'method' | 'path' | 'body'>,
    hasGone: () => boolean,
  ): Promise<{
    readonly status: number;
    readonly body?: string | readonly Uint8Array[] | AsyncIterable<Uint8Array>;
  }>;
}

const CODES: Readonly<Record<number, status>> = {
  400: status.INVALID_ARGUMENT,
  401: status.PERMISSION_DENIED,
  403: status.PERMISSION_DENIED,
  404: status.NOT_FOUND,
  409: status.FAILED_PRECONDITION,
  412: status.FAILED_PRECONDITION,
  429: status.RESOURCE_EXHAUSTED,
  503: status.UNAVAILABLE,
};

/** Throws a `RefusedCall` if the API refuses the request. */
export async function* callApi(
  api: OperatorApi,
  identity: Identity,
  peerAddress: string,
  request: CallApiRequest,
  hasGone: () => boolean,
): AsyncGenerator<CallApiResponse> {
  const { status: code, body = '' } = await api.ask(identity, peerAddress, request, hasGone);
  if (code >= 400) {
    const { reason, code: cause = '' } = JSON.parse(String(body)) as {
      readonly reason: string;
      readonly code?: string;
    };
    const facts = { status: String(code), user: identity.name, code: cause };
    throw new RefusedCall(callError(CODES[code] ?? status.INTERNAL, 'REFUSED', reason, facts));
  }
  for await (const piece of typeof body === 'string' ? [Buffer.from(body)] : body) {
    for (let at = 0; at < piece.length; at += PART_BYTES_MAX) {
      yield create(CallApiResponseSchema, { body: piece.subarray(at, at + PART_BYTES_MAX) });
    }
  }
}
