import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { withBackup, writeBackup } from '../../src/cli/lib/backup-file.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

const DONE = { code: 0, error: '' };

let directory: string;
let backup: string;
let cluster: RunningCluster;
let http: HttpTestClient;

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'warren-restore-'));
  backup = join(directory, 'backup');
  cluster = await RunningCluster.start(1);
  http = new HttpTestClient(cluster.ports[0]!.management);
});

afterEach(deleteShop);

afterAll(async () => {
  await cluster.stop();
  rmSync(directory, { recursive: true, force: true });
});

const warren = (...words: readonly string[]) => runWarren(cluster, ...words);
const definitions = async () => (await warren('definitions', 'export', '--vhost', 'shop')).out;

async function deleteShop(): Promise<void> {
  expect((await http.ask('DELETE', '/api/vhosts/shop')).status).toBe(204);
}

/** Creates the virtual host `shop` with these queues, each with one message. */
async function createShop(queues: Readonly<Record<string, object>>): Promise<void> {
  expect((await http.ask('PUT', '/api/vhosts/shop', {})).status).toBe(201);
  await http.ask('PUT', '/api/permissions/shop/guest', { configure: '.*', write: '.*', read: '.*' });
  const channel = await (await cluster.connect('guest', { vhost: 'shop' })).createConfirmChannel();
  for (const [name, given] of Object.entries(queues)) {
    await channel.assertQueue(name, { arguments: given });
    channel.sendToQueue(name, Buffer.from(name));
  }
  await channel.waitForConfirms();
}

async function expectRestored(messages: string): Promise<void> {
  const before = await definitions();
  expect(await warren('backup', backup)).toMatchObject(DONE);
  await deleteShop();
  expect(await warren('restore', backup)).toMatchObject({ ...DONE, out: expect.stringMatching(`^${messages} and`) });
  expect(await definitions()).toBe(before);
}

type Document = { readonly queues: readonly { readonly name: string }[] };

/** Makes a backup with other definitions than those of the cluster, and deletes the virtual host. */
async function backUpAs(change: (document: Document) => object): Promise<void> {
  expect(await warren('backup', backup)).toMatchObject(DONE);
  await deleteShop();
  const records = { definitions: [] as Buffer[], messages: [] as Buffer[] };
  await withBackup(backup, async file => {
    for await (const { kind, bytes } of file.records()) records[kind].push(bytes);
  });
  const document = change(JSON.parse(Buffer.concat(records.definitions).toString()));
  await writeBackup(backup, async add => {
    await add('definitions', Buffer.from(JSON.stringify(document)));
    for (const bytes of records.messages) await add('messages', bytes);
  });
}

it('restores and imports all digits of long integers', async () => {
  await createShop({ jobs: { 'x-max-length': { '!': 'long', value: 2n ** 63n - 1n } } });
  await expectRestored('1 message');
  const before = await definitions();
  expect(before).toContain('9223372036854775807');
  const file = join(directory, 'definitions.json');
  writeFileSync(file, `// With a comment.\n${before}`);
  await http.ask('DELETE', '/api/queues/shop/jobs');
  expect(await warren('definitions', 'import', file, '--vhost', 'shop')).toMatchObject(DONE);
  expect(await definitions()).toBe(before);
});

it('keeps the type of a queue that is older than the default type of its virtual host', async () => {
  await createShop({ jobs: {} });
  await http.ask('PUT', '/api/vhosts/shop', { default_queue_type: 'quorum' });
  await expectRestored('1 message');
  await backUpAs(document => ({ ...document, queues: [{ vhost: 'shop', name: 'jobs' }] }));
  expect(await warren('restore', backup)).toMatchObject(DONE);
  expect(await definitions()).not.toContain('quorum');
});

it('restores a virtual host with more queues than its limit', async () => {
  await createShop({ first: {}, second: {} });
  expect((await http.ask('PUT', '/api/vhost-limits/shop/max-queues', { value: 1 })).status).toBe(204);
  await expectRestored('2 messages');
});

it('continues after a queue that has expired, and names what it leaves out', async () => {
  await createShop({ expired: {}, lasting: {} });
  await backUpAs(document => ({
    ...document,
    queues: document.queues.filter(({ name }) => name !== 'expired'),
    exchanges: [{ vhost: 'shop', name: 'odd', type: 'x-unknown' }],
  }));
  expect(await warren('restore', backup)).toEqual({
    code: 2,
    out: expect.stringMatching(/^1 message and/),
    error: expect.stringMatching(/exchange 'odd' in vhost 'shop' was not restored.*\n.*1 message .* expired/),
  });
});
