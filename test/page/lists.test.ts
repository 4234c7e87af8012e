import type { Socket } from 'node:net';
import { type ConfirmChannel, connect } from 'amqplib';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { go, PageTest } from '../harness/page/page-test.ts';
import { eventually } from '../harness/waiting.ts';

const LONG_MS = 90_000;

/** The web UI takes the time from the answers of the node, so clients seem to have held their messages for `LONG_MS` more. */
async function letTimePass(page: Page): Promise<void> {
  await page.addInitScript(aheadMs => {
    const { get } = Headers.prototype;
    Object.assign(Headers.prototype, {
      get(name: string) {
        return name.toLowerCase() === 'date' ? new Date(Date.now() + aheadMs).toUTCString() : get.call(this, name);
      },
    });
  }, LONG_MS);
  await page.reload();
}
const LONG_NAME = 'payments.archive.europe.2026-12';

let test: PageTest;
const leave: (() => Promise<void>)[] = [];

/** A client with a name, which stays until the end. */
async function client(name: string, work: (channel: ConfirmChannel) => Promise<void>): Promise<void> {
  const connection = await connect(test.cluster.url('warren-0'), { clientProperties: { connection_name: name } });
  await work(await connection.createConfirmChannel());
  leave.push(() => connection.close());
}

beforeAll(async () => {
  test = await PageTest.start();
  await test.asClient(async channel => {
    await channel.assertQueue('payments.failed');
    await channel.assertQueue('payments', { deadLetterExchange: '', deadLetterRoutingKey: 'payments.failed' });
    channel.sendToQueue('payments.failed', Buffer.from('x'));
    await channel.waitForConfirms();
  });
  await test.fill('invoices', Array(20).fill('x'));
  await test.fill('mails', Array(15).fill('x'));
  await test.fill('tmp.1', []);
  await client('payment-worker', async channel => {
    await channel.consume('invoices', () => {});
  });
  await client('script', async channel => {
    for (let i = 0; i < 15; i++) await channel.get('mails');
  });
});

afterAll(async () => {
  for (const close of leave) await close();
  await test.stop();
});

const rowOf = (page: Page, table: string, name: string) =>
  page.getByRole('table', { name: table }).getByRole('row').filter({ hasText: name });

it('finds clients by their names, with their queues and what they hold', async () => {
  const page = await test.open('/channels');
  const other = rowOf(page, 'Channels', 'script');
  await other.waitFor();
  await page.getByRole('searchbox').fill('payment-worker');
  await other.waitFor({ state: 'detached' });
  const row = rowOf(page, 'Channels', 'payment-worker');
  await row.getByRole('cell', { name: '20', exact: true }).waitFor();
  await row.getByRole('cell', { name: /^\d+ s$/ }).waitFor();
  expect(await page.getByRole('table', { name: 'Channels' }).getByRole('row').count()).toBe(2);
  await row.getByRole('link', { name: 'invoices' }).click();
  await page.getByRole('heading', { name: 'invoices' }).waitFor();
  await page.keyboard.press('Control+k');
  await page.keyboard.type('payment-w');
  await page.getByRole('option', { name: /payment-worker.*client/ }).click();
  await page.getByRole('heading', { name: 'payment-worker' }).waitFor();
  await go(page, '/connections?filter=payment-worker');
  await rowOf(page, 'Connections', 'payment-worker').waitFor();
  await page.close();
});

it('shows a queue of several partitions once, and the partitions on its page', async () => {
  await test.asClient(async channel => {
    await channel.assertQueue('events', { arguments: { 'x-parts': 3 } });
    for (let i = 0; i < 30; i++) channel.sendToQueue('events', Buffer.from('x'));
    await channel.waitForConfirms();
  });
  const page = await test.open('/queues');
  const row = rowOf(page, 'Queues', 'events');
  await row.getByRole('cell', { name: '30', exact: true }).first().waitFor();
  expect(await row.count()).toBe(1);
  await row.getByRole('link', { name: 'events' }).click();
  await page.getByText('3 partitions').waitFor();
  const partitions = page.getByRole('table', { name: 'Partitions' }).getByRole('row').filter({ hasText: 'warren-' });
  await eventually('all parts to be shown', async () => (await partitions.count()) === 3 || undefined);
  await page.close();
});

it('says who holds messages when none is left to take', async () => {
  const page = await test.open('/queues/%2F/mails');
  await letTimePass(page);
  await page.getByText(/^script holds 15 unacknowledged messages from basic.get, the oldest for \d+ min/).waitFor();
  const taker = rowOf(page, 'Consumers', 'script');
  expect(await taker.getByRole('cell').allTextContents()).toEqual(expect.arrayContaining(['15', 'basic.get']));
  await go(page, '/queues/%2F/invoices');
  await page.getByText(/^payment-worker holds 20 unacknowledged messages, the oldest for \d+ min/).waitFor();
  await go(page, '/queues');
  await page.getByRole('button', { name: 'Oldest' }).click();
  await expect
    .poll(() => rowOf(page, 'Queues', 'invoices').getByRole('cell').allTextContents())
    .toContainEqual(expect.stringMatching(/^\d+ min/));
  await page.close();
});

it('names the client that has a message alone, and says why it gets no more', async () => {
  await test.asClient(async channel => {
    await channel.assertQueue('parcels', { arguments: { 'x-delivery-limit': 2 } });
    for (let i = 0; i < 20; i++) channel.sendToQueue('parcels', Buffer.from('x'));
    await channel.waitForConfirms();
  });
  const take = async (channel: ConfirmChannel): Promise<void> => {
    await channel.prefetch(10);
    await new Promise<void>(resolve => void channel.consume('parcels', () => resolve()));
  };
  for (let i = 0; i < 2; i++) {
    const crashing = await connect(test.cluster.url('warren-0'));
    crashing.on('error', () => {});
    await take(await crashing.createConfirmChannel());
    (crashing.connection as unknown as { stream: Socket }).stream.destroy(new Error('crash'));
    await eventually('the messages to return', () =>
      test.asClient(async channel => (await channel.checkQueue('parcels')).messageCount === 20),
    );
  }
  await client('careful', take);
  const page = await test.open('/queues/%2F/parcels');
  await letTimePass(page);
  await page.getByText(/^careful has held a possible poison message for \d+ min/).waitFor();
  await page.close();
});

it('marks the queue where dead letters lie, and shows columns that are not usual', async () => {
  const page = await test.open('/queues');
  await page.getByLabel('Which queues').selectOption('Dead-letter queues with messages');
  await page.getByText(/^1 of/).waitFor();
  await rowOf(page, 'Queues', 'payments.failed').getByText('dead letters').waitFor();
  expect(await page.getByText('dead letters', { exact: true }).count()).toBe(1);
  await page.getByText('Columns').click();
  await page.getByLabel('Column Size').check();
  await rowOf(page, 'Queues', 'payments.failed')
    .getByRole('cell', { name: /^\d+ B$/ })
    .waitFor();
  await page.close();
});

it('takes regular expressions without slashes, and says what is wrong with one', async () => {
  const page = await test.open('/queues');
  await page.getByRole('searchbox').fill('^tmp\\.');
  await page.getByText(/^1 of/).waitFor();
  await page.getByRole('searchbox').fill('tmp.x');
  await page.getByText('Between slashes it is a regular expression').waitFor();
  await page.getByRole('searchbox').fill('/tmp(/');
  const problem = page.getByRole('alert');
  await problem.waitFor();
  expect(await problem.textContent()).toBe('tmp( is not a valid regular expression: missing ).');
  await page.close();
});

it('leaves names their room, with virtual hosts and on a telephone', async () => {
  await test.http.ask('PUT', '/api/vhosts/shop', {});
  await test.http.ask('PUT', '/api/permissions/shop/guest', { configure: '.*', write: '.*', read: '.*' });
  await test.http.ask('PUT', `/api/queues/shop/${LONG_NAME}`, { durable: true });
  const page = await test.open('/queues');
  const isWhole = (): Promise<boolean> =>
    page
      .getByRole('link', { name: LONG_NAME })
      .evaluate((link: { offsetLeft: number; offsetWidth: number; offsetParent: { clientWidth: number } }) => {
        return link.offsetLeft + link.offsetWidth <= link.offsetParent.clientWidth;
      });
  await page.setViewportSize({ width: 1_280, height: 800 });
  await page.getByRole('columnheader', { name: 'Virtual host' }).waitFor();
  expect(await isWhole()).toBe(true);
  await page.setViewportSize({ width: 390, height: 800 });
  await page.getByRole('columnheader', { name: 'Unacked' }).waitFor();
  expect((await page.getByRole('searchbox').boundingBox())!.width).toBeGreaterThan(180);
  await page.close();
});

it('tells how fast exchanges are', async () => {
  const page = await test.open('/exchanges?filter=amq.fanout');
  let isOver = false;
  const publishing = test.asClient(async channel => {
    while (!isOver) {
      channel.publish('amq.fanout', '', Buffer.from('x'));
      await channel.waitForConfirms();
    }
  });
  await rowOf(page, 'Exchanges', 'amq.fanout')
    .getByRole('cell', { name: /^[1-9]/ })
    .first()
    .waitFor();
  await page.getByRole('link', { name: 'amq.fanout' }).first().click();
  await page.getByText(/in [1-9][\d,.]*\/s, out/).waitFor();
  isOver = true;
  await publishing;
  await page.close();
});

it('shows the numbers of a queue that are not 0', async () => {
  await test.fill('purged', ['x', 'x', 'x']);
  await test.fill('purged', []);
  const page = await test.open('/queues/%2F/purged');
  const panel = page.locator('.panel').filter({ has: page.getByRole('heading', { name: 'Messages that left' }) });
  await panel.getByText('Purged', { exact: true }).waitFor();
  expect(await panel.locator('b').allTextContents()).toEqual(['3']);
  expect(await page.getByRole('heading', { name: 'Dead letters' }).count()).toBe(0);
  await page.close();
});

it('says that a filter is still loading, and that numbers are old, while the network is slow', async () => {
  const page = await test.open('/queues');
  await rowOf(page, 'Queues', 'invoices').waitFor();
  let answer = (): void => {};
  const held = new Promise<void>(resolve => (answer = resolve));
  await page.route(/\/api\/queues\?/, async route => {
    await held;
    await route.continue();
  });
  await page.getByRole('searchbox').fill('mails');
  await page.getByText('Loading…').waitFor();
  await page.getByText(/^No answer from the node for \d+ s\. The data shown may be out of date\.$/).waitFor();
  await rowOf(page, 'Queues', 'invoices').waitFor();
  expect(await page.getByLabel('Select all').isDisabled()).toBe(true);
  answer();
  await rowOf(page, 'Queues', 'invoices').waitFor({ state: 'detached' });
  await rowOf(page, 'Queues', 'mails').waitFor();
  expect(await page.getByText('Loading…').count()).toBe(0);
  await page.close();
});

it('can be used with the keyboard alone', async () => {
  const page = await test.open('/queues/%2F/invoices');
  const focused = page.locator(':focus');
  await page.getByRole('tab', { name: 'Now' }).focus();
  await page.keyboard.press('ArrowRight');
  await page.keyboard.press('End');
  expect(await focused.textContent()).toBe('Settings');
  await page.getByRole('heading', { name: 'Effective settings' }).waitFor();
  await page.keyboard.press('Control+k');
  await page.keyboard.type('fail pay');
  await page.getByRole('option', { name: /payments\.failed.*queue/ }).waitFor();
  await page.keyboard.press('Escape');
  // The browser returns the focus at once, but tells the page only later that the dialog is closed.
  await page.locator('dialog.finder').waitFor({ state: 'detached' });
  await expect.poll(() => focused.textContent()).toBe('Settings');
  await page.keyboard.press('Control+k');
  await page.keyboard.type('gues');
  await page.getByRole('option', { name: /guest.*user/ }).waitFor();
  await page.keyboard.press('Enter');
  await page.getByRole('heading', { name: 'guest' }).waitFor();
  await page.reload();
  await page.getByRole('heading', { name: 'guest' }).waitFor();
  await page.keyboard.press('Tab');
  await page.getByRole('button', { name: 'Skip to the content' }).press('Enter');
  expect(await focused.evaluate(element => element.tagName)).toBe('MAIN');
  await page.close();
});

it('shows on the overview how many messages wait for a retry, and in which queues', async () => {
  await test.asClient(async channel => {
    await channel.assertQueue('calls', { arguments: { 'x-delayed-retry-min': 3_600_000 } });
    channel.sendToQueue('calls', Buffer.from('x'));
    await channel.waitForConfirms();
    await channel.consume('calls', message => channel.reject(message!, true));
    await eventually('the retry', async () => {
      const { json } = await test.http.ask('GET', '/api/queues/%2F/calls');
      return (json as { messages_resting?: number }).messages_resting === 1;
    });
  });
  const page = await test.open('/');
  await page.getByRole('link', { name: /^Delayed\s*1$/ }).click();
  await rowOf(page, 'Queues', 'calls').getByText('1 delayed').waitFor();
  expect(await page.getByRole('table', { name: 'Queues' }).getByRole('row').count()).toBe(2);
});

it('lists a queue whose name is not UTF-8', async () => {
  const queues = [{ vhost: '/', name: 'caf\udce9', durable: true, auto_delete: false, arguments: {} }];
  expect((await test.http.ask('POST', '/api/definitions', { queues })).status).toBeLessThan(300);
  const page = await test.open('/queues');
  await page.getByRole('link', { name: /^caf.$/ }).waitFor();
  await rowOf(page, 'Queues', 'invoices').waitFor();
  await page.close();
});
