import { expect, it } from 'vitest';
import { LoopShare } from '../../../../../src/admin/lists/loop-share.ts';
import { RateMeter } from '../../../../../src/admin/lists/rate-meter.ts';
import { NO_IDENTITY } from '../../../../../src/broker/port/identity.ts';
import type { ConnectionRow } from '../../../../../src/broker/session/listing/client-listing.ts';
import { SystemClock } from '../../../../../src/lib/clock.ts';
import { incarnation, nodeId } from '../../../../../src/lib/ids.ts';
import { CLIENTS } from '../../../../../src/protocols/http/endpoints/clients.ts';
import { Caller } from '../../../../../src/protocols/http/requests/caller.ts';
import { localManagement } from '../../../../harness/broker/management.ts';

const row = (node: number, connection: number, peerAddress: string): ConnectionRow => ({
  owner: { node: nodeId(node), incarnation: incarnation(1), connection },
  user: 'guest',
  vhost: '/',
  protocol: 'AMQP 0-9-1',
  peerAddress,
  state: 'running',
  channels: 1,
  connectedAtMs: 0,
  link: { localAddress: '127.0.0.1:5672', received: 0, sent: 0, pending: 0, packets: { received: 0, sent: 0 } },
});

it('finds connections by the names that clients have given themselves', async () => {
  const rows = [{ ...row(1, 1, '127.0.0.1:40000'), clientName: 'payment-worker' }, row(1, 2, '127.0.0.1:40001')];
  const clock = new SystemClock();
  const { management } = localManagement({ connections: [{ rows, next: undefined }] });
  const caller = new Caller({ ...NO_IDENTITY, name: 'admin', tags: ['administrator'] }, '127.0.0.1');
  const find = async (name: string): Promise<unknown> => {
    const query = { page: '1', name, use_regex: 'true', columns: 'peer_port' };
    const [share, rates] = [new LoopShare(clock), new RateMeter(clock)];
    const call = { management, caller, rates, share, path: {}, headers: {}, query } as never;
    const { body } = (await CLIENTS['/connections']!.GET!.run(call)) as { readonly body: unknown };
    return JSON.parse(Buffer.concat(body as Uint8Array[]).toString()).items;
  };
  expect(await find('^payment-worker$')).toEqual([{ peer_port: 40_000 }]);
  expect(await find('40001')).toEqual([{ peer_port: 40_001 }]);
});

it('closes no connection that another one has the name of', async () => {
  const rows = [row(1, 1, '127.0.0.1:40000'), row(2, 1, '127.0.0.1:40000'), row(1, 1, '127.0.0.1:40001')];
  const { management, closed } = localManagement({ connections: [{ rows, next: undefined }] });
  const caller = new Caller({ ...NO_IDENTITY, name: 'admin', tags: ['administrator'] }, '127.0.0.1');
  const close = async (port: number) => {
    const path = { connection: `127.0.0.1:${port} -> 127.0.0.1:5672` };
    return CLIENTS['/connections/:connection']!.DELETE!.run({
      management,
      caller,
      path,
      query: {},
      headers: {},
    } as never);
  };
  await expect(close(40_000)).rejects.toThrow('2 connections have this name');
  expect(closed).toEqual([]);
  expect(await close(40_001)).toEqual({ status: 204 });
  expect(closed).toEqual(['1: Closed via management plugin']);
});
