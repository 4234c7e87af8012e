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

async function choose(page: Page, name: string): Promise<void> {
  await press(page, 'More');
  await page.getByRole('menuitem', { name }).click();
}

describe('with messages that arrive while the dialog is open,', () => {
  it('the deletion of an empty queue is refused, and shows the new count', async () => {
    await publish('growing', 0);
    const page = await test.open('/queues/%2F/growing');
    await choose(page, 'Delete…');
    await shown(page, 'No messages, no consumers.');
    await publish('growing', 30);
    await press(page, 'Delete the queue');
    await shown(page, 'now has 30 to delete instead of 0; nothing was changed');
    await shown(page, '30 messages will be deleted.');
    expect(await test.ready('growing')).toBe(30);
    // A queue that never stops growing can be deleted, too.
    await page.getByLabel('Type growing to continue').fill('growing');
    await page.getByLabel('Also delete the messages that arrive').check();
    await publish('growing', 1);
    await press(page, 'Delete the queue');
    await page.getByText('Deleted growing.').waitFor();
    expect(await statusOf('queues/%2F/growing')).toBe(404);
  });

  it('a purge deletes the number on its button, which is that of its dry run', async () => {
    await publish('purged', 0);
    const page = await test.open('/queues/%2F/purged');
    await page.getByRole('button', { name: 'More' }).waitFor();
    // The page itself still shows an empty queue.
    await publish('purged', 5);
    await choose(page, 'Purge…');
    await shown(page, '5 waiting');
    await publish('purged', 40);
    await press(page, 'Delete 5 messages');
    await page.getByText('Deleted 5 messages.').waitFor();
    expect(await test.ready('purged')).toBe(40);
  });

  it('a purge of several queues leaves them, and a deletion leaves the queue that has grown', async () => {
    await Promise.all([publish('pair-a', 2), publish('pair-b', 3)]);
    const page = await test.open('/queues?filter=pair-');
    const act = async (action: string, messages: number): Promise<void> => {
      for (const queue of ['pair-a', 'pair-b']) await page.getByLabel(`Select ${queue}`).check();
      await press(page, `${action}…`);
      await shown(page, `${messages} messages will be deleted.`);
      await publish('pair-a', 4);
      await press(page, `${action} 2 queues`);
    };
    await act('Purge', 5);
    await page.getByText('Purged 2 queues.').waitFor();
    expect([await test.ready('pair-a'), await test.ready('pair-b')]).toEqual([4, 0]);
    await act('Delete', 4);
    await page.getByText('Deleted 1 queue.').waitFor();
    expect([await test.ready('pair-a'), await statusOf('queues/%2F/pair-b')]).toEqual([8, 404]);
  });

  it('the deletion of a virtual host is refused', async () => {
    await put('vhosts/doomed');
    await publish('jobs', 2, 'doomed');
    const page = await test.open('/vhosts');
    await page.getByRole('row', { name: 'doomed' }).getByRole('button', { name: 'Delete…' }).click();
    await shown(page, '1 queue and 2 messages will be deleted.');
    await publish('jobs', 1, 'doomed');
    await page.getByLabel('Type doomed to continue').fill('doomed');
    await press(page, 'Delete the virtual host');
    await shown(page, '1 queue and 3 messages will be deleted.');
    expect(await statusOf('queues/doomed/jobs')).toBe(200);
    await press(page, 'Delete the virtual host');
    await page.getByText('Deleted doomed.').waitFor();
  });

  it('the deletion of an exchange that delays them is refused', async () => {
    await put('exchanges/%2F/later', {
      type: 'x-delayed-message',
      durable: true,
      arguments: { 'x-delayed-type': 'fanout' },
    });
    const page = await test.open('/exchanges/%2F/later');
    await press(page, 'Delete…');
    await page.getByRole('button', { name: 'Delete the exchange' }).click({ trial: true });
    await test.asClient(channel => {
      channel.publish('later', '', Buffer.from('{}'), { headers: { 'x-delay': 3_600_000 } });
      return channel.waitForConfirms();
    });
    await press(page, 'Delete the exchange');
    await shown(page, '1 delayed message will be deleted.');
    expect(await statusOf('exchanges/%2F/later')).toBe(200);
  });

  it('a move leaves them, even if those that it has shown are gone', async () => {
    await Promise.all([publish('left', 2), publish('right', 0)]);
    const page = await test.open('/queues/%2F/left');
    await press(page, 'Move…');
    await page.getByLabel('To queue').fill('right');
    await shown(page, '2 waiting');
    await test.asClient(channel => channel.get('left', { noAck: true }));
    await publish('left', 3);
    await press(page, 'Move all 2 messages');
    await page.getByRole('region', { name: 'Bulk operations' }).getByText('1 of 1').waitFor();
    expect([await test.ready('left'), await test.ready('right')]).toEqual([3, 1]);
  });

  it('the removal of a shovel with a queue of its own is refused', async () => {
    await put('exchanges/%2F/events', { type: 'fanout', durable: true });
    const value = { 'src-uri': 'amqp://', 'src-exchange': 'events', 'dest-uri': 'amqp://', 'dest-queue': 'copies' };
    await put('parameters/shovel/%2F/copier', { value });
    const status = () => test.http.get('/api/shovels/vhost/%2F/copier');
    await expect.poll(status).toMatchObject({ state: 'running' });
    await put('shovels/vhost/%2F/copier/pause');
    await expect.poll(() => test.http.get('/api/consumers/%2F')).toEqual([]);
    const page = await test.open('/shovels');
    await page.getByRole('row', { name: 'copier' }).getByRole('button', { name: 'Remove…' }).click();
    await page.getByRole('button', { name: 'Remove', exact: true }).click({ trial: true });
    await test.asClient(channel => {
      channel.publish('events', '', Buffer.from('{}'));
      return channel.waitForConfirms();
    });
    await press(page, 'Remove');
    await shown(page, '1 message will be deleted.');
    await press(page, 'Remove');
    await page.getByText('Removed the shovel copier.').waitFor();
  });

  it('a replay leaves them', async () => {
    await test.asClient(channel => channel.assertQueue('past', { arguments: { 'x-history-max-age': '1h' } }));
    const pass = (count: number) =>
      test.asClient(async channel => {
        for (let i = 0; i < count; i++) channel.sendToQueue('past', Buffer.from('{}'));
        await channel.waitForConfirms();
        await channel.purgeQueue('past');
      });
    await pass(2);
    const page = await test.open('/queues/%2F/past?tab=history');
    await press(page, 'Replay all 2…');
    await page.getByRole('button', { name: 'Replay 2', exact: true }).waitFor();
    await pass(3);
    await press(page, 'Replay 2');
    await page.getByRole('region', { name: 'Bulk operations' }).getByText('2 of 2').waitFor();
    expect(await test.ready('past')).toBe(2);
  });

  it('the deletion of all failed jobs leaves them', async () => {
    const bills = await warren.jobs<number>('bills');
    bills.work(() => {
      throw new PermanentError('no such account');
    });
    const fail = async (count: number, failed: number): Promise<void> => {
      for (let i = 0; i < count; i++) await bills.publish(i);
      await expect.poll(() => countsOf(test, 'bills')).toMatchObject({ failed });
    };
    await fail(3, 3);
    const page = await test.open('/jobs/%2F/bills?tab=failed');
    await press(page, 'Delete all…');
    await shown(page, '3 failed');
    await fail(1, 4);
    await press(page, 'Delete 3');
    await page.getByText('Deleted 3 jobs.').waitFor();
    expect(await test.ready('bills.failed')).toBe(1);
  });
});

describe('a policy', () => {
  it('has its loss beside the button, however long the form is, and deletes no more', async () => {
    await publish('capped', 10);
    const page = await test.open('/policies');
    await page.getByRole('button', { name: 'New…' }).first().click();
    await page.getByLabel('Name').fill('cap');
    await page.getByLabel('Pattern').fill('^capped$');
    for (const [setting, label, value] of [
      ['x-message-ttl', /^Message TTL/, '3600'],
      ['x-max-length-bytes', /bytes/, '1000000'],
      ['x-max-length', /^Maximum length$/, '2'],
    ] as const) {
      await page.getByLabel('Add a setting').selectOption(setting);
      await page.getByRole('spinbutton', { name: label }).fill(value);
    }
    const loss = page.getByText('8 messages would be deleted now.');
    await loss.waitFor();
    await page.getByRole('dialog').evaluate(dialog => dialog.scrollTo(0, 0));
    const [text, button] = [await loss.boundingBox(), await page.getByRole('button', { name: 'Create' }).boundingBox()];
    expect(button!.y + button!.height).toBeLessThan(800);
    expect(text!.y + text!.height).toBeLessThan(button!.y);
    expect(button!.y - text!.y).toBeLessThan(150);
    await publish('capped', 5);
    await press(page, 'Create');
    await shown(page, '13 messages would be deleted now.');
    expect(await test.ready('capped')).toBe(15);
    await press(page, 'Create');
    await expect.poll(() => test.ready('capped')).toBe(2);
  });

  it('is not put back by Undo if it would delete messages', async () => {
    await publish('freed', 0);
    await put('policies/%2F/narrow', { pattern: '^freed$', definition: { 'max-length': 2 } });
    const page = await test.open('/policies');
    await page.getByRole('row', { name: 'narrow' }).getByRole('button', { name: 'Remove…' }).click();
    await press(page, 'Remove');
    await page.getByText('Removed the policy narrow.').waitFor();
    await publish('freed', 5);
    await press(page, 'Undo');
    await page.getByText('was not put back: it would delete 3 messages now').waitFor();
    expect(await test.ready('freed')).toBe(5);
  });
});

describe('an import', () => {
  it('warns first of the messages that its policies delete, and deletes no more', async () => {
    await publish('trimmed', 10);
    const page = await test.open('/definitions');
    const policy = { vhost: '/', name: 'trim', pattern: '^trimmed$', definition: { 'max-length': 2 } };
    await upload(page, 'trim.json', { policies: [policy] });
    await shown(page, /\b8 messages/);
    await publish('trimmed', 1);
    await press(page, 'Import');
    await shown(page, 'Check the new numbers');
    expect(await test.ready('trimmed')).toBe(11);
    await press(page, 'Import');
    await expect.poll(() => test.ready('trimmed')).toBe(2);
  });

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
  it('three jobs with one key names the one that goes, and none while the key is taken', async () => {
    const exports = await warren.jobs<number>('exports');
    const worker = exports.work(() => Promise.reject(new PermanentError('the bank is closed')));
    for (const failed of [1, 2, 3]) {
      await exports.publish(failed, { key: 'customer-17' });
      await expect.poll(() => countsOf(test, 'exports')).toMatchObject({ failed });
    }
    await worker.stop();
    const page = await test.open('/jobs/%2F/exports?tab=failed');
    await press(page, 'Send all back…');
    await page.getByRole('dialog', { name: 'Send back 1 of 3 jobs' }).waitFor();
    await shown(page, '2 stay: the target queue takes only one job with a key at a time');
    await press(page, 'Send 1 back');
    await page.getByText('Sent back 1 job.').waitFor();
    await expect.poll(() => countsOf(test, 'exports')).toMatchObject({ waiting: 1, failed: 2 });
    await press(page, 'Send all back…');
    await shown(page, '2 stay');
    expect(await page.getByRole('button', { name: 'Send 0 back' }).isDisabled()).toBe(true);
  });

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
  await page.setViewportSize({ width: 390, height: 664 });
  await press(page, 'Close worker');
  await shown(page, 'receives messages from idle, mails and texts.');
  await shown(page, '15 unacknowledged messages will be requeued.');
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
    if (component === 'schedule') {
      await put('queues/%2F/held', { durable: true });
      onTestFinished(async () => void (await test.http.ask('DELETE', '/api/queues/%2F/held')));
    }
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

it('the deletion of an exchange names those whose alternate exchange it is', async () => {
  await put('exchanges/%2F/rest', { type: 'fanout', durable: true });
  await put('exchanges/%2F/shop', { type: 'direct', durable: true, arguments: { 'alternate-exchange': 'rest' } });
  const page = await test.open('/exchanges/%2F/rest');
  await press(page, 'Delete…');
  await shown(page, 'It is the alternate exchange of shop');
  await press(page, 'Cancel');
});

it('removes a binding with the key "."', async () => {
  await publish('dotted', 0);
  await test.asClient(channel => channel.bindQueue('dotted', 'amq.direct', '.'));
  const page = await test.open('/queues/%2F/dotted');
  await page.getByRole('button', { name: /^Unbind/ }).click();
  await press(page, 'Unbind');
  await page.getByText('Removed the binding').waitFor();
  expect(await test.http.get('/api/bindings/%2F/e/amq.direct/q/dotted')).toEqual([]);
});

it('an error quotes a string without the brackets of Erlang', async () => {
  const page = await test.open('/parameters');
  await page.getByRole('button', { name: 'New…' }).first().click();
  await page.getByLabel('Name').fill('wrong');
  await page.getByLabel('Value').fill('{"uri": "amqp://", "max-hops": "abc"}');
  await page.getByLabel('Component').fill('federation-upstream');
  await press(page, 'Create');
  await shown(page, /actually was "abc"/);
  await press(page, 'Cancel');
});
