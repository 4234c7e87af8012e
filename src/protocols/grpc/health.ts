import { create, type MessageInitShape } from '@bufbuild/protobuf';
import { type handleServerStreamingCall, type handleUnaryCall, type Server, status } from '@grpc/grpc-js';
import {
  Health,
  type HealthCheckRequest,
  type HealthCheckResponse,
  HealthCheckResponseSchema,
  type HealthListRequest,
  type HealthListResponse,
  HealthListResponseSchema,
  HealthCheckResponse_ServingStatus as Serving,
} from '../../gen/grpc/health/v1/health_pb.ts';
import { grpcMethod } from '../../grpc-wire/service-methods.ts';
import { callError, toServiceError } from './status.ts';

/** gRPC's standard health service. All services of a node are available or none, so they have one status. */
export class HealthService {
  readonly #services: readonly string[];
  readonly #watchers = new Set<() => void>();
  #isServing = true;

  /** Callers may ask about these services. The empty name stands for the node. */
  constructor(services: readonly string[]) {
    this.#services = services;
  }

  setServing(isServing: boolean): void {
    if (this.#isServing === isServing) return;
    this.#isServing = isServing;
    for (const changed of this.#watchers) changed();
  }

  addTo(server: Server): void {
    const check: handleUnaryCall<HealthCheckRequest, HealthCheckResponse> = ({ request: { service } }, callback) => {
      if (this.#services.includes(service)) callback(null, this.#answer());
      else callback(toServiceError(callError(status.NOT_FOUND, 'NO_SERVICE', `there is no service ${service}`)));
    };
    const watch: handleServerStreamingCall<HealthCheckRequest, HealthCheckResponse> = call => {
      const isKnown = this.#services.includes(call.request.service);
      const tell = (): void => void call.write(isKnown ? this.#answer() : UNKNOWN);
      tell();
      this.#watchers.add(tell);
      call.on('cancelled', () => this.#watchers.delete(tell));
    };
    const list: handleUnaryCall<HealthListRequest, HealthListResponse> = (_call, callback) => {
      const statuses = Object.fromEntries(this.#services.map(service => [service, this.#answer()]));
      callback(null, create(HealthListResponseSchema, { statuses }));
    };
    const { method } = Health;
    const [checks, watches, lists] = [grpcMethod(method.check), grpcMethod(method.watch), grpcMethod(method.list)];
    server.register(checks.path, check, checks.responseSerialize, checks.requestDeserialize, 'unary');
    server.register(watches.path, watch, watches.responseSerialize, watches.requestDeserialize, 'serverStream');
    server.register(lists.path, list, lists.responseSerialize, lists.requestDeserialize, 'unary');
  }

  #answer(): HealthCheckResponse {
    return answer({ status: this.#isServing ? Serving.SERVING : Serving.NOT_SERVING });
  }
}

const answer = (init: MessageInitShape<typeof HealthCheckResponseSchema>): HealthCheckResponse =>
  create(HealthCheckResponseSchema, init);

const UNKNOWN = answer({ status: Serving.SERVICE_UNKNOWN });
