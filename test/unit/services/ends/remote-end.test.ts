import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { afterEach, expect, it } from 'vitest';
import { utf8Encode } from '../../../../src/lib/bytes.ts';
import { SystemClock } from '../../../../src/lib/clock.ts';
import type { Method } from '../../../../src/protocols/amqp/methods.ts';
import type { RemoteAddress } from '../../../../src/service-definitions/shovel/amqp-address.ts';
import { parseShovel } from '../../../../src/service-definitions/shovel/definition.ts';
import { reachAlone } from '../../../../src/services/ends/reach.ts';
import { openRemoteTarget } from '../../../../src/services/ends/remote-end.ts';
import { methodBytes } from '../../../harness/clients/amqp-client.ts';

let server: Server | undefined;
const sockets: Socket[] = [];

afterEach(() => {
  for (const socket of sockets.splice(0)) socket.destroy();
  server?.close();
});

/** Why a shovel cannot begin with an other end that behaves so. */
async function reasonWith(behave: (socket: Socket) => void, query = ''): Promise<string | undefined> {
  const listening = createServer(socket => {
    sockets.push(socket);
    socket.on('error', () => {});
    behave(socket);
  });
  server = listening;
  await new Promise<void>(resolve => listening.listen(0, '127.0.0.1', resolve));
  const { port } = listening.address() as AddressInfo;
  const uri = `amqp://eve:s3cret@127.0.0.1:${port}${query}`;
  const parsed = parseShovel('s', { 'src-uri': uri, 'src-queue': 'a', 'dest-uri': uri, 'dest-queue': 'b' });
  if (!parsed.ok) throw new Error(parsed.error.join());
  const { destination } = parsed.value;
  const opened = await openRemoteTarget(
    reachAlone({ clock: new SystemClock(), name: 'test', version: '1' }),
    destination.addresses[0] as RemoteAddress,
    destination,
    { held: () => {}, lost: () => {} },
  );
  return opened.ok ? undefined : opened.error;
}

const START: Method = {
  name: 'connection.start',
  versionMajor: 0,
  versionMinor: 9,
  serverProperties: new Map(),
  mechanisms: utf8Encode('PLAIN'),
  locales: utf8Encode('en_US'),
};

const MISBEHAVING: readonly {
  readonly how: string;
  readonly behave: (socket: Socket) => void;
  readonly reason: RegExp;
  readonly query?: string;
}[] = [
  { how: 'closes at once', behave: socket => void socket.end(), reason: /has closed the connection/ },
  {
    how: 'speaks HTTP',
    behave: socket => void socket.write('HTTP/1.1 400 Bad Request\r\n\r\n'),
    reason: /does not speak AMQP 0-9-1/,
  },
  {
    how: 'speaks another AMQP',
    behave: socket => void socket.write(new Uint8Array([65, 77, 81, 80, 3, 1, 0, 0])),
    reason: /does not speak AMQP/,
  },
  {
    how: 'says nothing',
    behave: () => {},
    reason: /no answer from 127.0.0.1:\d+ within 0.05 s/,
    query: '?connection_timeout=50',
  },
  {
    how: 'answers without a question',
    behave: socket => void socket.write(methodBytes(0, { name: 'tx.select-ok' })),
    reason: /tx.select-ok/,
  },
  {
    how: 'tells the password to everybody',
    behave: socket => {
      socket.write(methodBytes(0, START));
      const replyText = 'ACCESS_REFUSED - eve is not s3cret';
      socket.once('data', () =>
        socket.write(methodBytes(0, { name: 'connection.close', replyCode: 403, replyText, classId: 0, methodId: 0 })),
      );
    },
    reason: /^403 ACCESS_REFUSED - eve is not \.\.\.$/,
  },
  {
    how: 'delivers unasked',
    behave: socket => {
      const unknown = { consumerTag: '', deliveryTag: 1n, redelivered: false, exchange: '', routingKey: '' };
      socket.write(methodBytes(1, { name: 'basic.deliver', ...unknown }));
    },
    reason: /channel that is not open/,
  },
];

it.each(MISBEHAVING)('an other end that $how is named as the reason', async ({ behave, reason, query }) => {
  expect(await reasonWith(behave, query)).toMatch(reason);
});
