import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { connect } from '../../src/client/client.ts';
import { startCutProxy } from '../harness/clients/cut-proxy.ts';
import { PageTest } from '../harness/page/page-test.ts';

let test: PageTest;

beforeAll(async () => {
  test = await PageTest.start();
});

afterAll(() => test.stop());

it('shows a leased job with its worker, and releases it', async () => {
  const proxy = await startCutProxy(test.cluster.node('warren-0').grpc);
  const warren = await connect(proxy.address, { name: 'mailer', onError() {} });
  onTestFinished(() => warren.close().then(proxy.close));
  const jobs = await warren.jobs('mails', { attempts: 1 });
  const job = await jobs.publish(1, { id: 'welcome' });
  let runs = 0;
  jobs.work((_, { signal }) => {
    if (++runs > 1) return runs;
    proxy.cut();
    return new Promise((_resolve, reject) => signal.addEventListener('abort', reject));
  });
  const page = await test.open('/queues/%2F/mails');
  const row = page.getByRole('row', { name: /mailer.*welcome/ });
  await row.getByRole('button', { name: 'Release…' }).click();
  await page.getByRole('dialog', { name: 'Take 1 job from mailer?' }).getByRole('button', { name: 'Release' }).click();
  expect(await job.result()).toBe(2);
  await page.getByRole('heading', { name: 'Leased jobs' }).waitFor({ state: 'detached' });
});
