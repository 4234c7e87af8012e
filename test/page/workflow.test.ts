import type { Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { RetryingWorker } from '../harness/clients/retrying-worker.ts';
import { failedOrder } from '../harness/page/celery-order.ts';
import { go, PageTest } from '../harness/page/page-test.ts';

let test: PageTest;

beforeAll(async () => {
  test = await PageTest.start();
});

afterAll(() => test.stop());

/** The job, the queue, the state, the attempts and the reason of each step. */
async function stepsIn(page: Page): Promise<string[]> {
  const rows = await page.getByRole('region', { name: 'Workflow' }).locator('tbody tr').all();
  return Promise.all(rows.map(async row => (await row.locator('td').allTextContents()).slice(0, 5).join('|')));
}

const cutOff = (page: Page, selector: string): Promise<string[]> =>
  page.evaluate(`[...document.querySelectorAll('${selector}')]
    .filter(one => one.scrollWidth > one.clientWidth).map(one => one.textContent)`);

const ready = (queue: string) => test.asClient(async channel => (await channel.checkQueue(queue)).messageCount);

it('opens an order from the id of its last task, and completes it by sending its dead letter back', async () => {
  const { lastId, stop } = await failedOrder(test.cluster);
  onTestFinished(stop);
  const page = await test.open(`/search?text=${lastId}`);
  await page.setViewportSize({ width: 1_280, height: 800 });
  await page.locator('.workflow .is-failed').waitFor();
  // The poll of the chord is listed until it has seen that the body was sent.
  await expect
    .poll(() => stepsIn(page))
    .toEqual([
      'shop.charge(4704)|jobs|done|2|retried after ConnectionError: the bank is down',
      "shop.pack(4704, 'lamp')|jobs|done|1|",
      "shop.pack(4704, 'desk')|jobs|done|1|",
      'shop.ship(4704)|jobs|done|1|',
      'shop.send_receipt(4704)|mails|failed|1|raised ValueError: the mailbox is full',
    ]);
  await page.locator('.messages .died').waitFor();
  expect(await cutOff(page, '.messages :is(.id, .died)')).toEqual([]);

  await page.getByRole('button', { name: 'Send back…' }).click();
  await page.getByRole('button', { name: 'Send 1 back' }).click();
  await page.getByText('5 jobs, all done').waitFor();

  await page.getByRole('link', { name: 'shop.charge' }).click();
  await page.getByText('Done: attempt 2 succeeded').waitFor();
  await page.locator('.timeline li', { hasText: 'Published' }).waitFor();
  const events = await page.locator('.timeline li b').allTextContents();
  expect(events.map(title => title.replace(/ after .*/, ''))).toEqual([
    'Published',
    'Attempt 1 failed',
    'Done: attempt 2 succeeded',
  ]);

  await go(page, '/queues/%2F/jobs?tab=history');
  await page.getByText(/^5 found among/).waitFor();
  expect(await page.locator('.messages .headings').innerText()).toMatch(/Offset\s+Routing key\s+Job or body\s+Id/);
  expect(await cutOff(page, '.messages .id')).toEqual([]);
  await page.getByLabel('Chord polls').check();
  await page.getByText('celery.chord_unlock').first().waitFor();
}, 120_000);

it('sends back the dead letter of the chosen row if a job has failed in two queues', async () => {
  const queues = ['invoices', 'labels'];
  await test.asClient(async channel => {
    const worker = new RetryingWorker(channel);
    await channel.assertQueue('shared.failed');
    for (const queue of queues) {
      const deadLetter = { deadLetterExchange: '', deadLetterRoutingKey: 'shared.failed' };
      await channel.assertQueue(queue, { ...deadLetter, arguments: { 'x-track': '1h', 'x-history-max-age': '1h' } });
      await worker.publish(queue, 'print-17', { correlationId: 'order-17' });
      await worker.giveUp(await worker.take(queue), 'no paper');
      await expect.poll(() => ready('shared.failed')).toBe(queues.indexOf(queue) + 1);
    }
  });
  const page = await test.open('/search?text=print-17');
  await page.locator('.workflow tr', { hasText: 'labels' }).getByRole('button', { name: 'Send back…' }).click();
  await page.getByRole('button', { name: 'Send 1 back' }).click();
  await expect.poll(() => Promise.all(queues.map(ready))).toEqual([0, 1]);
});

it('cancels a job on its page', async () => {
  await test.asClient(async channel => {
    await channel.assertQueue('reminders', { arguments: { 'x-track': '1h' } });
    await new RetryingWorker(channel).publish('reminders', 'remind-17');
  });
  const page = await test.open('/search/%2F/remind-17');
  await page.getByRole('button', { name: 'Cancel job…' }).click();
  await page.getByRole('button', { name: 'Cancel the job' }).click();
  await page.locator('.timeline li', { hasText: 'Cancelled' }).waitFor();
  expect(await page.getByRole('button', { name: 'Cancel job…' }).count()).toBe(0);
});

it('cancels only the job of one queue', async () => {
  const queues = ['letters', 'refunds'];
  await test.asClient(async channel => {
    for (const queue of queues) {
      await channel.assertQueue(queue, { arguments: { 'x-track': '1h' } });
      await new RetryingWorker(channel).publish(queue, 'order-18');
    }
  });
  const page = await test.open('/search/%2F/order-18');
  await page.getByRole('button', { name: 'Cancel job in letters…' }).click();
  await page.getByRole('button', { name: 'Cancel the job' }).click();
  await page.locator('.timeline li', { hasText: 'Cancelled' }).waitFor();
  expect(await Promise.all(queues.map(ready))).toEqual([0, 1]);
});
