import { type Metadata, status } from '@grpc/grpc-js';
import { readAuthorization } from '../../broker/port/authorization.ts';
import type { GivenCredentials } from '../../broker/port/identity.ts';
import { DEFAULT_VHOST } from '../../broker/port/names.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { type CallError, callError } from './status.ts';

const AUTHORIZATION = 'authorization';
export const VHOST = 'warren-vhost';

export function readCredentials(metadata: Metadata): Result<GivenCredentials, CallError> {
  const text = `metadata '${AUTHORIZATION}: Basic ...' with user and password is missing`;
  const sent = readAuthorization(textOf(metadata, AUTHORIZATION));
  return sent ? succeeded(succeeded(sent)) : failed(callError(status.UNAUTHENTICATED, 'NO_CREDENTIALS', text));
}

export const hasAuthorization = (metadata: Metadata): boolean => metadata.get(AUTHORIZATION).length > 0;

export const vhostOf = (metadata: Metadata): string => textOf(metadata, VHOST) ?? DEFAULT_VHOST;

/**
 * Returns the name that a program has given its client. Libraries of gRPC add their own name after it, as in `mailer grpc-node-js/1.13.0`.
 * For a client without a name, the library's name is returned.
 */
export const clientNameOf = (metadata: Metadata): string | undefined =>
  textOf(metadata, 'user-agent')?.replace(/(?<=.) grpc-[a-z].*/s, '');

function textOf(metadata: Metadata, key: string): string | undefined {
  const value = metadata.get(key)[0];
  return typeof value === 'string' ? value : undefined;
}
