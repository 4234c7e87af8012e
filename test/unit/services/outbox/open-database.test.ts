import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import {
  type DatabaseAddress,
  parseDatabaseAddress,
} from '../../../../src/service-definitions/shovel/database-address.ts';
import { openDatabase } from '../../../../src/services/outbox/open-database.ts';
import { Certificates } from '../../../harness/nodes/certificates.ts';
import { valueOrError } from '../../../harness/results.ts';

const ignore = (): void => {};
const certificates = new Certificates();
afterAll(() => certificates.remove());
const { certificate: cert, key } = certificates.issue();

const mysqlPacket = (number: number, ...parts: readonly (string | readonly number[])[]): Buffer => {
  const payload = Buffer.concat(parts.map(part => Buffer.from(part as string)));
  return Buffer.concat([Buffer.from([payload.length, 0, 0, number]), payload]);
};

/** For each database: how it offers TLS, the bytes of the client's request for it, and its answer when it has too many clients. */
const SERVERS = {
  postgresql: {
    greeting: '',
    requestBytes: 8,
    consent: 'S',
    busy: Buffer.from('E\0\0\0\x19SFATAL\0C53300\0Mbusy\0\0'),
  },
  mysql: {
    greeting: mysqlPacket(
      0,
      ...[[10], '8.0.33\0', [1, 0, 0, 0], 'x'.repeat(8), [0, 0x00, 0x8a, 45, 2, 0, 0x08, 0x00, 21]],
      ...[Array(10).fill(0), `${'x'.repeat(12)}\0`, 'mysql_native_password\0'],
    ),
    requestBytes: 36,
    consent: '',
    busy: mysqlPacket(3, [0xff, 0x10, 0x04], '#08004busy'),
  },
};

describe.each(Object.entries(SERVERS))('%s, by default', (scheme, { greeting, requestBytes, consent, busy }) => {
  /** Lets `serve` continue the first connection where TLS begins, and ends all others. */
  async function connect(serve: (socket: Socket) => unknown, query = '') {
    let connections = 0;
    const server = createServer(async socket => {
      socket.on('error', ignore);
      if (++connections > 1) return void socket.destroy();
      socket.write(greeting);
      while (socket.read(requestBytes) === null) await once(socket, 'readable');
      socket.write(consent);
      serve(socket);
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void server.close());
    const uri = `${scheme}://warren:secret@127.0.0.1:${(server.address() as AddressInfo).port}/shop?${query}`;
    const address = valueOrError(parseDatabaseAddress(uri)) as DatabaseAddress;
    const reason = valueOrError(await openDatabase(address, { lost: ignore, woken: ignore }));
    return { reason, connections };
  }

  it('is tried without TLS if the handshake fails', async () => {
    const tooOld = { isServer: true, cert, key, minVersion: 'TLSv1', maxVersion: 'TLSv1' } as const;
    const ended = await connect(socket => new TLSSocket(socket, tooOld).on('error', () => socket.destroy()));
    expect(ended.connections).toBe(2);
  });

  it('is not tried without TLS if it is busy', async () => {
    const ended = await connect(socket => {
      const tls = new TLSSocket(socket, { isServer: true, cert, key }).on('error', ignore);
      tls.once('data', () => tls.end(busy));
    });
    expect(ended).toEqual({ reason: 'busy', connections: 1 });
  });

  it('is not tried without TLS if it is slow', async () => {
    const ended = await connect(socket => socket.resume(), 'connection_timeout=500');
    expect(ended).toEqual({ reason: expect.stringMatching(/timeout|TIMEDOUT|no answer/), connections: 1 });
  });
});
