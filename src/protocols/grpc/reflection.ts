import {
  create,
  createRegistry,
  type DescFile,
  type MessageInitShape,
  type Registry,
  toBinary,
} from '@bufbuild/protobuf';
import { FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt';
import { type handleBidiStreamingCall, type Server, status } from '@grpc/grpc-js';
import { ErrorInfoSchema } from '../../gen/google/rpc/error_details_pb.ts';
import { StatusSchema } from '../../gen/google/rpc/status_pb.ts';
import { Health } from '../../gen/grpc/health/v1/health_pb.ts';
import {
  ServerReflection,
  type ServerReflectionRequest,
  type ServerReflectionResponse,
  ServerReflectionResponseSchema,
} from '../../gen/grpc/reflection/v1/reflection_pb.ts';
import { AdminService } from '../../gen/warren/v1/admin_pb.ts';
import { BrokerService } from '../../gen/warren/v1/broker_pb.ts';
import { grpcMethod } from '../../grpc-wire/service-methods.ts';

type ReflectionResponse = NonNullable<MessageInitShape<typeof ServerReflectionResponseSchema>['messageResponse']>;

const SERVICES = [BrokerService, AdminService, Health];
/** The protobuf types of error details. No service imports them, but reflection must list them so that tools can print those details. */
const ERROR_TYPES = [StatusSchema, ErrorInfoSchema];
/** Both versions of the service have the same messages. */
const VERSIONS = ['v1', 'v1alpha'];

/** gRPC's standard reflection service, with which tools such as `grpcurl` learn the methods of a node. */
export function addReflection(server: Server): void {
  const { path, responseSerialize, requestDeserialize } = grpcMethod(ServerReflection.method.serverReflectionInfo);
  let descriptors: Descriptors | undefined;
  const info: handleBidiStreamingCall<ServerReflectionRequest, ServerReflectionResponse> = call => {
    call.on('data', (originalRequest: ServerReflectionRequest) => {
      descriptors ??= new Descriptors();
      const messageResponse = descriptors.answerTo(originalRequest.messageRequest);
      call.write(create(ServerReflectionResponseSchema, { originalRequest, messageResponse }));
    });
    call.on('end', () => call.end());
  };
  for (const version of VERSIONS) {
    server.register(path.replace('v1', version), info, responseSerialize, requestDeserialize, 'bidi');
  }
}

/** Made for the first request, and kept: each answer would take some milliseconds, in which the node does nothing else. */
export class Descriptors {
  readonly #files = new Map<string, DescFile>();
  readonly #types: Registry;
  readonly #responses = new Map<DescFile, ReflectionResponse>();

  constructor() {
    for (const { file } of [...SERVICES, ...ERROR_TYPES]) collect(file, this.#files);
    this.#types = createRegistry(...this.#files.values());
  }

  answerTo({ case: kind, value }: ServerReflectionRequest['messageRequest']): ReflectionResponse {
    if (kind === 'listServices') {
      const service = SERVICES.map(({ typeName }) => ({ name: typeName }));
      return { case: 'listServicesResponse', value: { service } };
    }
    let found: DescFile | undefined;
    if (kind === 'fileByFilename') found = this.#files.get(value);
    if (kind === 'fileContainingSymbol') found = fileOf(value, this.#types);
    // No file has extensions.
    if (found === undefined)
      return { case: 'errorResponse', value: { errorCode: status.NOT_FOUND, errorMessage: 'not found' } };
    return this.#responses.getOrInsertComputed(found, () => described(found));
  }
}

function described(file: DescFile): ReflectionResponse {
  const needed = new Map<string, DescFile>();
  collect(file, needed);
  const fileDescriptorProto = [...needed.values()].map(({ proto }) => toBinary(FileDescriptorProtoSchema, proto));
  return { case: 'fileDescriptorResponse', value: { fileDescriptorProto } };
}

/** Adds the file and those that it imports. */
function collect(file: DescFile, files: Map<string, DescFile>): void {
  const name = file.proto.name;
  if (files.has(name)) return;
  files.set(name, file);
  for (const dependency of file.dependencies) collect(dependency, files);
}

/** Finds a type or a service, or the one to which a method or field with this name belongs. */
function fileOf(symbol: string, types: Registry): DescFile | undefined {
  return (types.get(symbol) ?? types.get(symbol.slice(0, symbol.lastIndexOf('.'))))?.file;
}
