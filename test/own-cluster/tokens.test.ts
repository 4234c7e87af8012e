import { spawn } from 'node:child_process';
import { Metadata } from '@grpc/grpc-js';
import { Client as StompClient } from '@stomp/stompjs';
import { type ChannelModel, connect } from 'amqplib';
import { connectAsync } from 'mqtt';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { WebSocket } from 'ws';
import { GrpcTestClient } from '../harness/clients/grpc-client.ts';
import { RawMqttClient } from '../harness/clients/mqtt-client.ts';
import { RheaClient } from '../harness/clients/rhea-client.ts';
import { RawStompClient } from '../harness/clients/stomp-client.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { ALL_SCOPES, TokenIssuer } from '../harness/nodes/token-issuer.ts';
import { PROGRAM } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

/** Real clients whose password is a token. */
let issuer: TokenIssuer;
let cluster: RunningCluster;

beforeAll(async () => {
  issuer = await TokenIssuer.start();
  await issuer.newKey();
  cluster = await RunningCluster.start(1, { ...issuer.options, initialFrameBytesMax: 65_536 });
});

afterAll(async () => {
  await cluster.stop();
  await issuer.close();
});

const ports = () => cluster.ports[0]!;

async function ask(path: string, authorization: string): Promise<readonly [number, unknown]> {
  const response = await fetch(`http://127.0.0.1:${ports().management}/api/${path}`, { headers: { authorization } });
  return [response.status, await response.json()];
}

type Leave = () => Promise<unknown>;
/** Sends a message to a topic and takes it back. Rejects with what the client hears if it is not let in. */
const CLIENTS: Readonly<Record<string, (token: string) => Promise<Leave>>> = {
  async amqplib(token) {
    const client = await connect({ port: ports().amqp, username: 'amqp', password: token });
    const channel = await client.createConfirmChannel();
    const { queue } = await channel.assertQueue('', { exclusive: true });
    await channel.bindQueue(queue, 'amq.topic', 'a.*');
    channel.publish('amq.topic', 'a.b', Buffer.from('x'));
    await channel.waitForConfirms();
    const message = await channel.get(queue);
    expect(message && String(message.content)).toBe('x');
    return () => client.close();
  },
  async rhea(token) {
    const client = await RheaClient.connect(ports().amqp, { username: 'amqp', password: token });
    const sender = await client.sender('/exchanges/amq.topic/a.b');
    // No queue is bound to the exchange.
    expect(await sender.send({ body: 'x' })).toMatchObject({ outcome: 'released' });
    return () => client.close();
  },
  async 'MQTT.js'(token) {
    const login = { username: 'mqtt', password: token };
    const client = await connectAsync(`mqtt://127.0.0.1:${ports().mqtt}`, { ...login, reconnectPeriod: 0 });
    await client.subscribeAsync('a/+', { qos: 1 });
    const arrived = new Promise<string>(resolve => client.on('message', (_, body) => resolve(String(body))));
    await client.publishAsync('a/b', 'x', { qos: 1 });
    expect(await arrived).toBe('x');
    return () => client.endAsync();
  },
  async '@stomp/stompjs'(token) {
    const client = new StompClient({
      webSocketFactory: () => new WebSocket(`ws://127.0.0.1:${ports().stompWeb}/ws`, 'v12.stomp'),
      connectHeaders: { host: '/', login: 'stomp', passcode: token },
      reconnectDelay: 0,
    });
    await new Promise<void>((resolve, reject) => {
      client.onConnect = () => resolve();
      client.onStompError = ({ headers, body }) => reject(new Error(`${headers.message}: ${body}`));
      client.activate();
    });
    const arrived = new Promise<string>(resolve => client.subscribe('/topic/a.*', ({ body }) => resolve(body)));
    client.publish({ destination: '/topic/a.b', body: 'x' });
    expect(await arrived).toBe('x');
    return () => client.deactivate();
  },
  async HTTP(token) {
    const [status, answer] = await ask('whoami', `Bearer ${token}`);
    if (status !== 200) throw new Error(JSON.stringify(answer));
    expect(answer).toMatchObject({ name: 'program', tags: ['monitoring'] });
    expect(await ask('whoami', `Basic ${btoa(`whoever:${token}`)}`)).toEqual([200, answer]);
    return () => Promise.resolve();
  },
  async gRPC(token) {
    const metadata = new Metadata();
    metadata.set('authorization', `Bearer ${token}`);
    const client = new GrpcTestClient(ports().grpc, metadata);
    await client.call('declareQueue', { name: 'grpc', durable: true });
    const publisher = client.publish();
    publisher.send({ messages: [{ exchange: 'amq.topic', routingKey: 'a.b', body: Buffer.from('x') }] });
    await publisher.until(() => publisher.responses.length > 0);
    publisher.call.end();
    return async () => client.close();
  },
};

describe.each(Object.entries(CLIENTS))('%s', (_, enter) => {
  const scope = `${ALL_SCOPES} warren.tag:monitoring`;

  it('comes in with a token, also with a long one', async () => {
    const leave = await enter(await issuer.sign({ scope }));
    await leave();
    const roles = Array.from({ length: 300 }, (_, i) => `some-role-of-a-large-firm-${i}`);
    await (await enter(await issuer.sign({ scope, roles })))();
  });

  it('is refused with others, and only the log says why', async () => {
    const now = Math.floor(Date.now() / 1_000);
    const good = await issuer.sign();
    const [header, payload, signature] = good.split('.') as [string, string, string];
    const changed = Buffer.from(payload, 'base64url').toString().replace('program', 'Program');
    const unsigned = Buffer.from('{"alg":"none"}').toString('base64url');
    const refused = [
      ['expired', await issuer.sign({ exp: now - 1 }), /expired \d+ s ago/],
      ['not valid yet', await issuer.sign({ nbf: now + 100 }), /begins in \d+ s/],
      ['for somebody else', await issuer.sign({ aud: 'other' }), /for "other"/],
      ['of an old key', await issuer.sign({}, { key: 1 }), /unknown key "key-1"/],
      ['changed', [header, Buffer.from(changed).toString('base64url'), signature].join('.'), /signature is wrong/],
      ['without a signature', `${unsigned}.${payload}.`, /of the kind "none"/],
    ] as const;
    for (const [what, token, reason] of refused) {
      const before = cluster.warnings.length;
      const heard = await enter(token).then(
        () => 'came in',
        (error: Error) => error.message,
      );
      expect(heard, what).toMatch(
        /refused|login failed|wrong user|bad username|not authorized|failed to authenticate/i,
      );
      expect(heard, what).not.toMatch(reason);
      expect(cluster.warnings.slice(before).join('\n'), what).toMatch(reason);
    }
  });
});

/** `warren token explain` with this on standard input. */
function explained(text: string, words: readonly string[] = []): Promise<{ code: number | null; out: string }> {
  const address = ['--address', `127.0.0.1:${ports().grpc}`];
  const child = spawn(process.execPath, [PROGRAM, 'token', 'explain', ...address, ...words], {
    env: { ...process.env, WARREN_USER: 'guest', WARREN_PASSWORD: 'guest' },
  });
  let out = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', chunk => (out += String(chunk)));
  child.stdin.end(text);
  return new Promise(resolve => child.once('close', code => resolve({ code, out })));
}

it('explains a token, also one that does not count', async () => {
  const exp = Math.floor(Date.now() / 1_000) + 60;
  const scope = 'openid warren.tag:monitoring warren.read:%2F/orders.* warren.write:*/*/{sub} warren.rubbish';
  const good = await explained(`Bearer ${await issuer.sign({ scope, exp })}\n`);
  expect(good).toMatchObject({ code: 0 });
  expect(good.out.replaceAll(/ {2,}/g, ' | ')).toBe(
    [
      `valid until ${new Date(exp * 1_000).toISOString()}`,
      'user program, with the tags monitoring',
      'may | vhost | queues and exchanges | routing keys\nread | %2F | orders.* | none of topic exchanges\nwrite | * | * | program',
      'scopes that mean nothing here: warren.rubbish openid\n',
    ].join('\n\n'),
  );
  const foreign = await explained(await issuer.sign({ aud: 'other', scope: '' }));
  expect(foreign.code).toBe(1);
  expect(foreign.out).toMatch(
    /^not valid: it is for "other" \("aud"\), not for warren\n\nuser program, without tags\n\nno perm/,
  );
  const old = JSON.parse((await explained(await issuer.sign({}, { key: 1 }), ['--json'])).out);
  expect(old).toMatchObject({ fault: expect.stringMatching(/unknown key/), user: 'program' });
  expect(await explained('a password')).toMatchObject({ code: 1, out: expect.stringMatching(/this is not a token/) });
});

describe('a token that ends', () => {
  const inSeconds = (seconds: number): number => Math.floor(Date.now() / 1_000) + seconds;

  it('closes its connection with a reason, unless there is a new one for the same user', async () => {
    const exp = inSeconds(12);
    const enter = async (username: string) => {
      const password = await issuer.sign({ exp });
      const client = await connect({ port: ports().amqp, username, password });
      client.on('error', () => {});
      const ended = new Promise<string>(resolve => client.once('close', (error: Error) => resolve(error.message)));
      return { client, ended };
    };
    const [left, renewed, cheat] = [await enter('left'), await enter('renewed'), await enter('cheat')];
    const channel = await renewed.client.createConfirmChannel();
    await channel.assertQueue('renewed');
    await renewed.client.updateSecret(Buffer.from(await issuer.sign({ scope: 'warren.write:*/*' })), 'it ends soon');
    cheat.client.updateSecret(Buffer.from(await issuer.sign({ sub: 'boss' })), 'it ends soon').catch(() => {});
    expect(await cheat.ended).toMatch(/530 .*the new token is for user 'boss', not 'program'/);
    expect(await left.ended).toMatch(/320 .*the login of user 'program' has ended/);
    channel.sendToQueue('renewed', Buffer.from('x'));
    await channel.waitForConfirms();
    const refused = new Promise<string>(resolve => channel.once('error', (error: Error) => resolve(error.message)));
    channel.get('renewed').catch(() => {});
    expect(await refused).toMatch(/access to queue 'renewed' in vhost '\/' refused for user 'program'/);
    await renewed.client.close();
  });

  it('cancels consumers when the next one does not permit to read, and ends at another virtual host', async () => {
    const client = await connect({ port: ports().amqp, username: 'amqp', password: await issuer.sign() });
    const ended = new Promise<string>(resolve => client.once('close', (error: Error) => resolve(error.message)));
    client.on('error', () => {});
    const channel = await client.createConfirmChannel();
    for (const queue of ['kept', 'lost']) await channel.assertQueue(queue);
    const seen: (string | undefined)[] = [];
    let cancelled: () => void;
    const isCancelled = new Promise<void>(resolve => (cancelled = resolve));
    await channel.consume('kept', message => seen.push(message?.content.toString()));
    await channel.consume('lost', message => (message === null ? cancelled() : seen.push('from the lost queue')));
    await client.updateSecret(Buffer.from(await issuer.sign({ scope: 'warren.read:*/kept warren.write:*/*' })), '');
    await isCancelled;
    for (const queue of ['lost', 'kept']) channel.sendToQueue(queue, Buffer.from(`from ${queue}`));
    await expect.poll(() => seen).toEqual(['from kept']);
    client.updateSecret(Buffer.from(await issuer.sign({ scope: 'warren.read:other/*' })), '').catch(() => {});
    expect(await ended).toMatch(/530 .*access to vhost '\/' refused for user 'program'/);
  });

  it('leaves the session of an MQTT client for the next one, and tells it and a STOMP client', async () => {
    const session = { clientId: 'roamer', clean: false, properties: { sessionExpiryInterval: 60 } };
    const enter = async (more: object, seconds: number) =>
      RawMqttClient.enter(
        ports().mqtt,
        { ...more, username: 'mqtt', password: await issuer.sign({ exp: inSeconds(seconds) }) },
        5,
      );
    const first = await enter(session, 12);
    first.send({ cmd: 'subscribe', messageId: 1, subscriptions: [{ topic: 'roam/#', qos: 1 }] });
    await first.next('suback');
    const login = { login: 'stomp', passcode: await issuer.sign({ exp: inSeconds(12) }) };
    const other = await RawStompClient.enter(ports().stomp, '1.2', login);
    expect(await first.next('disconnect')).toMatchObject({ reasonCode: 0xa0 });
    expect(JSON.stringify(await other.next('ERROR'))).toMatch(/the login of user 'program' has ended/);
    const sender = await enter({ clientId: 'sender' }, 60);
    sender.send({ cmd: 'publish', topic: 'roam/1', payload: 'kept', qos: 1, messageId: 2 });
    await sender.next('puback');
    const second = await enter(session, 60);
    expect(String((await second.next('publish')).payload)).toBe('kept');
    for (const client of [sender, second, other]) client.drop();
  });
});

it('has one request for keys from each node when they change while 1,000 clients come', async () => {
  const own = await TokenIssuer.start();
  const startedMs = performance.now();
  const nodes = await RunningCluster.start(3, own.options);
  const asked = (): number => own.asked.filter(path => path === '/keys').length;
  await expect.poll(asked).toBe(3);
  await own.newKey();
  const token = await own.sign();
  const clients: ChannelModel[] = [];
  // As programs do that are not let in at once: a node asks again ten seconds after it has asked last.
  const enter = async (i: number): Promise<void> => {
    const login = { port: nodes.ports[i % 3]!.amqp, username: `client-${i}`, password: token };
    const client = await eventually('a client to be let in', () => connect(login), { pauseMs: 1_000 });
    client.on('error', () => {});
    clients.push(client);
  };
  const numbers = Array.from({ length: 1_000 }, (_, i) => i).values();
  const enterAll = async (): Promise<void> => {
    for (const i of numbers) await enter(i);
  };
  await Promise.all(Array.from({ length: 100 }, enterAll));
  expect(clients).toHaveLength(1_000);
  // Each node also asks once a minute, and a busy machine can need that long.
  const regular = 3 * Math.floor((performance.now() - startedMs) / 60_000);
  expect(asked()).toBeGreaterThanOrEqual(6);
  expect(asked()).toBeLessThanOrEqual(6 + regular);
  await Promise.allSettled(clients.map(client => client.close()));
  await nodes.stop();
  await own.close();
});

it('goes on while the issuer is away: for who is connected, has a good token, or a password', async () => {
  const own = await TokenIssuer.start();
  const node = await RunningCluster.start(1, own.options);
  const { amqp: port } = node.ports[0]!;
  const token = await own.sign();
  const client = await connect({ port, username: 'early', password: token });
  await own.close();
  const channel = await client.createConfirmChannel();
  const { queue } = await channel.assertQueue('', { exclusive: true });
  channel.sendToQueue(queue, Buffer.from('x'));
  await channel.waitForConfirms();
  await (await connect({ port, username: 'late', password: token })).close();
  await (await connect({ port, username: 'guest', password: 'guest' })).close();
  await client.close();
  await node.stop();
});
