import type { Socket } from 'node:net';
import { expect, it } from 'vitest';
import { withClientAddress } from '../../../../src/node/listeners/client-address.ts';

it.each([
  ['127.0.0.1', '127.0.0.1', undefined, '127.0.0.1'],
  ['::1', '::1', undefined, '::1'],
  ['::ffff:127.0.0.1', '::ffff:127.0.0.1', undefined, '127.0.0.1'],
  ['::ffff:10.0.0.7', '::ffff:10.0.0.5', undefined, '10.0.0.7'],
  ['127.0.0.6', '10.0.0.5', undefined, '0.0.0.0'],
  ['::ffff:127.0.0.6', '::ffff:10.0.0.5', undefined, '0.0.0.0'],
  ['::1', 'fd00::5', undefined, '0.0.0.0'],
  ['127.0.0.6', '10.0.0.5', '127.0.0.1', '0.0.0.0'],
  // With a port, this would be loopback.
  ['10.0.0.7', '10.0.0.5', '::1:5', '0.0.0.0'],
  ['127.0.0.6', '10.0.0.5', '192.0.2.7', '192.0.2.7'],
])(
  'a connection from %s to %s with the PROXY address %s comes from %s',
  (remoteAddress, localAddress, named, expected) => {
    const socket = { remoteAddress, localAddress, remotePort: 9 } as Socket;
    const client = named === undefined ? undefined : { address: named, port: 9 };
    expect(withClientAddress(socket, client)).toMatchObject({ remoteAddress: expected, remotePort: 9 });
  },
);
