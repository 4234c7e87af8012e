import {
  type handleUnaryCall,
  type ServerDuplexStream,
  type ServerWritableStream,
  type ServiceDefinition,
  status,
  type UntypedHandleCall,
  type UntypedServiceImplementation,
} from '@grpc/grpc-js';
import type { Management } from '../../admin/management.ts';
import { NOT_SERVING } from '../../broker/port/broker-error.ts';
import { hasTag, type Identity, missingTagText } from '../../broker/port/identity.ts';
import { AdminService, type CallApiRequest } from '../../gen/warren/v1/admin_pb.ts';
import { grpcMethod } from '../../grpc-wire/service-methods.ts';
import type { Logger } from '../../lib/logger.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import type { AdminCalls, Ended, Run, StreamRun } from './admin/call.ts';
import { CALLS, CONVERSATIONS, STREAMS } from './admin/calls.ts';
import { getStatus, type StatusDependencies } from './admin/status-call.ts';
import { callApi, type OperatorApi } from './api-call.ts';
import type { IncomingCall } from './login.ts';
import { type CallError, callError, RefusedCall, statusText, toServiceError } from './status.ts';

export const adminServiceDefinition: ServiceDefinition = Object.fromEntries(
  Object.entries(AdminService.method).map(([name, method]) => [name, grpcMethod(method)]),
);

export interface AdminServiceDependencies extends StatusDependencies {
  readonly api: OperatorApi;
  readonly logger: Logger;
}

type Conversation = ServerDuplexStream<object, object>;
interface Failing {
  readonly cancelled: boolean;
  emit(event: 'error', error: object): unknown;
}
interface Outgoing {
  on(event: string, listener: () => void): unknown;
  write(message: object): boolean;
  end(): void;
}
type Callback = (error: object | null, response?: object) => void;

const respondTo = (callback: Callback) => (ended: Ended) =>
  ended.ok ? callback(null, ended.value) : callback(toServiceError(ended.error));

export function adminServiceImplementation(deps: AdminServiceDependencies): UntypedServiceImplementation {
  const implementation: UntypedServiceImplementation = {
    getStatus: (call: IncomingCall, callback: Callback) => {
      getStatus(deps, call).then(respondTo(callback), (error: Error) =>
        callback({ code: status.INTERNAL, details: statusText(error.message) }),
      );
    },
  };
  const internalError = (name: string, err: Error): object => {
    deps.logger.error({ err, call: name }, 'an administrative request failed');
    return { code: status.INTERNAL, details: statusText(err.message) };
  };
  for (const [name, { tags, run }] of Object.entries(CALLS) as [string, AdminCalls<Run>][]) {
    const serve = async (call: IncomingCall & { readonly request: never }): Promise<Ended> => {
      const entered = await enterManagement(deps, call, tags);
      if (!entered.ok) return entered;
      return (
        refusalOf(name, entered.value.management) ??
        run(entered.value.management, call.request, entered.value.identity.name)
      );
    };
    const handle: handleUnaryCall<never, object> = (call, callback) => {
      serve(call).then(respondTo(callback), (err: Error) => callback(internalError(name, err)));
    };
    implementation[name] = handle as UntypedHandleCall;
  }
  const streaming = <Call extends Failing>(name: string, serve: (call: Call) => Promise<void>): void => {
    const handle = (call: Call): void => {
      serve(call).catch((err: NodeJS.ErrnoException) => {
        // The client has left, or its request was refused, while the next one was awaited.
        if (call.cancelled && err.code === 'ERR_STREAM_PREMATURE_CLOSE') return;
        call.emit('error', err instanceof RefusedCall ? toServiceError(err.error) : internalError(name, err));
      });
    };
    implementation[name] = handle as unknown as UntypedHandleCall;
  };
  for (const [name, { tags, run }] of Object.entries(STREAMS) as [string, AdminCalls<StreamRun>][]) {
    streaming(name, async (call: ServerWritableStream<never, object>) => {
      const entered = await enterManagement(deps, call, tags);
      if (!entered.ok) throw new RefusedCall(entered.error);
      await writeAll(call, run(entered.value.management, call.request, entered.value.identity));
    });
  }
  for (const [name, begin] of Object.entries(CONVERSATIONS)) {
    streaming(name, async (call: Conversation) => {
      const entered = await enterManagement(deps, call, []);
      if (!entered.ok) throw new RefusedCall(entered.error);
      const serve = begin(entered.value.management);
      await converse(call, async request => refusalOf(name, entered.value.management) ?? serve(request));
    });
  }
  streaming('callApi', async (call: ServerWritableStream<CallApiRequest, object>) => {
    const identity = await deps.login.authenticate(call);
    if (!identity.ok) throw new RefusedCall(identity.error);
    await writeAll(
      call,
      callApi(deps.api, identity.value, call.getPeer(), call.request, () => call.cancelled),
    );
  });
  return implementation;
}

/** The names of the methods that only read. */
const READING = /^(check|list)[A-Z]/;

function refusalOf(name: string, { refusal }: Management): Ended | undefined {
  if (refusal === undefined || READING.test(name)) return undefined;
  return failed(callError(status.UNAVAILABLE, 'UNAVAILABLE', refusal));
}

async function enterManagement(
  deps: AdminServiceDependencies,
  call: IncomingCall,
  tags: readonly string[],
): Promise<Result<{ readonly management: Management; readonly identity: Identity }, CallError>> {
  const known = await deps.login.authenticate(call);
  if (!known.ok) return known;
  const identity = known.value;
  if (!hasTag(identity, ...tags)) {
    const text = missingTagText(identity, ...tags);
    const { operator } = deps.management()?.by(identity.name, call.getPeer(), 'gRPC') ?? {};
    operator?.did({ event: 'access.refused', reason: text });
    return failed(callError(status.PERMISSION_DENIED, 'ACCESS_REFUSED', text));
  }
  const management = deps.management()?.by(identity.name, call.getPeer(), 'gRPC');
  if (management !== undefined) return succeeded({ management, identity });
  return failed(callError(status.UNAVAILABLE, 'UNAVAILABLE', NOT_SERVING.text));
}

/** Serves one request after another. The permission is checked only once, because an import may change users. */
async function converse(call: Conversation, serve: (request: never) => Promise<Ended>): Promise<void> {
  // By default the iterator destroys its stream at the end, and the call could not be answered.
  for await (const request of call.iterator({ destroyOnReturn: false })) {
    const ended = await serve(request as never);
    if (!ended.ok) {
      call.emit('error', toServiceError(ended.error));
      return;
    }
    call.write(ended.value);
  }
  call.end();
}

/** Writes at the speed of the client, and stops when the call ends. */
async function writeAll(call: Outgoing, messages: AsyncIterable<object>): Promise<void> {
  let hasLeft = false;
  let goOn = (): void => {};
  call.on('drain', () => goOn());
  for (const event of ['cancelled', 'close', 'error']) {
    call.on(event, () => {
      hasLeft = true;
      goOn();
    });
  }
  for await (const message of messages) {
    if (hasLeft) return;
    if (call.write(message) || hasLeft) continue;
    await new Promise<void>(resolve => {
      goOn = resolve;
    });
  }
  call.end();
}
