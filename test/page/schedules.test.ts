import { afterAll, beforeAll, expect, it } from 'vitest';
import { PageTest } from '../harness/page/page-test.ts';

let test: PageTest;

beforeAll(async () => {
  test = await PageTest.start();
  await test.fill('reports', []);
});

afterAll(() => test.stop());

it('makes a schedule, runs it, pauses it and removes it', async () => {
  const page = await test.open('/schedules');
  await page.getByText('None yet.').waitFor();
  await page.getByRole('button', { name: 'New schedule…' }).click();
  await page.getByLabel('Name').fill('nightly');
  await page.getByLabel('Queue').fill('reprots');
  await page.getByLabel('Cron expression').fill('0 3 * * ? *');
  await page.getByLabel('Time zone').fill('BST');
  await page.getByText("There is no queue 'reprots'").waitFor();
  expect(await page.getByRole('button', { name: 'Create' }).isDisabled()).toBe(true);
  await page.getByLabel('Queue').fill('reports');
  await page.getByText('is read as Asia/Dhaka').waitFor();
  await page.getByText('Amazon EventBridge').waitFor();
  await page.getByLabel('Cron expression').fill('0 3 * * *');
  await page.getByLabel('Time zone').fill('Europe/Berlin');
  await page.getByLabel('Body').fill('daily');
  await expect.poll(() => page.getByRole('region', { name: 'Next runs' }).getByRole('listitem').count()).toBe(5);
  await page.getByRole('button', { name: 'Create' }).click();
  const row = page.getByRole('row', { name: /nightly active 0 3 \* \* \* Europe\/Berlin queue reports daily/ });
  await row.waitFor();
  await row.locator('summary').click();
  expect(await row.locator('details div').count()).toBe(4);

  await row.getByRole('button', { name: 'Run now' }).click();
  await page.getByText('Published the message of nightly.').waitFor();
  await expect.poll(() => test.ready('reports')).toBe(1);
  await row.getByRole('button', { name: 'Pause' }).click();
  await page.getByRole('row', { name: /nightly paused/ }).waitFor();
  await page.getByRole('button', { name: 'Resume' }).click();
  await row.waitFor();

  await page.setViewportSize({ width: 390, height: 800 });
  const remove = page.getByRole('button', { name: 'Remove…' });
  const { x, width } = (await remove.boundingBox())!;
  expect(x + width).toBeLessThanOrEqual(390);
  await remove.click();
  await page.getByRole('dialog').getByRole('button', { name: 'Remove' }).click();
  await page.getByText('None yet.').waitFor();
});

it('changes a schedule, and keeps its pause and the fields that the form lacks', async () => {
  const path = '/api/parameters/schedule/%2F/weekly';
  const value = {
    every: '7d',
    exchange: '',
    key: 'reports',
    'id-header': 'id',
    properties: { priority: 5, headers: { a: 'b' } },
  };
  await test.http.ask('PUT', path, { value, paused: true });
  const page = await test.open('/schedules');
  await page.getByRole('button', { name: 'Change…' }).click();
  await page.getByLabel('Repeat').selectOption('cron');
  await page.getByLabel('Cron expression').fill('0/15 * * * *');
  await page.getByLabel('Body').fill('often');
  await page.getByRole('button', { name: 'Save' }).click();
  await page.getByRole('row', { name: /weekly paused 0\/15 .* often/ }).waitFor();
  expect(Object(await test.http.get(path)).value).toEqual({
    ...value,
    every: undefined,
    cron: '0/15 * * * *',
    body: 'often',
  });
});
