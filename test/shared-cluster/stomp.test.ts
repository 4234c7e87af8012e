import { Client } from '@stomp/stompjs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { WebSocket } from 'ws';
import { RawStompClient } from '../harness/clients/stomp-client.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

/** STOMP as its specification and RabbitMQ's plugin describe it. */
let cluster: RunningCluster;
let port: number;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  port = cluster.ports[0]!.stomp!;
});

afterAll(() => cluster.stop());

const enter = (version: '1.0' | '1.1' | '1.2' = '1.2') => RawStompClient.enter(port, version);

describe('CONNECT', () => {
  it.each([
    ['1.0,1.1,1.2', '1.2'],
    ['1.0,1.1', '1.1'],
    [undefined, '1.0'],
  ])('agrees on a version: %s is %s', async (accepted, version) => {
    const client = await RawStompClient.open(port);
    client.send('STOMP', {
      ...(accepted && { 'accept-version': accepted }),
      host: '/',
      login: 'guest',
      passcode: 'guest',
    });
    const { headers } = await client.next('CONNECTED');
    expect(headers).toMatchObject({ version, 'heart-beat': '0,0', server: expect.stringMatching(/^Warren\//) });
    client.drop();
  });

  it.each([
    ['a version that is not there', { 'accept-version': '9.0' }, 'Version mismatch'],
    ['a wrong password', { login: 'guest', passcode: 'wrong' }, 'Bad CONNECT'],
    ['a vhost that is not there', { host: 'nowhere' }, 'Bad CONNECT'],
    ['heartbeats that are no numbers', { 'heart-beat': 'often' }, 'Invalid header'],
  ])('refuses %s', async (_, headers, message) => {
    const client = await RawStompClient.open(port);
    client.send('CONNECT', { 'accept-version': '1.2', host: '/', ...headers });
    expect((await client.next('ERROR')).headers).toMatchObject({ message, 'content-type': 'text/plain' });
    expect(await client.closed()).toEqual([]);
  });

  it('comes first, and once', async () => {
    const early = await RawStompClient.open(port);
    early.send('SEND', { destination: '/queue/x' });
    expect((await early.next('ERROR')).headers.message).toBe('Illegal command');
    const late = await enter();
    late.send('CONNECT', { host: '/' });
    expect((await late.next('ERROR')).headers.message).toBe('Illegal command');
  });
});

describe('messages', () => {
  it.each([
    ['/queue/plain', '/queue/plain', '/queue/plain'],
    ['/queue/with%2Fslash', '/queue/with%2Fslash', '/queue/with%2Fslash'],
    ['/topic/a.b', '/topic/a.*', '/topic/a.b'],
    ['/exchange/amq.direct/key', '/exchange/amq.direct/key', '/exchange/amq.direct/key'],
    ['/exchange/amq.fanout', '/exchange/amq.fanout', '/exchange/amq.fanout'],
  ])('sent to %s come to %s', async (to, from, destination) => {
    const [sender, receiver] = [await enter(), await enter()];
    receiver.send('SUBSCRIBE', { destination: from, id: 'a:b'.replace(':', '\\c'), receipt: 'r' });
    expect((await receiver.next('RECEIPT')).headers).toEqual({ 'receipt-id': 'r' });
    sender.send(
      'SEND',
      { destination: to, receipt: 'safe', 'content-type': 'text/plain', custom: 'x\\ny', persistent: true },
      'body',
    );
    expect((await sender.next('RECEIPT')).headers).toEqual({ 'receipt-id': 'safe' });
    const { headers, body } = await receiver.next('MESSAGE');
    expect(body).toBe('body');
    expect(headers).toMatchObject({
      destination,
      subscription: 'a:b',
      redelivered: 'false',
      'content-type': 'text/plain',
      'content-length': '4',
      persistent: 'true',
      custom: 'x\ny',
    });
    expect(headers.ack).toBeUndefined();
    expect(await receiver.leave()).toEqual([]);
    expect(await sender.leave()).toEqual([]);
  });

  it('may hold NUL, if their length is said', async () => {
    const client = await enter();
    client.send('SUBSCRIBE', { destination: '/queue/binary', id: 1 });
    client.send('SEND', { destination: '/queue/binary', 'content-length': 3 }, 'a\0b');
    expect((await client.next('MESSAGE')).body).toBe('a\0b');
    client.drop();
  });

  it('of a queue that is there already come from /amq/queue', async () => {
    const channel = await (await cluster.connect('guest')).createChannel();
    await channel.assertQueue('limited', { maxLength: 5 });
    const client = await enter();
    client.send('SUBSCRIBE', { destination: '/amq/queue/limited', id: 1 });
    client.send('SEND', { destination: '/amq/queue/limited' }, 'x');
    expect((await client.next('MESSAGE')).headers.destination).toBe('/queue/limited');
    client.send('SUBSCRIBE', { destination: '/amq/queue/missing', id: 2, receipt: 'no' });
    expect((await client.next('ERROR')).headers).toMatchObject({ message: 'not_found', 'receipt-id': 'no' });
  });

  it('are answered through a queue of the connection', async () => {
    const [server, client] = [await enter(), await enter()];
    server.send('SUBSCRIBE', { destination: '/queue/requests', id: 1, receipt: 'r' });
    await server.next('RECEIPT');
    client.send('SEND', { destination: '/queue/requests', 'reply-to': '/temp-queue/mine' }, 'question');
    const replyTo = (await server.next('MESSAGE')).headers['reply-to']!;
    expect(replyTo).toMatch(/^\/reply-queue\//);
    server.send('SEND', { destination: replyTo }, 'answer');
    const { headers, body } = await client.next('MESSAGE');
    expect([headers.subscription, body]).toEqual(['/temp-queue/mine', 'answer']);
    for (const one of [server, client]) one.drop();
  });

  it('wait for a subscriber that lasts', async () => {
    const durable = { destination: '/topic/news', id: 'reader', durable: true, 'auto-delete': false };
    const first = await enter();
    first.send('SUBSCRIBE', { ...durable, receipt: 1 });
    await first.next('RECEIPT');
    await first.leave();
    const sender = await enter();
    sender.send('SEND', { destination: '/topic/news', receipt: 1 }, 'missed');
    await sender.next('RECEIPT');
    const second = await enter();
    second.send('SUBSCRIBE', durable);
    expect((await second.next('MESSAGE')).body).toBe('missed');
    second.send('UNSUBSCRIBE', { id: 'reader', durable: true, receipt: 2 });
    await second.next('RECEIPT');
    sender.send('SEND', { destination: '/topic/news', receipt: 2 }, 'lost');
    await sender.next('RECEIPT');
    second.send('SUBSCRIBE', { ...durable, receipt: 3 });
    await second.next('RECEIPT');
    expect(await second.leave()).toEqual([]);
    sender.drop();
  });
});

describe('subscriptions', () => {
  it.each(['1.0', '1.1', '1.2'] as const)('need no id: %s', async version => {
    const destination = `/queue/no-id-${version}`;
    const client = await enter(version);
    client.send('SUBSCRIBE', { destination, ack: 'client-individual' });
    client.send('SEND', { destination }, 'x');
    const { headers } = await client.next('MESSAGE');
    expect(headers.subscription).toBeUndefined();
    client.send('ACK', version === '1.2' ? { id: headers.ack } : { 'message-id': headers['message-id'] });
    client.send('UNSUBSCRIBE', { destination, receipt: 'over' });
    await client.next('RECEIPT');
    expect(await client.leave()).toEqual([]);
  });

  it.each<[string, object]>([
    ['/topic/shared', { 'x-queue-name': 'shared-topic' }],
    ['/exchange/amq.direct/shared', { 'x-queue-name': 'shared-exchange', exclusive: false }],
    ['/queue/shared', { durable: false, exclusive: false }],
  ])('to %s with %j share one queue, which ends with the last of them', async (destination, how) => {
    const [first, second] = [await enter(), await enter()];
    for (const client of [first, second]) {
      client.send('SUBSCRIBE', { destination, id: 1, receipt: 'r', ...how });
      await client.next('RECEIPT');
    }
    for (const body of ['a', 'b']) first.send('SEND', { destination, ...how }, body);
    const bodies = [(await first.next('MESSAGE')).body, (await second.next('MESSAGE')).body];
    expect(bodies.sort()).toEqual(['a', 'b']);
    for (const client of [first, second]) expect(await client.leave()).toEqual([]);
    const queue = ((how as Record<string, string>)['x-queue-name'] ?? destination.replace('/queue/', '')) as string;
    const late = await enter();
    late.send('SUBSCRIBE', { destination: `/amq/queue/${queue}`, id: 1 });
    expect((await late.next('ERROR')).headers.message).toBe('not_found');
  });

  it.each(['offset=1', 'offset:1'])('to a stream begin at %s', async from => {
    const client = await enter();
    const destination = `/queue/stream-${from.replace(/\W/, '-')}`;
    const stream = { 'x-queue-type': 'stream' };
    for (const body of ['a', 'b']) {
      client.send('SEND', { destination, receipt: body, ...stream }, body);
      await client.next('RECEIPT');
    }
    const reader = { destination, id: 1, ack: 'client', 'prefetch-count': 10, 'x-stream-offset': from, ...stream };
    client.send('SUBSCRIBE', reader);
    expect((await client.next('MESSAGE')).body).toBe('b');
    client.drop();
  });
});

it("tells in AMQP's words what the user may not do, and what the queue is", async () => {
  const administration = cluster.administration();
  await administration.putUser({ user: 'limited', password: { clear: 'limited' }, tags: [] });
  await administration.setPermissions({ user: 'limited', vhost: '/', configure: '^$', write: '.*', read: '.*' });
  const client = await RawStompClient.enter(port, '1.2', { login: 'limited', passcode: 'limited' });
  client.send('SEND', { destination: '/queue/theirs' });
  const { headers, body } = await client.next('ERROR');
  expect([headers.message, body]).toEqual([
    'access_refused',
    "ACCESS_REFUSED - access to queue 'theirs' in vhost '/' refused for user 'limited'\n",
  ]);
});

describe('acknowledgements', () => {
  async function three(version: '1.1' | '1.2', ack: string, queue: string): Promise<[RawStompClient, string[]]> {
    const client = await enter(version);
    client.send('SUBSCRIBE', { destination: `/queue/${queue}`, id: 's', ack });
    for (const body of 'abc') client.send('SEND', { destination: `/queue/${queue}` }, body);
    const ids: string[] = [];
    for (let i = 0; i < 3; i++) {
      const { headers } = await client.next('MESSAGE');
      ids.push((version === '1.2' ? headers.ack : headers['message-id'])!);
    }
    return [client, ids];
  }

  async function left(queue: string): Promise<string> {
    const client = await enter();
    client.send('SUBSCRIBE', { destination: `/queue/${queue}`, id: 's', receipt: 'r' });
    await client.next('RECEIPT');
    client.send('SEND', { destination: `/queue/${queue}` }, '.');
    let text = '';
    while (!text.endsWith('.')) text += (await client.next('MESSAGE')).body;
    await client.leave();
    return text;
  }

  it.each([
    ['1.2', 'client', 'c.'],
    ['1.1', 'client', 'c.'],
    ['1.2', 'client-individual', 'ac.'],
  ] as const)('%s, %s: of the second of three messages leave %s', async (version, ack, expected) => {
    const queue = `ack-${version}-${ack}`;
    const [client, ids] = await three(version, ack, queue);
    client.send('ACK', { ...(version === '1.2' ? { id: ids[1] } : { 'message-id': ids[1], subscription: 's' }) });
    expect(await client.leave()).toEqual([]);
    expect(await left(queue)).toBe(expected);
  });

  it('NACK gives a message back, or up', async () => {
    const [client, ids] = await three('1.2', 'client-individual', 'nack');
    client.send('NACK', { id: ids[0], requeue: false });
    client.send('NACK', { id: ids[1] });
    expect((await client.next('MESSAGE')).headers.redelivered).toBe('true');
    await client.leave();
    expect(await left('nack')).toBe('bc.');
  });

  it('NACK with counts:false never gives a message up', async () => {
    const client = await enter();
    client.send('SUBSCRIBE', { destination: '/queue/uncounted', id: 1, ack: 'client', 'x-delivery-limit': 1 });
    client.send('SEND', { destination: '/amq/queue/uncounted' }, 'job');
    for (let i = 0; i < 4; i++) {
      const { headers, body } = await client.next('MESSAGE');
      expect(body).toBe('job');
      client.send('NACK', { id: headers.ack, counts: false, 'retry-after': 1 });
    }
  });

  it('NACK with retry-after:0 is a failure, and the job gets its number of failures', async () => {
    const client = await enter();
    const retries = { 'x-delayed-retry-min': 1, 'x-delayed-retry-type': 'failed', 'x-delivery-limit': 2 };
    const dead = { 'x-dead-letter-exchange': 'amq.fanout', 'x-dead-letter-routing-key': 'dead' };
    client.send('SUBSCRIBE', { destination: '/exchange/amq.fanout/dead', id: 2, receipt: 'r' });
    await client.next('RECEIPT');
    client.send('SUBSCRIBE', { destination: '/queue/counted', id: 1, ack: 'client', ...retries, ...dead });
    // The publisher's count stays until the queue has one of its own.
    client.send('SEND', { destination: '/amq/queue/counted', 'x-delivery-count': 7 }, 'job');
    for (const count of ['7', '1', '2']) {
      const { headers } = await client.next('MESSAGE');
      expect([headers.subscription, headers['x-delivery-count']]).toEqual(['1', count]);
      client.send('NACK', { id: headers.ack, 'retry-after': 0 });
    }
    expect((await client.next('MESSAGE')).headers.subscription).toBe('2');
    client.drop();
  });

  it.each([
    ['ACK twice', (id: string) => [id, id], 'Message not found'],
    ['ACK for another client', () => ['T_s@@session-x@@1.1'], 'Invalid header'],
  ])('%s is an error', async (name, acks, message) => {
    const [client, ids] = await three('1.2', 'client-individual', name.replaceAll(' ', '-'));
    for (const id of acks(ids[0]!)) client.send('ACK', { id });
    expect((await client.next('ERROR')).headers.message).toBe(message);
  });
});

it('what comes for a client that says goodbye is for the next one', async () => {
  const client = await enter();
  client.send('SUBSCRIBE', { destination: '/queue/goodbye', id: 1, receipt: 1 });
  await client.next('RECEIPT');
  client.write('SEND\ndestination:/amq/queue/goodbye\n\nlate\0DISCONNECT\nreceipt:2\n\n\0');
  await client.next('RECEIPT');
  expect(await client.closed()).toEqual([]);
  const next = await enter();
  next.send('SUBSCRIBE', { destination: '/queue/goodbye', id: 1, receipt: 3 });
  expect((await next.next()).command).toBe('RECEIPT');
  expect((await next.next()).body).toBe('late');
  next.drop();
});

describe('transactions', () => {
  it('publish and acknowledge when they are committed', async () => {
    const [client, watcher] = [await enter(), await enter()];
    watcher.send('SUBSCRIBE', { destination: '/topic/tx', id: 1, receipt: 1 });
    await watcher.next('RECEIPT');
    for (const transaction of ['keep', 'drop']) {
      client.send('BEGIN', { transaction });
      client.send('SEND', { destination: '/topic/tx', transaction, receipt: 'sent' }, transaction);
    }
    client.send('ABORT', { transaction: 'drop' });
    client.send('SEND', { destination: '/topic/tx', receipt: 'outside' }, 'outside');
    expect((await client.next('RECEIPT')).headers['receipt-id']).toBe('outside');
    client.send('COMMIT', { transaction: 'keep', receipt: 'done' });
    const receipts = [await client.next('RECEIPT'), await client.next('RECEIPT')];
    expect(receipts.map(({ headers }) => headers['receipt-id']).sort()).toEqual(['done', 'sent']);
    expect([(await watcher.next('MESSAGE')).body, (await watcher.next('MESSAGE')).body]).toEqual(['outside', 'keep']);
    expect(await watcher.leave()).toEqual([]);
    client.send('COMMIT', { transaction: 'keep' });
    expect((await client.next('ERROR')).headers.message).toBe('Bad transaction');
  });

  it.each([{}, { receipt: 'sent' }])(
    'keep the acknowledged job if a queue refuses the next one: SEND with %j',
    async receipt => {
      const [client, watcher] = [await enter(), await enter()];
      const name = `step${Object.keys(receipt).length}`;
      for (const queue of [`${name}-1`, `${name}-2`]) {
        const short = { 'x-max-length': 1, 'x-overflow': 'reject-publish' };
        watcher.send('SEND', { destination: `/queue/${queue}`, receipt: queue, ...short }, queue);
        await watcher.next('RECEIPT');
      }
      client.send('SUBSCRIBE', { destination: `/amq/queue/${name}-1`, id: 1, ack: 'client-individual' });
      const { headers } = await client.next('MESSAGE');
      client.send('BEGIN', { transaction: 't' });
      client.send('ACK', { id: headers.ack!, transaction: 't' });
      client.send('SEND', { destination: `/amq/queue/${name}-2`, transaction: 't', ...receipt }, 'next');
      client.send('COMMIT', { transaction: 't', receipt: 'done' });
      const refused = { message: 'rejected', 'receipt-id': receipt.receipt ?? 'done' };
      expect((await client.next('ERROR')).headers).toMatchObject(refused);
      watcher.send('SUBSCRIBE', { destination: `/amq/queue/${name}-1`, id: 1, ack: 'client-individual' });
      expect((await watcher.next('MESSAGE')).body).toBe(`${name}-1`);
      watcher.drop();
    },
  );
});

it.each([
  ['SEND', {}, 'Missing destination'],
  ['SEND', { destination: '/temp-queue/x' }, 'Invalid destination'],
  ['SEND', { destination: '/nothing/x' }, 'Unknown destination'],
  ['SEND', { destination: '/exchange/missing/x' }, 'not_found'],
  ['SEND', { destination: '/queue/x', 'message-id': 1 }, 'Invalid header'],
  ['SEND', { destination: '/queue/x', expiration: 'soon' }, 'precondition_failed'],
  ['SEND', { destination: '/queue/x', 'user-id': 'else' }, 'precondition_failed'],
  ['SUBSCRIBE', { destination: '/topic/x', durable: true }, 'Missing Header'],
  ['SUBSCRIBE', { destination: '/queue/x', id: 1, ack: 'never' }, 'Invalid header'],
  ['UNSUBSCRIBE', { id: 'unknown' }, 'No subscription found'],
  ['BEGIN', {}, 'Missing transaction'],
  ['ACK', {}, 'Missing header'],
  ['DANCE', {}, 'Bad command'],
])('%s with %j is an error: %s', async (command, headers, message) => {
  const client = await enter();
  client.send(command, { ...headers, receipt: 'r' });
  expect((await client.next('ERROR')).headers).toMatchObject({ message, 'receipt-id': 'r' });
  expect(await client.closed()).toEqual([]);
});

it('heartbeats come, and are missed', async () => {
  const client = await RawStompClient.enter(port, '1.2', { 'heart-beat': '200,100' });
  const begunMs = performance.now();
  expect(await client.closed()).toEqual([]);
  expect(performance.now() - begunMs).toBeGreaterThan(350);
});

it('browsers speak it over WebSocket', async () => {
  Object.assign(globalThis, { WebSocket });
  const client = new Client({
    brokerURL: `ws://127.0.0.1:${cluster.ports[0]!.stompWeb}/ws`,
    connectHeaders: { login: 'guest', passcode: 'guest' },
    heartbeatIncoming: 1_000,
    heartbeatOutgoing: 1_000,
  });
  await new Promise<void>(resolve => {
    client.onConnect = () => resolve();
    client.activate();
  });
  const text = new Promise<string>(resolve => {
    client.subscribe(
      '/queue/browser',
      message => {
        message.ack();
        resolve(message.body);
      },
      { ack: 'client' },
    );
  });
  client.publish({ destination: '/queue/browser', body: 'é'.repeat(50_000) });
  expect(await text).toBe('é'.repeat(50_000));
  await client.deactivate();
});
