import { afterAll, beforeAll, expect, it } from 'vitest';
import { connect } from '../../src/client/client.ts';
import { startCeleryIncident } from '../harness/page/job-incident.ts';
import { PageTest } from '../harness/page/page-test.ts';
import { eventually } from '../harness/waiting.ts';

let test: PageTest;
let stopCelery: (() => void) | undefined;

const countsIn = (vhost: string, queue: string) =>
  test.http.get(`/api/warren/work-queues/${encodeURIComponent(vhost)}/${queue}`);

const hasCounts = (vhost: string, queue: string, counts: object) =>
  eventually(`the jobs of ${queue}`, async () => {
    expect(await countsIn(vhost, queue)).toMatchObject(counts);
    return true;
  });

beforeAll(async () => {
  test = await PageTest.start();
  await test.http.ask('PUT', '/api/vhosts/shop', {});
  await test.http.ask('PUT', '/api/permissions/shop/guest', { configure: '.*', write: '.*', read: '.*' });
  const { name, grpc, management } = test.cluster.node('warren-0');
  // The first virtual host has a queue and a job with the same names.
  const first = await connect(`127.0.0.1:${grpc}`);
  await (await first.jobs<string>('mails')).publish('of the first host', { id: 'mail-58' });
  await first.close();
  const shop = await connect(`127.0.0.1:${grpc}`, { vhost: 'shop' });
  const api = `http://guest:guest@127.0.0.1:${management}/shop`;
  stopCelery = await startCeleryIncident(shop, `${test.cluster.url(name)}/shop`, api);
  await shop.close();
  await hasCounts('shop', 'mails', { failed: 15, waiting: 0, running: 0 });
  await hasCounts('shop', 'payouts', { retrying: 40 });
});

afterAll(() => {
  stopCelery?.();
  return test.stop();
});

it("shows and deletes a Celery task of the second virtual host, and leaves the first one's job with its id", async () => {
  const page = await test.open('/search?text=mail-58');
  await page
    .getByRole('region', { name: 'Dead-lettered to mails.failed' })
    .getByRole('link', { name: 'Open job' })
    .click();
  await page.getByRole('heading', { name: 'Jobs / shop / mails / send_mail' }).waitFor();
  await page.getByRole('region', { name: 'Stack trace' }).getByText('in deliver_mail').waitFor();
  await page.getByRole('button', { name: 'Delete…' }).click();
  await page.getByRole('button', { name: 'Delete 1' }).click();
  await page.getByText('Deleted 1 job.').waitFor();
  await expect.poll(() => countsIn('shop', 'mails')).toMatchObject({ failed: 14 });
  expect(await countsIn('/', 'mails')).toMatchObject({ waiting: 1 });
});

it('retries the tasks of the second virtual host', async () => {
  const page = await test.open('/jobs');
  await page.getByRole('link', { name: '40 retrying in payouts' }).click();
  for (const name of ['Retry all now…', 'Retry 40 now']) await page.getByRole('button', { name }).click();
  await page.getByText('No job waits for a retry.').waitFor();
  await expect
    .poll(() => countsIn('shop', 'payouts'))
    .toMatchObject({ waiting: 0, running: 0, retrying: 0, failed: 0 });
});
