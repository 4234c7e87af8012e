import { Metadata } from '@grpc/grpc-js';
import { expect, it } from 'vitest';
import { workerName } from '../../../../src/broker/session/listing/client-listing.ts';
import { clientNameOf } from '../../../../src/protocols/grpc/credentials.ts';

it.each([
  ['pay-2 grpc-node-js/1.13.0', 'pay-2', 'pay-2'],
  ['pay 2 grpc-python/1.60.0 grpc-c/37.0.0 (linux; chttp2)', 'pay 2', 'pay 2'],
  ['grpc-node-js/1.13.0', 'grpc-node-js/1.13.0', '10.0.0.7'],
  ['grpc-python/1.60.0 grpc-c/37.0.0 (linux; chttp2)', 'grpc-python/1.60.0', '10.0.0.7'],
])('takes the name of a client of gRPC from its user agent: %s', (agent, name, worker) => {
  const metadata = new Metadata();
  metadata.set('user-agent', agent);
  const clientName = clientNameOf(metadata);
  expect(clientName).toBe(name);
  expect(workerName({ protocol: 'gRPC', clientName, peerAddress: 'ipv4:10.0.0.7:4242' })).toBe(worker);
});
