// A dialog names what its action takes, and the action takes no more.

import { createServer } from 'node:http';
import { connect as connectAmqp } from 'amqplib';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { connect, PermanentError, type Warren } from '../../src/client/client.ts';
import { left } from '../harness/clients/left.ts';
import { LoopbackServer } from '../harness/nodes/loopback-server.ts';
import { countsOf } from '../harness/page/job-errands.ts';
import { PageTest } from '../harness/page/page-test.ts';

let test: PageTest;
let warren: Warren;
const calls: unknown[] = [];
const receiver = new LoopbackServer(
  createServer(({ headers }, response) => {
    calls.push(headers['webhook-id']);
    response.writeHead(204).end();
  }),
);

beforeAll(async () => {
  [test] = await Promise.all([PageTest.start({ WARREN_PUSH_HOSTS: '127.0.0.1' }), receiver.open()]);
  warren = await connect(`127.0.0.1:${test.cluster.node('warren-0').grpc}`, { onError: () => {} });
});

afterAll(async () => {
  await warren?.close();
  await Promise.all([test.stop(), receiver.close()]);
});

const press = (page: Page, name: string) => page.getByRole('button', { name, exact: true }).click();
const shown = (page: Page, text: string | RegExp) => page.getByRole('dialog').getByText(text).waitFor();
const statusOf = async (path: string) => (await test.http.ask('GET', `/api/${path}`)).status;

async function put(path: string, body?: object): Promise<void> {
  const { status, text } = await test.http.ask('PUT', `/api/${path}`, body);
  expect(status, text).toBeLessThan(300);
}

/** Adds messages to a queue, which is declared if it is missing. Their ids begin with the name of the virtual host. */
async function publish(queue: string, count: number, vhost = '/'): Promise<void> {
  const client = await connectAmqp(`${test.cluster.url('warren-0').replace(/\/$/, '')}/${encodeURIComponent(vhost)}`);
  const channel = await client.createConfirmChannel();
  await channel.assertQueue(queue);
  for (let i = 0; i < count; i++) channel.sendToQueue(queue, Buffer.from('{}'), { messageId: `${vhost}-${i}` });
  await channel.waitForConfirms();
  await left(client);
}

const upload = (page: Page, name: string, definitions: unknown) =>
  page
    .getByLabel('File with definitions')
    .setInputFiles({ name, mimeType: 'application/json', buffer: Buffer.from(JSON.stringify(definitions)) });

describe('an import', () => {
  it('names its target, which is the cluster for the file of a cluster, whichever virtual host was chosen', async () => {
    await put('vhosts/chosen');
    const page = await test.open('/queues');
    await page.getByLabel('Virtual host', { exact: true }).selectOption('chosen');
    await page.keyboard.press('Control+k');
    await page.keyboard.type('Definitions');
    await page.getByRole('option', { name: /^Definitions/ }).click();
    await page.getByText('Only the virtual host chosen').waitFor();
    await upload(page, 'all.json', {
      users: [{ name: 'ada', password: 'secret', tags: [] }],
      vhosts: [{ name: 'north' }, { name: 'south' }],
      queues: ['north', 'south'].map(vhost => ({ vhost, name: `of-${vhost}` })),
    });
    await page.getByRole('dialog', { name: 'Import all.json into the whole cluster?' }).waitFor();
    await page.getByLabel('Import into').selectOption('chosen');
    await page.getByRole('dialog', { name: 'Import all.json into the virtual host chosen?' }).waitFor();
    await shown(page, 'The entries of north and south are all merged into chosen.');
    await shown(page, 'Not imported: 1 user and 2 virtual hosts.');
    expect(await page.getByRole('list', { name: 'Contents' }).innerText()).toBe('2 queues');
    await page.getByLabel('Import into').selectOption('');
    await press(page, 'Import');
    await page.getByText('Imported all.json into the whole cluster.').waitFor();
    const paths = ['users/ada', 'queues/north/of-north', 'queues/south/of-south', 'queues/chosen/of-north'];
    expect(await Promise.all(paths.map(statusOf))).toEqual([200, 200, 200, 404]);
  });

  it('into another virtual host lets webhooks and shovels read the queues of that host', async () => {
    for (const vhost of ['live', 'staging']) await put(`vhosts/${vhost}`);
    const work = {
      hook: { 'dest-uri': `http://${receiver.authority}/in` },
      mover: { 'dest-uri': 'amqp:///live', 'dest-queue': 'moved' },
    };
    for (const [name, end] of Object.entries(work)) {
      const value = { 'src-uri': 'amqp:///live', 'src-queue': name, ...end };
      await put(`parameters/shovel/live/${name}`, { value, paused: true });
      await publish(name, 3, 'live');
    }
    const page = await test.open('/definitions?vhost=staging');
    await upload(page, 'live.json', await test.http.get('/api/definitions/live'));
    await page.getByRole('dialog', { name: 'Import live.json into the virtual host staging?' }).waitFor();
    await press(page, 'Import');
    await page.getByText('Imported live.json').waitFor();
    await page.getByText(/'hook'.*it reads from vhost 'staging' instead of 'live'/).waitFor();
    for (const name of Object.keys(work)) {
      await publish(name, 1, 'staging');
      await put(`shovels/vhost/staging/${name}/resume`);
    }
    const lengthOf = async (path: string) => Object((await test.http.ask('GET', `/api/queues/${path}`)).json).messages;
    await expect.poll(() => calls).toEqual(['staging-0']);
    await expect.poll(() => Promise.all(['staging/moved', 'live/hook', 'live/mover'].map(lengthOf))).toEqual([1, 3, 3]);
  });
});

describe('sending back', () => {
  it('the matches of a number takes no job that has it in its id, or in a longer number', async () => {
    const orders = await warren.jobs<{ readonly order: number }>('orders');
    const sentBack: number[] = [];
    let isBroken = true;
    orders.work(({ order }) => {
      if (isBroken) throw new PermanentError('the shop is closed');
      sentBack.push(order);
    });
    await orders.publish({ order: 12 }, { id: '9b1d471c-3b7d-4bad-9bdd-2b0d7b3dcb6d' });
    await orders.publish({ order: 4711 }, { id: 'long' });
    await orders.publish({ order: 471 }, { id: 'meant' });
    await expect.poll(() => countsOf(test, 'orders')).toMatchObject({ failed: 3 });
    isBroken = false;
    const page = await test.open('/jobs/%2F/orders?tab=failed');
    await page.getByLabel('Id, name or value').fill('471');
    await page.keyboard.press('Enter');
    await page.getByText('1 matching job').waitFor();
    await press(page, 'Send all back…');
    await press(page, 'Send 1 back');
    await expect.poll(() => sentBack).toEqual([471]);
    await expect.poll(() => countsOf(test, 'orders')).toMatchObject({ failed: 2 });
  });
});

it('closing a consumer names the messages and queues of its whole connection', async () => {
  await Promise.all([publish('idle', 0), publish('mails', 10), publish('texts', 5)]);
  const client = await connectAmqp(test.cluster.url('warren-0'), { clientProperties: { connection_name: 'worker' } });
  client.on('error', () => {});
  onTestFinished(() => left(client));
  for (const queue of ['idle', 'mails', 'texts']) await (await client.createChannel()).consume(queue, () => {});
  const channel = await client.createConfirmChannel();
  await channel.assertQueue('answers', { exclusive: true });
  channel.sendToQueue('answers', Buffer.from('{}'));
  await channel.waitForConfirms();
  const page = await test.open('/queues/%2F/idle');
  await press(page, 'Close worker');
  await shown(page, 'receives messages from idle, mails and texts. 15 unacknowledged messages will be requeued.');
  await shown(page, 'Its exclusive queues are deleted: answers (1 message).');
  await press(page, 'Close the connection');
  await page.getByText('Requeued 15 messages').waitFor();
  await expect.poll(() => Promise.all(['mails', 'texts'].map(queue => test.ready(queue)))).toEqual([10, 5]);
});

describe('undoing a removal', () => {
  const source = { 'src-uri': 'amqp://', 'src-queue': 'held' };
  const isPaused = async (path: string) => Object(await test.http.get(`/api/${path}`)).paused === true;

  it.each([
    ['schedule', 'schedules', 'schedules', () => ({ every: '1s', key: 'held' })],
    ['shovel', 'webhooks/%2F/undone', 'shovels', () => ({ ...source, 'dest-uri': `http://${receiver.authority}/in` })],
    ['shovel', 'shovels', 'shovels', () => ({ ...source, 'dest-uri': 'amqp://', 'dest-queue': 'taken' })],
    ['federation-upstream', 'parameters', 'federation-upstreams', () => ({ uri: 'amqp:///chosen' })],
  ])('of a %s on the page %s keeps its pause, or lets it run on', async (component, place, controls, definition) => {
    const path = `parameters/${component}/%2F/undone`;
    await put(path, { value: definition() });
    onTestFinished(async () => void (await test.http.ask('DELETE', `/api/${path}`)));
    for (const wasPaused of [false, true]) {
      const page = await test.open(`/${place}?vhost=%2F`);
      await page.locator('tr, .heading', { hasText: 'undone' }).getByRole('button', { name: 'Remove…' }).click();
      // The page does not know of this pause yet.
      if (wasPaused) await put(`${controls}/vhost/%2F/undone/pause`);
      await press(page, 'Remove');
      await press(page, 'Undo');
      await page.getByText('Undone.').waitFor();
      expect(await isPaused(path)).toBe(wasPaused);
    }
    // An application that sets it again at its start does not end the pause.
    await put(path, { value: definition() });
    expect(await isPaused(path)).toBe(true);
  });
});

it('a new queue with retries and a taken name makes nothing', async () => {
  await publish('in-use', 0);
  const page = await test.open('/queues?vhost=%2F');
  await press(page, 'New queue');
  await page.getByRole('dialog').getByLabel('Name', { exact: true }).fill('in-use');
  await page.getByLabel('Retry failed messages').check();
  await press(page, 'Create');
  await shown(page, 'A queue called in-use exists already. Nothing was changed.');
  expect(await statusOf('queues/%2F/in-use.failed')).toBe(404);
  await page.getByRole('dialog').getByLabel('Name', { exact: true }).fill('unused');
  await press(page, 'Create');
  await page.getByText('Created unused.').waitFor();
  expect(await statusOf('queues/%2F/unused.failed')).toBe(200);
});
