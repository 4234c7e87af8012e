import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { PageTest } from '../harness/page/page-test.ts';

let test: PageTest;

beforeAll(async () => {
  test = await PageTest.start({ WARREN_AUDIT_KEEP: '1D' });
  for (const queue of ['orders', 'bills']) await test.fill(queue, []);
});

afterAll(() => test.stop());

it('shows who did what, and filters in the address', async () => {
  const page = await test.open('/audit');
  const rows = page.getByRole('table', { name: 'Events' }).locator('tr[data-row]');
  await rows.filter({ hasText: 'queue.created' }).first().waitFor();
  const filter = (name: string, text: string) => page.getByRole('textbox', { name }).fill(text);
  await filter('Object', 'orders');
  await filter('Event', '*.created');
  await expect.poll(() => rows.allInnerTexts()).toEqual([expect.stringMatching(/queue\.created.*guest.*orders/s)]);
  expect(page.url()).toContain('object=orders');
  await filter('User', 'alice');
  await page.getByText(/^No event matches\./).waitFor();
});

it('exports all events that match, not only those that it shows', async () => {
  // More than the HTTP API returns at once.
  const names = Array.from({ length: 1_025 }, (_, i) => `bulk-${i}`);
  await test.asClient(async channel => {
    for (const name of names) await channel.assertExchange(name, 'direct');
  });
  await expect
    .poll(() => test.http.get('/api/warren/audit?object=bulk-1024'))
    .toMatchObject({ events: [{ event: 'exchange.created' }] });
  const page = await test.open('/audit?event=exchange.created');
  const [file] = await Promise.all([page.waitForEvent('download'), page.getByRole('button', { name: 'CSV' }).click()]);
  const exported = readFileSync(await file.path(), 'utf8').match(/bulk-\d+/g)!;
  expect(exported.toSorted()).toEqual(names.toSorted());
});

it("lists a virtual host's own events under its name, and shows their details on a phone", async () => {
  await test.http.ask('PUT', '/api/vhosts/shop', { description: 'orders and their payments' });
  await test.http.ask('PUT', '/api/permissions/shop/guest', { configure: '.*', write: '.*', read: '.*' });
  const page = await test.open('/audit?vhost=shop');
  await page.getByRole('button', { name: 'vhost.created' }).waitFor();
  await page.setViewportSize({ width: 390, height: 664 });
  await page.getByRole('button', { name: 'vhost.created' }).click();
  const details = page.getByRole('dialog', { name: 'vhost.created' }).getByText('orders and their payments');
  const { x, width } = (await details.boundingBox())!;
  expect(x + width).toBeLessThanOrEqual(390);
});
