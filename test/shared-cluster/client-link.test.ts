import { type ServiceError, status } from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { Link } from '../../src/client/link/link.ts';
import { WarrenError } from '../../src/client/values/errors.ts';
import { SystemClock } from '../../src/lib/clock.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

let cluster: RunningCluster;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
});

afterAll(() => cluster?.stop());

function newLink(): Link {
  const addresses = cluster.ports.map(({ grpc }) => `127.0.0.1:${grpc}`);
  const options = { addresses, login: 'guest:guest', vhost: '/', name: undefined, tls: undefined, timeoutMs: 30_000 };
  return new Link(options, new SystemClock());
}

it('calls and streams that begin while another call gives the connection up use the next one', async () => {
  const link = newLink();
  const lost = Object.assign(new Error('lost'), { code: status.UNAVAILABLE }) as ServiceError;
  try {
    await link.connection();
    const gives = link.connection().then(connection => link.failed(connection, lost));
    const answers: Promise<unknown>[] = [];
    const streams: Promise<void>[] = [];
    // One call in each turn of the promises: the connection is closed in one of them.
    for (let turn = 0; turn < 10; turn++) {
      answers.push(link.api('GET', 'whoami'));
      const opened = link.open('publish').then(({ stream }) => {
        stream.on('error', () => {});
        stream.cancel();
      });
      streams.push(opened);
      await Promise.resolve();
    }
    expect(await Promise.all(answers)).toEqual(Array(10).fill(expect.objectContaining({ name: 'guest' })));
    await Promise.all([gives, ...streams]);
  } finally {
    link.close();
  }
});

it('calls and streams that begin while the client is closed, or later, fail with CLOSED', async () => {
  const link = newLink();
  await link.connection();
  const ends: Promise<unknown>[] = [];
  for (let turn = 0; turn < 10; turn++) {
    if (turn === 5) link.close();
    const opened = link.open('publish').then(({ stream }) => {
      stream.on('error', () => {});
      stream.cancel();
    });
    ends.push(link.api('GET', 'whoami'), opened);
    await Promise.resolve();
  }
  const errors = (await Promise.allSettled(ends)).flatMap(end => (end.status === 'rejected' ? [end.reason] : []));
  expect(errors.length).toBeGreaterThanOrEqual(10);
  expect(errors).toEqual(errors.map(() => new WarrenError('CLOSED', 'the client is closed')));
});
