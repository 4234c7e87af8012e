import { afterEach, beforeEach, expect } from 'vitest';
import type { Delivery, PublishStatus } from '../../../src/gen/warren/v1/broker_pb.ts';
import { utf8Decode, utf8Encode } from '../../../src/lib/bytes.ts';
import { type Clock, SystemClock } from '../../../src/lib/clock.ts';
import { GrpcServer } from '../../../src/protocols/grpc/grpc-server.ts';
import type { UploadBudget } from '../../../src/protocols/socket/upload-budget.ts';
import { MemoryBroker } from '../broker/memory-broker.ts';
import { listen } from './client-port.ts';
import { connectionSlots } from './connection-slots.ts';
import { GrpcTestClient, loginMetadata, type StreamCall } from './grpc-client.ts';
import { operatorApi } from './operator-api.ts';
import { propertyCodec } from './property-codec.ts';

const logger = { info() {}, warn() {}, error() {} };

/** A gRPC server in front of a broker in memory, new for each test of a file. */
export class GrpcPort {
  broker!: MemoryBroker;
  server!: GrpcServer;
  port!: number;
  readonly clients: GrpcTestClient[] = [];
  readonly #clock: Clock;
  readonly #uploads: UploadBudget | undefined;

  constructor(uploads?: UploadBudget, clock: Clock = new SystemClock()) {
    this.#clock = clock;
    this.#uploads = uploads;
    beforeEach(() => this.start());
    afterEach(async () => {
      for (const client of this.clients.splice(0)) client.close();
      await this.server.close();
    });
  }

  async start(slots = connectionSlots()): Promise<void> {
    const broker = new MemoryBroker();
    this.broker = broker;
    this.server = new GrpcServer(
      {},
      {
        broker,
        clock: this.#clock,
        logger,
        propertyCodec,
        slots,
        uploads: this.#uploads,
        status: { status: async () => undefined },
        management: () => undefined,
        api: operatorApi(broker),
      },
    );
    this.port = await listen(this.server);
  }

  connect(metadata = loginMetadata()): GrpcTestClient {
    const client = new GrpcTestClient(this.port, metadata);
    this.clients.push(client);
    return client;
  }
}

export const message = (routingKey: string, text = 'body') => ({ routingKey, body: utf8Encode(text) });

export const deliveries = (stream: StreamCall<'consume'>): Delivery[] =>
  stream.responses.flatMap(({ response }) => (response.case === 'deliveries' ? response.value.deliveries : []));

export const bodies = (stream: StreamCall<'consume'>): string[] =>
  deliveries(stream).map(delivery => utf8Decode(delivery.message!.body));

export async function consuming(client: GrpcTestClient, queue: string, options = {}): Promise<StreamCall<'consume'>> {
  const stream = client.consume();
  stream.send({ request: { case: 'open', value: { queue, window: 10, ...options } } });
  await stream.until(() => stream.responses.length > 0);
  expect(stream.responses[0]!.response.case).toBe('opened');
  return stream;
}

/** Numbers of messages with this outcome, over all ranges told. */
export function numbersWith(stream: StreamCall<'publish'>, wanted: PublishStatus): number[] {
  const numbers: number[] = [];
  for (const response of stream.responses) {
    for (const { first, last, status: what } of response.outcomes) {
      for (let number = Number(first); what === wanted && number <= Number(last); number++) numbers.push(number);
    }
  }
  return numbers;
}
