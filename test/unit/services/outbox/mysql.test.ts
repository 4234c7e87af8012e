import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { expect, it } from 'vitest';
import {
  type DatabaseAddress,
  parseDatabaseAddress,
} from '../../../../src/service-definitions/shovel/database-address.ts';
import { openDatabase } from '../../../../src/services/outbox/open-database.ts';
import { valueOrError } from '../../../harness/results.ts';

const PLUGIN = 'caching_sha2_password\0';

/** MySQL's packet: length, number, payload. */
const send = (socket: Socket, number: number, ...parts: readonly (string | readonly number[])[]): void => {
  const payload = Buffer.concat(parts.map(part => Buffer.from(part as string)));
  socket.write(Buffer.concat([Buffer.from([payload.length, 0, 0, number]), payload]));
};

it('says that a user of MySQL 8 needs TLS', async () => {
  // The greeting of MySQL 8, and its request for the password itself.
  const server = createServer(socket => {
    const [connection, low, charset, status, high] = [[1, 0, 0, 0], [0x00, 0x82], [45], [2, 0], [0x08, 0x00]] as const;
    const rest = [high, [21], Array(10).fill(0), `${'x'.repeat(12)}\0`, PLUGIN] as const;
    send(socket, 0, [10], '8.0.33\0', connection, 'x'.repeat(8), [0], low, charset, status, ...rest);
    socket.once('data', () => send(socket, 2, [1, 4]));
    socket.on('error', () => {});
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const address = valueOrError(parseDatabaseAddress(`mysql://warren:secret@127.0.0.1:${port}/shop`)) as DatabaseAddress;
  expect(valueOrError(await openDatabase(address, { lost: () => {}, woken: () => {} }))).toMatch(
    /^this user needs TLS/,
  );
  server.close();
});
