import { once } from 'node:events';
import { connect as connectSocket } from 'node:net';
import type { Message } from 'rhea';
import { expect, it, onTestFinished } from 'vitest';
import { CERTIFIED, type CertificateLogin } from '../../../../src/broker/port/identity.ts';
import { failed, succeeded } from '../../../../src/lib/result.ts';
import { amqpServer } from '../../../../src/protocols/amqp/amqp-server.ts';
import { amqp10Connections } from '../../../../src/protocols/amqp10/amqp10-server.ts';
import { Protocol } from '../../../../src/protocols/amqp10/codec/frame-parser.ts';
import { Code } from '../../../../src/protocols/amqp10/codec/performatives.ts';
import { composite, NULL, string, uint, type Value } from '../../../../src/protocols/amqp10/codec/value.ts';
import { saslOutcome } from '../../../../src/protocols/amqp10/login.ts';
import { MemoryBroker } from '../../../harness/broker/memory-broker.ts';
import { framesOf, greeting } from '../../../harness/clients/amqp10-frames.ts';
import { listen } from '../../../harness/clients/client-port.ts';
import { connectionSlots } from '../../../harness/clients/connection-slots.ts';
import { RheaClient } from '../../../harness/clients/rhea-client.ts';
import { ManualClock } from '../../../harness/manual-clock.ts';

const clock = new ManualClock();

interface Setting {
  readonly anonymousUser?: string;
  readonly places?: number;
  readonly certificate?: CertificateLogin;
  readonly warnings?: string[];
}

async function serve(
  broker: MemoryBroker,
  { anonymousUser = '', places = 100, certificate, warnings = [] }: Setting = {},
): Promise<number> {
  const logger = { info() {}, warn: (_: object, text: string) => warnings.push(text), error() {} };
  const openNewer = amqp10Connections(
    { anonymousUser },
    { broker, clock, logger, management: () => undefined, refusal: () => 'the node is full' },
  );
  const certificateLogin = () => certificate;
  const slots = connectionSlots(places);
  const server = amqpServer({}, { broker, clock, logger, slots, certificateLogin, openNewer });
  onTestFinished(() => server.close());
  return listen(server);
}

/** A new queue's address. */
async function newQueue(client: RheaClient): Promise<string> {
  const receiver = await client.receiver({ source: { dynamic: true } } as object);
  return receiver.link.source.address;
}

it('lets clients in that do not say who they are, if the configuration names their user', async () => {
  const broker = new MemoryBroker();
  const users: unknown[] = [];
  broker.authenticate = async given => {
    users.push(given.ok && [given.value.user, given.value.origin]);
    return { ok: true, value: broker.guest };
  };
  const port = await serve(broker, { anonymousUser: 'visitor' });
  const anonymous = { username: undefined, password: undefined };
  const client = await RheaClient.connect(port, anonymous as object);
  expect(users).toEqual([['visitor', 'stored']]);
  await client.close();
});

it('holds messages while publishers must wait, and goes on with them', async () => {
  const broker = new MemoryBroker();
  const port = await serve(broker);
  const client = await RheaClient.connect(port);
  const sender = await client.sender(await newQueue(client));
  broker.hold({ kind: 'alarm', text: 'low on memory' });
  const published: string[] = [];
  broker.published = ({ body }) => published.push(Buffer.from(body[0]!).toString().slice(-1));
  const answers = ['a', 'b'].map(body => sender.send({ body } as Message));
  // The node has read the messages when it answers this connection.
  await (await RheaClient.connect(port)).close();
  expect(published).toEqual([]);
  broker.resume();
  expect(await Promise.all(answers)).toEqual([{ outcome: 'accepted' }, { outcome: 'accepted' }]);
  expect(published).toEqual(['a', 'b']);
  await client.close();
});

/** Everything that the server sends to a client which sends these bytes. */
function converse(port: number, bytes: Uint8Array): Promise<string> {
  return new Promise(resolve => {
    const socket = connectSocket(port, '127.0.0.1');
    const received: Buffer[] = [];
    socket.on('data', (chunk: Buffer) => received.push(chunk));
    socket.on('close', () => resolve(Buffer.concat(received).toString('latin1')));
    socket.write(bytes);
  });
}

const HEADER = 'AMQP\0\x01\0\0';
const hello = Buffer.from(greeting());
/** Until the frame `open`. */
const LOGIN = hello.subarray(0, hello.indexOf(HEADER) + HEADER.length);
const open = (...fields: Value[]) => composite(Code.open, [string('c'), ...fields]);

it.each([
  ['a virtual host that does not exist', open(string('vhost:nowhere')), 'vhost nowhere not found'],
  ['heartbeats of less than a second', open(NULL, NULL, NULL, uint(1)), 'idle-time-out is 1 ms; the minimum is 1000'],
  [
    'frames before the connection is open',
    composite(Code.begin, [NULL, uint(0), uint(1), uint(1)]),
    'the connection is not open',
  ],
])('ends the connection without `open` for %s', async (_, performative, reason) => {
  const warnings: string[] = [];
  const port = await serve(new MemoryBroker(), { warnings });
  const frame = framesOf(writer => writer.send(0, performative));
  const answer = await converse(port, Buffer.concat([LOGIN, frame]));
  expect(answer.endsWith(HEADER)).toBe(true);
  expect(warnings).toEqual([`connection ended: ${reason}`]);
});

it('ends the connection without `open` if there is no room for it', async () => {
  expect((await converse(await serve(new MemoryBroker(), { places: 0 }), hello)).endsWith(HEADER)).toBe(true);
});

it.each([
  ['unavailable', false],
  ['login-refused', true],
] as const)('answers a login that is %s with an outcome: %s', async (code, hasOutcome) => {
  const broker = new MemoryBroker();
  broker.authenticate = async () => ({ ok: false, error: { code, text: '' } });
  const outcome = Buffer.from(framesOf(writer => writer.sasl(saslOutcome('refused')))).toString('latin1');
  expect((await converse(await serve(broker), LOGIN)).endsWith(outcome)).toBe(hasOutcome);
});

it.each([
  ['a certificate', succeeded({ user: 'worker', proof: CERTIFIED } as const), true],
  ['no certificate', failed('the client sent no certificate'), false],
] as const)('offers EXTERNAL to a client with %s: %s', async (_, certificate, isOffered) => {
  const port = await serve(new MemoryBroker(), { certificate, places: 0 });
  expect((await converse(port, hello)).includes('EXTERNAL')).toBe(isOffered);
});

it('names the setting in the error of a client that chooses ANONYMOUS, and offers it no such mechanism', async () => {
  const port = await serve(new MemoryBroker());
  await expect(RheaClient.connect(port, { password: undefined } as object)).rejects.toThrow('auth.anonymousUser');
  expect(await converse(await serve(new MemoryBroker(), { places: 0 }), hello)).not.toContain('ANONYMOUS');
  const allowing = await serve(new MemoryBroker(), { places: 0, anonymousUser: 'visitor' });
  expect(await converse(allowing, hello)).not.toContain('auth.anonymousUser');
});

it('logs the setting for clients without a user name', async () => {
  const warnings: string[] = [];
  const port = await serve(new MemoryBroker(), { warnings });
  const socket = connectSocket(port, '127.0.0.1');
  socket.once('data', () => socket.end());
  socket.write(framesOf(writer => writer.header(Protocol.sasl)));
  await once(socket, 'close');
  expect(warnings).toEqual([expect.stringContaining('auth.anonymousUser')]);
});

it.each([
  ['expired', 'amqp:unauthorized-access'],
  ['administration', 'amqp:connection:forced'],
] as const)('gives the reason when it ends a connection: %s', async (why, condition) => {
  const broker = new MemoryBroker();
  const client = await RheaClient.connect(await serve(broker));
  const closed = once(client.connection, 'connection_error');
  for (const { listener } of broker.connections) void listener.dismissed('', why);
  await closed;
  expect(client.connection.error).toMatchObject({ condition });
});

it('gives up a client that is silent', async () => {
  const broker = new MemoryBroker();
  const client = await RheaClient.connect(await serve(broker));
  const gone = new Promise(resolve => client.connection.once('disconnected', resolve));
  clock.advance(119_000);
  expect(broker.connections.size).toBe(1);
  clock.advance(2_000);
  await gone;
  expect(broker.connections.size).toBe(0);
});
