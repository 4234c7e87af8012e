import { promises as dns } from 'node:dns';
import { afterEach, expect, it, vi } from 'vitest';
import { Routes } from '../../../src/client/link/routes.ts';
import { BACKGROUND, pause } from '../../../src/lib/clock.ts';

afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

const answer = (...all: string[]) => all.map(address => ({ address, family: address === '::1' ? 6 : 4 })) as never;
const hostsOf = async (routes: Routes) => (await routes.next()).map(({ endpoint }) => endpoint?.host).join();

it('begins each turn with another address of a name', async () => {
  vi.spyOn(dns, 'lookup').mockResolvedValue(answer('127.0.0.2', '::1', '127.0.0.1'));
  const routes = new Routes('localhost:1');
  expect([await hostsOf(routes), await hostsOf(routes)].sort()).toEqual([
    '127.0.0.1,::1,127.0.0.2',
    '127.0.0.2,::1,127.0.0.1',
  ]);
});

it('shares a slow lookup, uses the previous answer meanwhile, and keeps the late one', async () => {
  vi.useFakeTimers();
  let lookups = 0;
  vi.spyOn(dns, 'lookup').mockImplementation(() => pause(BACKGROUND, 5_000).then(() => answer(`127.0.0.${++lookups}`)));
  const routes = new Routes('localhost:1');
  const after = async (ms: number) => (await Promise.all([hostsOf(routes), vi.advanceTimersByTimeAsync(ms)]))[0];
  expect([await after(5_000), await after(500), await after(4_500)]).toEqual(Array(3).fill('127.0.0.1'));
  expect([lookups, await after(500)]).toEqual([2, '127.0.0.2']);
});

it('keeps an answer while no name server answers, but not after the name is deleted', async () => {
  const lookup = vi.spyOn(dns, 'lookup').mockResolvedValueOnce(answer('127.0.0.1'));
  for (const code of ['EAI_AGAIN', 'ENOTFOUND', 'EAI_AGAIN']) lookup.mockRejectedValueOnce({ code });
  const routes = new Routes('localhost:1');
  for (const outcome of ['127.0.0.1', '127.0.0.1', 'ENOTFOUND', 'EAI_AGAIN'])
    expect(await hostsOf(routes).catch(({ code }) => code)).toBe(outcome);
});

it('uses a proxy, except for loopback and the hosts in no_proxy', async () => {
  vi.stubEnv('grpc_proxy', 'http://127.0.0.1:1');
  vi.stubEnv('no_grpc_proxy', '192.0.2.1');
  const routes = await Promise.all(
    ['127.0.0.9', '[::1]', '192.0.2.1', 'warren.invalid'].map(host => new Routes(`${host}:1`).next()),
  );
  expect(routes.flat().map(({ proxy }) => proxy)).toEqual([undefined, undefined, undefined, 'grpc_proxy']);
});
