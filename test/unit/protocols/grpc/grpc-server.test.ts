import { Client, credentials, status } from '@grpc/grpc-js';
import { describe, expect, it } from 'vitest';
import { OPERATOR_CONNECTIONS } from '../../../../src/protocols/grpc/grpc-server.ts';
import { invalidArgument, toServiceError } from '../../../../src/protocols/grpc/status.ts';
import { connectionSlots } from '../../../harness/clients/connection-slots.ts';
import { errorInfoOf, loginMetadata } from '../../../harness/clients/grpc-client.ts';
import { consuming, GrpcPort, message } from '../../../harness/clients/grpc-port.ts';

const grpc = new GrpcPort();

describe('queues and exchanges', () => {
  it('are declared, bound, described, purged and deleted', async () => {
    const client = grpc.connect();
    expect(await client.call('declareQueue', { name: '' })).toMatchObject({
      name: expect.stringMatching(/^amq\.gen-/),
    });
    await client.call('declareQueue', { name: 'q', durable: true });
    await client.call('declareExchange', { name: 'e', type: 'direct', durable: true });
    await client.call('bindQueue', { queue: 'q', exchange: 'e', routingKey: 'k' });
    const publisher = client.publish();
    publisher.send({ messages: [{ exchange: 'e', ...message('k') }] });
    await publisher.until(() => publisher.responses.at(-1)?.confirmedTo === 1n);
    expect(await client.call('describeQueue', { name: 'q' })).toMatchObject({ messageCount: 1n, consumerCount: 0 });
    expect(await client.call('purgeQueue', { name: 'q' })).toMatchObject({ messageCount: 1n });
    await client.call('unbindQueue', { queue: 'q', exchange: 'e', routingKey: 'k' });
    await client.call('deleteExchange', { name: 'e' });
    expect(await client.call('deleteQueue', { name: 'q' })).toMatchObject({ messageCount: 0n });
    expect(grpc.broker.connections.size).toBe(1);
  });

  it('keeps the beginning and the end of an error that no trailer could hold', () => {
    const { details } = toServiceError(invalidArgument(`type ${'€'.repeat(40_000)} is unknown`));
    expect(details).toMatch(/^type .{1,3000} is unknown$/);
  });

  it.each([
    ['purgeQueue', { name: 'q'.repeat(40_000) }],
    ['describeQueue', { name: '€'.repeat(40_000) }],
    ['bindQueue', { queue: 'q'.repeat(40_000), exchange: 'e'.repeat(40_000) }],
  ] as const)('%s with an overlong name gets its error', async (name, request) => {
    const client = grpc.connect();
    const error = await client.call(name, request).catch(caught => caught);
    expect([status.NOT_FOUND, status.INVALID_ARGUMENT]).toContain(error.code);
  });

  it.each([
    ['describeQueue', { name: 'absent' }, status.NOT_FOUND, 'NO_QUEUE'],
    ['describeQueue', { name: '' }, status.INVALID_ARGUMENT, 'INVALID'],
    ['declareQueue', { name: 'q', durable: false }, status.FAILED_PRECONDITION, 'INEQUIVALENT'],
    ['bindQueue', { queue: 'q', exchange: 'absent' }, status.NOT_FOUND, 'NO_EXCHANGE'],
  ] as const)('%s of %o fails with a status and a reason', async (name, request, code, reason) => {
    const client = grpc.connect();
    await client.call('declareQueue', { name: 'q', durable: true });
    const error = await client.call(name, request).catch(caught => caught);
    expect(error.code).toBe(code);
    expect(errorInfoOf(error)).toMatchObject({ reason, domain: 'warren' });
  });
});

describe('who may call', () => {
  it.each([
    ['without credentials', loginMetadata('', ''), status.UNAUTHENTICATED, 'ACCESS_REFUSED'],
    ['with a wrong password', loginMetadata('guest', 'x'), status.UNAUTHENTICATED, 'ACCESS_REFUSED'],
    [
      'for a virtual host that refuses',
      loginMetadata('guest', 'guest', 'forbidden'),
      status.PERMISSION_DENIED,
      'ACCESS_REFUSED',
    ],
    ['for one that does not exist', loginMetadata('guest', 'guest', 'absent'), status.NOT_FOUND, 'NO_VHOST'],
  ])('no user %s', async (_, metadata, code, reason) => {
    const client = grpc.connect(metadata);
    const unary = await client.call('describeQueue', { name: 'q' }).catch(caught => caught);
    const errors = [unary, await client.publish().failure(), await client.consume().failure()];
    for (const error of errors) {
      expect(error.code).toBe(code);
      expect(errorInfoOf(error)?.reason).toBe(reason);
    }
    expect(grpc.broker.connections.size).toBe(0);
  });
});

describe('the server', () => {
  it('ends open streams as unavailable when it closes', async () => {
    const client = grpc.connect();
    await client.call('declareQueue', { name: 'q' });
    const consumer = await consuming(client, 'q');
    const publisher = client.publish();
    publisher.send({ messages: [message('q')] });
    await publisher.until(() => publisher.responses.length > 0);
    const closed = grpc.server.close('the node is stopping');
    expect((await consumer.failure()).code).toBe(status.UNAVAILABLE);
    expect((await publisher.failure()).details).toBe('the node is stopping');
    client.close();
    await closed;
    expect(grpc.broker.connections.size).toBe(0);
  });

  it('turns clients away when there is no room, so that they go on to the next node, but not the first operators', async () => {
    const free = grpc.server;
    const freePort = grpc.port;
    await grpc.start(connectionSlots(0));
    const health = async (target: string): Promise<Client> => {
      const client = new Client(target, credentials.createInsecure(), { 'grpc.use_local_subchannel_pool': 1 });
      sockets.push(client);
      const same = (bytes: Buffer): Buffer => bytes;
      await new Promise<void>((resolve, reject) =>
        client.makeUnaryRequest('/grpc.health.v1.Health/Check', same, same, Buffer.alloc(0), error =>
          error === null ? resolve() : reject(error),
        ),
      );
      return client;
    };
    const sockets: Client[] = [];
    try {
      for (let i = 0; i < OPERATOR_CONNECTIONS; i++) await health(`127.0.0.1:${grpc.port}`);
      await expect(health(`127.0.0.1:${grpc.port}`)).rejects.toMatchObject({ code: status.UNAVAILABLE });
      await health(`ipv4:127.0.0.1:${grpc.port},127.0.0.1:${freePort}`);
      expect([grpc.server.connectionCount, free.connectionCount]).toEqual([OPERATOR_CONNECTIONS, 1]);
    } finally {
      for (const client of sockets) client.close();
      await free.close();
    }
  });
});

it('replaces a lone surrogate in the text of an error, which grpc-js cannot send', () => {
  expect(toServiceError(invalidArgument("'é\ud800' is no cron expression")).details).toBe(
    "'é\ufffd' is no cron expression",
  );
});
