import { afterAll, beforeAll, expect, it } from 'vitest';
import { go, PageTest } from '../harness/page/page-test.ts';
import { eventually } from '../harness/waiting.ts';

const FAILED = 512;

let test: PageTest;

beforeAll(async () => {
  test = await PageTest.start();
  await test.asClient(async channel => {
    await channel.assertQueue('pay.dlq');
    await channel.assertQueue('pay', { deadLetterExchange: '', deadLetterRoutingKey: 'pay.dlq', messageTtl: 600_000 });
    await channel.assertQueue('latest', { maxLength: 1 });
    for (let i = 0; i < FAILED; i++) channel.sendToQueue('pay', Buffer.from('x'));
    for (const body of ['a', 'b']) channel.sendToQueue('latest', Buffer.from(body));
    for (const exchange of ['shop', 'billing', 'mail']) {
      await channel.assertExchange(exchange, 'direct');
      await channel.bindQueue('pay', exchange, 'pay');
      channel.publish(exchange, 'misspelled', Buffer.from('x'));
    }
    await channel.waitForConfirms();
    await channel.consume('pay', message => channel.reject(message!, false));
    await eventually('the dead letters', async () => (await channel.checkQueue('pay.dlq')).messageCount === FAILED);
  });
});

afterAll(() => test.stop());

it('lists problems with an icon each, folds after three, and counts all dead-lettered jobs', async () => {
  const page = await test.open('/');
  const health = page.getByRole('region', { name: 'Health' });
  const lines = health.getByRole('listitem');
  await lines.filter({ hasText: `${FAILED} jobs are dead-lettered (pay ${FAILED})` }).waitFor();
  const more = health.getByRole('button', { name: /^Show \d more problems? and 1 note$/ });
  await more.waitFor();
  expect([await lines.count(), await lines.getByRole('img', { name: 'Warning' }).count()]).toEqual([3, 3]);
  await more.click();
  await lines.last().getByRole('img', { name: 'Note' }).waitFor();
  await lines.last().getByText('Queue latest has dropped 1 message').waitFor();
  await health.getByRole('button', { name: 'Show fewer' }).click();
  await expect.poll(() => lines.count()).toBe(3);
  await page.close();
});

it.each([400, 1_280])('scrolls only the content, at a width of %d pixels', async width => {
  const page = await test.open('/');
  await page.setViewportSize({ width, height: 600 });
  const hiddenPx = (selector: string): Promise<number[]> =>
    page.evaluate(
      `(box => [box.scrollWidth - box.clientWidth, box.scrollHeight - box.clientHeight])(document.querySelector('${selector}'))`,
    );
  for (const [hash, last, isLong] of [
    ['/', '.problems li', true],
    ['/nodes', '.shards', true],
    ['/queues/%2F/pay.dlq?tab=messages', '.messages details', true],
    ['/queues', 'tr[data-row]', false],
    ['/topology', '.thing', false],
  ] as const) {
    await go(page, hash);
    await page.locator(last).first().waitFor();
    expect([hash, await hiddenPx('html')]).toEqual([hash, [0, 0]]);
    expect([hash, (await hiddenPx('main'))[1]! > 0]).toEqual([hash, isLong]);
  }
  await page.close();
});

it.each([400, 1_280])('keeps the figures of a node in its card, at a width of %d pixels', async width => {
  const page = await test.open('/nodes');
  await page.setViewportSize({ width, height: 600 });
  const card = page.getByRole('article').first();
  await card.getByText(/^pay\.dlq: .* for waiting messages/).waitFor();
  await expect.poll(() => card.evaluate(box => box.scrollWidth - box.clientWidth)).toBe(0);
  await page.close();
});

it('names pages in the title of the tab', async () => {
  const page = await test.open('/');
  for (const [hash, title] of Object.entries({
    '/': 'Overview',
    '/vhosts': 'Virtual hosts',
    '/topology/%2F': 'Topology',
    '/queues/%2F/pay': 'pay – Queues',
    '/users/guest': 'guest – Users',
    '/nowhere': 'Page not found',
  })) {
    await go(page, hash);
    await expect.poll(() => page.title()).toMatch(new RegExp(`^(\\(\\d+\\) )?${title} – Warren$`));
  }
  await page.close();
});

it('shows settings with their units, and dates in one format', async () => {
  await test.http.ask('PUT', '/api/policies/%2F/short', { pattern: '^none$', definition: { 'message-ttl': 60 } });
  const page = await test.open('/queues/%2F/pay?tab=settings');
  await page.getByRole('row', { name: 'x-message-ttl 600,000 ms (10 min) argument' }).waitFor();
  await go(page, '/policies');
  await page.getByText('message-ttl: 60 ms').waitFor();
  for (const [hash, name] of [
    ['/audit', 'Events'],
    ['/failed', 'Reasons in pay.dlq'],
  ] as const) {
    await go(page, hash);
    await page
      .getByRole('table', { name })
      .getByText(/^\d\d? [A-Z][a-z]+ \d{4}, \d\d:\d\d:\d\d \S+$/)
      .first()
      .waitFor();
  }
  await page.close();
});
