import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { SystemClock } from '../../../../src/lib/clock.ts';
import { NameResolver } from '../../../../src/services/webhooks/name-resolver.ts';
import { nameServer } from '../../../harness/shovels/name-server.ts';

const NAMES: Readonly<Record<string, string>> = {
  'listed.test': '127.0.0.2',
  'good.customer.test': '127.0.0.3',
  'api.shop': '127.0.0.4',
  'api.shop.cluster.test': '127.0.0.5',
  'good.customer.test.cluster.test': '127.0.0.6',
};
let answerSlow = (): void => {};
const slow = new Promise<string>(resolve => {
  answerSlow = () => resolve('127.0.0.7');
});
const server = await nameServer(name => (name.includes('slow') ? slow : NAMES[name]));
const folder = mkdtempSync(join(tmpdir(), 'warren-names-'));
const [hostsFile, resolverFile] = [join(folder, 'hosts'), join(folder, 'resolv.conf')];
writeFileSync(hostsFile, '# 127.0.0.8 listed.test\n127.0.0.1\tother Listed.test # a comment\n');
writeFileSync(resolverFile, 'search own.test cluster.test\noptions timeout:1 ndots:2\n');

const names = new NameResolver(new SystemClock(), {
  hostsFile,
  resolverFile,
  servers: [server.address],
  system: async name => {
    if (name !== 'printer.local') throw new Error(`ENOTFOUND ${name}`);
    return ['127.0.0.9'];
  },
});

afterAll(() => {
  server.close();
  rmSync(folder, { recursive: true });
});

it.each([
  ['listed.test', '127.0.0.1'],
  ['good.customer.test', '127.0.0.3'],
  ['api.shop', '127.0.0.5'],
  ['api.shop.', '127.0.0.4'],
  ['printer.local', '127.0.0.9'],
])('finds %s where the system would: %s', async (host, address) => {
  expect((await names.find(host)).first).toEqual([address]);
});

it('fails for a name that no source knows', async () => {
  await expect(names.find('none.customer.test')).rejects.toThrow('ENOTFOUND none.customer.test');
});

it('slow names do not delay others, and a slow answer for one family comes later', async () => {
  const both = await names.find('both.slow.test');
  expect(both.first).toEqual(['::1']);
  const waiting = Array.from({ length: 20 }, (_, i) => names.find(`slow-${i}.customer.test`));
  expect((await names.find('good.customer.test')).first).toHaveLength(1);
  expect((await names.find('printer.local')).first).toHaveLength(1);
  answerSlow();
  expect(await both.later).toEqual(['127.0.0.7']);
  expect((await Promise.all(waiting)).flatMap(({ first }) => first)).toHaveLength(20);
});
