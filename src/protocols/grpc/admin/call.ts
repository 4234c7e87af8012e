import { create, type DescMethod, type MessageInitShape, type MessageShape } from '@bufbuild/protobuf';
import type { Management } from '../../../admin/management.ts';
import type { BrokerError } from '../../../broker/port/broker-error.ts';
import type { Identity } from '../../../broker/port/identity.ts';
import { AdminService } from '../../../gen/warren/v1/admin_pb.ts';
import type { Result } from '../../../lib/result.ts';
import { type CallError, fromBrokerError, isCallError } from '../status.ts';

type Methods = typeof AdminService.method;
type MethodName = keyof Methods;
type Input<Name extends MethodName> = MessageShape<Methods[Name]['input']>;
type Output<Name extends MethodName> = MessageInitShape<Methods[Name]['output']>;
type NameOf<Kind extends string> = {
  [Name in MethodName]: Methods[Name]['methodKind'] extends Kind ? Name : never;
}[MethodName];
type StreamName = Exclude<NameOf<'server_streaming'>, 'callApi'>;
type CallName = Exclude<NameOf<'unary'>, 'getStatus'>;
export type Calls = { readonly [Name in CallName]: AdminCalls<Run> };
export type Streams = { readonly [Name in StreamName]: AdminCalls<StreamRun> };

export type Ended = Result<object, CallError>;
export type Run = (management: Management, request: never, user: string) => Promise<Ended>;
export type StreamRun = (management: Management, request: never, identity: Identity) => AsyncIterable<object>;

export interface AdminCalls<Runs> {
  /** Tags that allow the call, in addition to `administrator`. */
  readonly tags: readonly string[];
  readonly run: Runs;
}

export const MONITORING = ['monitoring'];

export function call<Name extends CallName>(
  name: Name,
  run: (
    management: Management,
    request: Input<Name>,
    user: string,
  ) => Promise<Result<Output<Name>, BrokerError | CallError>>,
  tags: readonly string[] = [],
): AdminCalls<Run> {
  const method: DescMethod = AdminService.method[name];
  return {
    tags,
    run: async (management, request, user) => {
      const answer = await run(management, request, user);
      if (answer.ok) return { ok: true, value: create(method.output, answer.value) };
      return { ok: false, error: isCallError(answer.error) ? answer.error : fromBrokerError(answer.error) };
    },
  };
}

export function stream<Name extends StreamName>(
  name: Name,
  tags: readonly string[],
  run: (management: Management, request: Input<Name>, identity: Identity) => AsyncIterable<Output<Name>>,
): AdminCalls<StreamRun> {
  const method: DescMethod = AdminService.method[name];
  return {
    tags,
    run: (management, request, identity) =>
      mapped(run(management, request, identity), init => create(method.output, init)),
  };
}

export async function* mapped<From, To>(from: AsyncIterable<From>, map: (item: From) => To): AsyncGenerator<To> {
  for await (const item of from) yield map(item);
}
