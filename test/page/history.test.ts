import type { ConfirmChannel, GetMessage } from 'amqplib';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { PageTest } from '../harness/page/page-test.ts';
import { eventually } from '../harness/waiting.ts';

let test: PageTest;

beforeAll(async () => {
  test = await PageTest.start();
  await test.asClient(async channel => {
    await channel.deleteQueue('log');
    await channel.assertQueue('log', { arguments: { 'x-queue-type': 'stream' } });
    for (let n = 0; n < 60; n++) {
      channel.sendToQueue('log', Buffer.from(`entry ${n}`), { headers: { customer: n % 20 } });
    }
    await channel.waitForConfirms();
  });
});

afterAll(() => test.stop());

const press = (page: Page, name: string | RegExp): Promise<void> =>
  page.getByRole('button', { name, exact: true }).click();

async function replay(page: Page, count: number, to: string): Promise<void> {
  await page.getByLabel('To queue').fill(to);
  await press(page, `Replay ${count}`);
  await page.getByRole('dialog').waitFor({ state: 'detached' });
}

it('shows when messages came, finds some, and has one with its body', async () => {
  const page = await test.open('/queues/%2F/log?tab=history');
  await page.getByText('The first 50 of 60.').waitFor();
  await press(page, 'Show more');
  await page.getByText('60 found among 60').waitFor();
  const newestFirst = Array.from({ length: 60 }, (_, n) => `entry ${59 - n}`);
  expect(await page.locator('.messages summary code').allTextContents()).toEqual(newestFirst);
  const bars = page.getByRole('figure', { name: 'Time of arrival' }).locator('button[title]:enabled');
  await page.getByLabel('In the header').fill('customer');
  await page.getByLabel('Value').fill('7');
  await page.getByLabel('Exact match').check();
  // What is typed in holds, too.
  await bars.first().click();
  await page.getByText(/^\d found among \d+\./).waitFor();
  await press(page, 'All times');
  await page.getByText('3 found among 60').waitFor();
  await page.reload();
  await page.getByText('3 found among 60').waitFor();
  await page.getByText('entry 27').click();
  await page.locator('pre', { hasText: 'entry 27' }).waitFor();
  expect(await page.locator('.messages summary code').allTextContents()).toEqual(['entry 47', 'entry 27', 'entry 7']);
});

it('names jobs, shows their results as text, and finds a job by its name', async () => {
  const laravel = JSON.stringify({ uuid: 'x'.repeat(1_500), displayName: 'App\\Jobs\\Invoice', job: 'call' });
  await test.asClient(async channel => {
    await channel.assertQueue('named', { arguments: { 'x-history-max-age': '1h', 'x-track': '1h' } });
    const headers = { task: 'shop.<b>charge', id: 'payment-1', argsrepr: '(263,)', kwargsrepr: "{'by': '<i>card'}" };
    channel.sendToQueue('named', Buffer.from('[[263], {}, {}]'), { correlationId: 'payment-1', headers });
    channel.sendToQueue('named', Buffer.from(laravel));
    await channel.waitForConfirms();
  });
  const result = { exc_type: 'KeyError', exc_message: ['<u>iban'] };
  const payload = JSON.stringify({ status: 'FAILURE', result, traceback: '', task_id: 'payment-1' });
  await test.http.ask('PUT', '/api/warren/results/%2F/named/payment-1', { payload });
  const page = await test.open('/queues/%2F/named?tab=history');
  await page.getByText("shop.<b>charge(263, by='<i>card') → KeyError: <u>iban").waitFor();
  expect(await page.locator('.messages .id').allTextContents()).toEqual(['', 'payment-1']);
  await page.getByLabel('Value').fill('jobs\\invoice');
  await page.getByLabel('Value').press('Enter');
  await page.getByText('1 found among 2').waitFor();
  expect(await page.locator('.messages .job').allTextContents()).toEqual(['App\\Jobs\\Invoice']);
});

it('gets the same messages in both orders, also in pages and from several ranges', async () => {
  const positions = async (search: object): Promise<unknown[]> => {
    const all: unknown[] = [];
    let after: unknown;
    do {
      const { json } = await test.http.ask('POST', '/api/warren/queues/%2F/log/history', { ...search, after });
      const page = json as { readonly messages: readonly { readonly position: unknown }[]; readonly next?: unknown };
      all.push(...page.messages.map(({ position }) => position));
      after = page.next;
    } while (after !== undefined);
    return all;
  };
  for (const search of [{}, { text: 'entry 1' }, { where: { customer: 0 } }, { offsets: ['0-2', 17, '50-'] }]) {
    const newestFirst = (await positions(search)).reverse();
    expect(newestFirst.length).toBeGreaterThan(2);
    for (const count of [2, 50]) expect(await positions({ ...search, count, newest_first: true })).toEqual(newestFirst);
  }
});

it('replays all that match, or those that are chosen', async () => {
  await test.fill('again', []);
  const page = await test.open('/queues/%2F/log?tab=history');
  // In whichever header.
  await page.getByLabel('Value').fill('7');
  await page.getByLabel('Exact match').check();
  await press(page, 'Find');
  await page.getByText('3 found among 60').waitFor();
  await press(page, 'Replay all 3…');
  await page.getByRole('dialog', { name: 'Replay 3 messages of log' }).getByText('7 in a header or id').waitFor();
  await replay(page, 3, 'again');
  await eventually('three messages', async () => (await test.ready('again')) === 3);
  await page.getByLabel('Choose 27', { exact: true }).check();
  await press(page, 'Replay 1 selected…');
  await page.getByText('Replay 1 message of log').waitFor();
  await replay(page, 1, 'again');
  await eventually('one more', async () => (await test.ready('again')) === 4);
  const last = await test.asClient(async channel => {
    for (let i = 0; i < 3; i++) await channel.get('again', { noAck: true });
    return channel.get('again', { noAck: true });
  });
  expect(last).toMatchObject({ content: Buffer.from('entry 27') });
});

it('is there for work queues that keep one, which get their messages again', async () => {
  await test.asClient(async channel => {
    await channel.deleteQueue('jobs');
    await channel.assertQueue('jobs', { arguments: { 'x-history-max-age': '1D' } });
    for (const job of ['one', 'two']) channel.sendToQueue('jobs', Buffer.from(job));
    await channel.waitForConfirms();
    await channel.purgeQueue('jobs');
  });
  const page = await test.open('/queues/%2F/jobs');
  await page.getByRole('tab', { name: 'History' }).click();
  await page.getByText('2 found among 2').waitFor();
  await press(page, 'Replay all 2…');
  await press(page, 'Replay 2');
  await page.getByRole('region', { name: 'Bulk operations' }).getByText('2 of 2').waitFor();
  expect(await test.ready('jobs')).toBe(2);
  await test.fill('plain', []);
  const other = await test.open('/queues/%2F/plain?tab=history');
  await other.getByText("queue 'plain' has no history").waitFor();
});

it('replays with the filter on the screen, and leaves out jobs that still wait, unless asked', async () => {
  await test.asClient(async channel => {
    await channel.assertQueue('owed', { arguments: { 'x-history-max-age': '1h', 'x-track': '1h' } });
    const send = (id: string) => channel.sendToQueue('owed', Buffer.from(id), { messageId: id });
    for (const id of ['paid-1', 'other']) send(id);
    await channel.waitForConfirms();
    await channel.purgeQueue('owed');
    send('paid-2');
    await channel.waitForConfirms();
  });
  const page = await test.open('/queues/%2F/owed?tab=history');
  await page.getByText('3 found among 3').waitFor();
  await page.getByLabel('Text in the body').fill('paid');
  await press(page, 'Replay all that match…');
  await page.getByText('1 job still waits or runs, and would run twice.').waitFor();
  await page.getByLabel('Also replay this job').check();
  await page.getByRole('button', { name: 'Replay 2', exact: true }).waitFor();
  await page.getByLabel('Also replay this job').uncheck();
  // The job that the dialog leaves out ends before the replay begins.
  await test.asClient(channel => channel.get('owed', { noAck: true }));
  await press(page, 'Replay 1');
  await page.getByRole('region', { name: 'Bulk operations' }).getByText('1 of 1').waitFor();
  expect(await test.ready('owed')).toBe(1);
});

it('shows how past jobs ended, finds the failed ones, and draws the time for a job', async () => {
  await test.asClient(async channel => {
    await channel.deleteQueue('payments');
    await channel.assertQueue('payments', { arguments: { 'x-history-max-age': '1D', 'x-track': '1D' } });
    for (const messageId of ['pay 1', 'pay 2']) channel.sendToQueue('payments', Buffer.from(messageId), { messageId });
    await channel.waitForConfirms();
    const [done, failed] = [await channel.get('payments'), await channel.get('payments')];
    if (!done || !failed) throw new Error('a message is missing');
    channel.publish('', `amq.result.${done.fields.deliveryTag}`, Buffer.from('receipt 17'));
    channel.ack(done);
    channel.reject(failed, false);
    await channel.checkQueue('payments');
  });
  const page = await test.open('/queues/%2F/payments?tab=history');
  await page.getByText('2 found among 2').waitFor();
  const messages = page.locator('.messages details');
  await messages.filter({ hasText: /done in \d+ ms/ }).click();
  await page.getByText('Result: receipt 17').waitFor();
  await page.getByLabel('State').selectOption('failed');
  await press(page, 'Find');
  await page.getByText('1 found among 2').waitFor();
  await messages.filter({ hasText: /failed in \d+ ms/ }).waitFor();
  const overview = await test.open('/queues/%2F/payments');
  // The chart shows the growth between two measurements.
  await eventually('a chart of the time for a job', async () => {
    await test.asClient(async channel => {
      channel.sendToQueue('payments', Buffer.from('one more'), { messageId: 'one more' });
      await channel.waitForConfirms();
      const job = await channel.get('payments');
      if (job) channel.ack(job);
      await channel.checkQueue('payments');
    });
    return overview.getByText('Processing time').isVisible();
  });
});

const take = (channel: ConfirmChannel, queue: string): Promise<GetMessage> =>
  eventually('the job', async () => (await channel.get(queue)) || undefined);

/** Job `id` fails twice in a new queue, and is dead-lettered. */
const failTwice = (queue: string, id: string, records: object): Promise<void> =>
  test.asClient(async channel => {
    const failed = `${queue}.failed`;
    await channel.assertQueue(failed);
    await channel.assertQueue(queue, { deadLetterExchange: '', deadLetterRoutingKey: failed, arguments: records });
    channel.sendToQueue(queue, Buffer.from('invoice'), { messageId: id });
    await channel.waitForConfirms();
    for (const reason of ['bank closed', '<b>no funds</b>']) {
      const job = await take(channel, queue);
      channel.publish('', `amq.reason.${job.fields.deliveryTag}`, Buffer.from(reason));
      channel.reject(job, reason === 'bank closed');
    }
    await eventually('the dead letter', async () => (await channel.checkQueue(failed)).messageCount === 1);
  });

const eventsIn = async (page: Page): Promise<string[]> =>
  (await page.locator('.timeline li > div').allInnerTexts()).map(text =>
    text
      .replace(/after [\d.]+ m?s/, 'after TIME')
      .replace(/worker .*/, 'worker NAME')
      .replace(/\s+/g, ' '),
  );

it('has the timeline of a job that was sent back, with the attempts before that', async () => {
  await failTwice('bills', 'bill/1', { 'x-history-max-age': '1D', 'x-track': '1D' });
  await test.http.ask('POST', '/api/queues/%2F/bills.failed/redrive', {});
  await test.asClient(async channel => {
    channel.ack(await take(channel, 'bills'));
    await channel.checkQueue('bills');
  });
  await eventually('the end of the redrive', async () => (await test.ready('bills.failed')) === 0);
  const page = await test.open('/search?text=bill%2F1');
  await expect
    .poll(() => eventsIn(page))
    .toEqual([
      'Published queue bills',
      'Attempt 1 failed after TIME queue bills, worker NAME bank closed',
      'Attempt 2 failed after TIME queue bills, worker NAME <b>no funds</b>',
      'Dead-lettered to bills.failed queue bills rejected by a consumer',
      'Sent back by guest queue bills',
      'Done: attempt 1 succeeded after TIME queue bills, worker NAME',
    ]);
  expect(await page.getByText('does not record').count()).toBe(0);
});

it('has only the recorded events of a job, and says how to record the others', async () => {
  await failTwice('unrecorded', 'bill/2', {});
  const page = await test.open('/queues/%2F/unrecorded.failed?tab=messages');
  await page.locator('.messages summary').click();
  await page.getByRole('link', { name: 'Timeline' }).click();
  await page.getByText(/^Queue unrecorded does not record .* track: 7D and history-max-age: 7D/).waitFor();
  expect(await eventsIn(page)).toEqual([
    'Dead-lettered to unrecorded.failed queue unrecorded, worker NAME rejected by a consumer: <b>no funds</b>',
  ]);
});
