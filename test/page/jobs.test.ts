import type { GetMessage } from 'amqplib';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { connect, type Warren } from '../../src/client/client.ts';
import { faultsOf } from '../harness/page/accessibility.ts';
import { countsOf, incidentIn, threeClickErrands } from '../harness/page/job-errands.ts';
import { HISTORY, startIncident } from '../harness/page/job-incident.ts';
import { go, PageTest, unfold } from '../harness/page/page-test.ts';
import { eventually } from '../harness/waiting.ts';

let test: PageTest;
let warren: Warren;

beforeAll(async () => {
  test = await PageTest.start();
  await test.http.ask('PUT', '/api/warren/additive-policies/%2F/history', HISTORY);
  warren = await connect(`127.0.0.1:${test.cluster.node('warren-0').grpc}`, { onError: () => {} });
  await startIncident(warren);
  await incidentIn(test);
});

afterAll(async () => {
  await warren?.close();
  await test.stop();
});

const rowsOf = (page: Page) => page.locator('.job-table tbody tr');
const press = (page: Page, name: string) => page.getByRole('button', { name, exact: true }).click();

describe('during an incident', () => {
  it('lists a queue and its dead-letter queue in one row, and those with failures first', async () => {
    const page = await test.open('/jobs');
    const cells = (queue: string) => page.getByRole('row', { name: queue }).getByRole('cell').allTextContents();
    await expect.poll(() => page.locator('tbody a.name').allTextContents()).toEqual(['mails', 'payouts', 'reports']);
    expect((await cells('payouts')).slice(1, 6)).toEqual(['0', '0', '40', '0', '0']);
    expect((await cells('reports')).slice(1, 6)).toEqual(['0', '1', '0', '4', '0']);
    expect((await cells('mails')).at(-1)).toBe('45 done and 15 failed attempts in 24 h');
  });

  it('has a tab for each state, and one for done jobs if the queue has a history', async () => {
    const page = await test.open('/jobs/%2F/mails');
    const tabs = page.getByRole('tab');
    await expect
      .poll(() => tabs.allTextContents())
      .toEqual(['Waiting 0', 'Running 0', 'Retrying 0', 'Scheduled 0', 'Failed 15', 'Done']);
    await expect.poll(() => rowsOf(page).count()).toBe(15);
    await page.getByRole('link', { name: 'request failed with status code 503' }).click();
    await expect.poll(() => rowsOf(page).count()).toBe(9);
    await tabs.last().click();
    await expect.poll(() => rowsOf(page).count()).toBe(45);
    await page.getByRole('link', { name: 'mail-20', exact: true }).click();
    await page.getByRole('region', { name: 'Result' }).getByText('sent to customer-20@example.com').waitFor();
    await page.getByRole('region', { name: 'Data' }).getByText('"number": 20').waitFor();
  });

  it('shows jobs on the first screen of a phone', async () => {
    const page = await test.open('/jobs/%2F/mails?tab=waiting');
    await page.setViewportSize({ width: 390, height: 664 });
    for (const name of ['Failed', 'Done']) {
      await page.getByRole('tab', { name }).click();
      const { y, height } = (await rowsOf(page).first().boundingBox())!;
      expect(y + height).toBeLessThan(664);
    }
    expect(await page.locator('main').evaluate(main => main.scrollWidth)).toBe(390);
  });

  it('fits the lists of queues into the window', async () => {
    const page = await test.open('/queues');
    await page.getByRole('link', { name: 'payouts', exact: true }).waitFor();
    for (const width of [1280, 390]) {
      await page.setViewportSize({ width, height: 800 });
      await expect.poll(() => page.locator('.table').evaluate(box => box.scrollWidth - box.clientWidth)).toBe(0);
    }
  });

  it('warns neither of a dead-letter queue without consumers nor of the idle workers of a healthy queue', async () => {
    const page = await test.open('/');
    for (const queue of ['mails.failed', 'mails']) {
      await Promise.all([
        page.waitForResponse(new RegExp(`/${queue}/explanation`)),
        page.waitForResponse(new RegExp(`work-queues/%2F/${queue}$`)),
        go(page, `/queues/%2F/${queue}`),
      ]);
      await page.getByRole('heading', { name: 'Consumers' }).waitFor();
      expect(await page.getByText(/the queue has no consumer|Why consumers get no messages/).count()).toBe(0);
    }
  });

  it.each(['light', 'dark'] as const)('is accessible in the %s theme', async colorScheme => {
    const page = await test.open('/');
    await page.emulateMedia({ colorScheme, reducedMotion: 'reduce' });
    const pages = {
      '/jobs': '.bars',
      '/jobs/%2F/mails': '.reasons',
      '/jobs/%2F/payouts': '.reasons',
      '/jobs/%2F/mails/mail-3': '.trace',
      '/jobs/%2F/payouts/payout-3': '.trace',
      '/jobs/%2F/reports/report-0': 'meter',
    };
    for (const [hash, last] of Object.entries(pages)) {
      await go(page, '/nowhere');
      await page.getByRole('heading', { name: 'Page not found' }).waitFor();
      await go(page, hash);
      await page.locator(last).first().waitFor();
      expect(await faultsOf(page), hash).toEqual([]);
    }
  });
});

describe('with jobs.work, at most three clicks after the login, the web UI', () => {
  threeClickErrands(() => test, /at .*deliverMail .*job-incident\.ts:\d+/);
});

describe('actions', () => {
  /** Fills a queue with jobs that have failed once, the even ones for one reason and the odd ones for another. */
  async function retrying(name: string, count: number): Promise<void> {
    const queue = await warren.jobs<number>(name, { retryAfterMs: 3_600_000 });
    queue.work((number, { attempt }) => {
      if (attempt === 1) throw new Error(number % 2 === 0 ? `account ${number} is locked` : 'no route');
    });
    await Promise.all(Array.from({ length: count }, (_, i) => queue.publish(i, { id: `job-${i}` })));
    await expect.poll(() => countsOf(test, name)).toMatchObject({ retrying: count });
  }

  const idsIn = (page: Page) => page.locator('.job-table td.id').allTextContents();

  it('take one reason, the ticked jobs, or one job with the keyboard alone', async () => {
    await retrying('refunds', 8);
    const page = await test.open('/jobs/%2F/refunds');
    const reason = page.locator('.reasons tr', { hasText: /account \d is locked/ });
    await reason.getByRole('button', { name: 'Retry now…' }).click();
    await page.getByRole('dialog').getByText('4 retrying').waitFor();
    expect(await page.locator('.examples li').allTextContents()).toEqual(['job-0', 'job-2', 'job-4']);
    await press(page, 'Retry 4 now');
    await expect.poll(() => idsIn(page)).toEqual(['job-1', 'job-3', 'job-5', 'job-7']);

    for (const id of ['job-1', 'job-5']) await page.getByLabel(`Select job ${id}`).check();
    await page.getByRole('toolbar').getByRole('button', { name: 'Delete…' }).click();
    await press(page, 'Delete 2');
    await expect.poll(() => idsIn(page)).toEqual(['job-3', 'job-7']);

    await page.getByRole('link', { name: 'job-7' }).focus();
    for (const key of ['Tab', 'Enter']) await page.keyboard.press(key);
    await page.getByRole('button', { name: 'Retry 1 now', disabled: false }).waitFor();
    for (const key of ['Tab', 'Tab', 'Enter']) await page.keyboard.press(key);
    await expect.poll(() => idsIn(page)).toEqual(['job-3']);
  });

  it('delete no job of which only a part of the id matches', async () => {
    await retrying('fees', 14);
    const page = await test.open('/jobs/%2F/fees');
    await page.getByLabel('Id, name or value').fill('job-1');
    await page.keyboard.press('Enter');
    await expect.poll(() => rowsOf(page).count()).toBe(5);
    await press(page, 'Delete all…');
    await press(page, 'Delete 1');
    await expect.poll(() => idsIn(page)).toEqual(['job-10', 'job-11', 'job-12', 'job-13']);
  });

  it('on the page of a job follow its state', async () => {
    await retrying('taxes', 1);
    const page = await test.open('/jobs/%2F/taxes/job-0');
    await page.getByRole('region', { name: 'State' }).getByText('account 0 is locked').waitFor();
    await press(page, 'Retry now…');
    await press(page, 'Retry 1 now');
    await page.getByRole('region', { name: 'State' }).getByText('Done', { exact: true }).waitFor();
    await expect.poll(() => page.locator('.heading button').count()).toBe(0);
  });
});

describe('the dry run of a dialog', () => {
  const dialogOf = (page: Page) => page.getByRole('dialog');
  const examplesIn = (page: Page) => page.locator('.examples li').allTextContents();
  const publish = (queue: string, ids: readonly string[]): Promise<void> =>
    test.asClient(async channel => {
      await channel.assertQueue(queue, { arguments: { 'x-track': '1h' } });
      for (const messageId of ids) channel.sendToQueue(queue, Buffer.from('{}'), { messageId });
      await channel.waitForConfirms();
    });

  it('limits an action on too many jobs for a list of positions, although more have arrived', async () => {
    const ids = Array.from({ length: 1_200 }, (_, i) => `old-${i}`);
    await publish('scans', ids);
    await expect.poll(() => countsOf(test, 'scans')).toMatchObject({ waiting: 1_200 });
    const page = await test.open('/jobs/%2F/scans');
    await press(page, 'Delete all…');
    await page.getByRole('button', { name: 'Delete 1,200' }).waitFor();
    await publish('scans', ['new-1', 'new-2']);
    await press(page, 'Delete 1,200');
    await page.getByText('Deleted 1,200 jobs').waitFor();
    await expect.poll(() => page.locator('.job-table td.id').allTextContents()).toEqual(['new-1', 'new-2']);
  });

  it('names the jobs of a purge, and limits a move', async () => {
    await publish('inbox', ['in-1', 'in-2']);
    await publish('outbox', []);
    const page = await test.open('/queues/%2F/inbox');
    await press(page, 'More');
    await page.getByRole('menuitem', { name: 'Purge…' }).click();
    await dialogOf(page).getByText('2 waiting').waitFor();
    expect(await examplesIn(page)).toEqual(['in-1', 'in-2']);
    await press(page, 'Cancel');

    await page.getByRole('button', { name: /^Move/ }).click();
    await page.getByLabel('To queue').fill('outbox');
    await dialogOf(page).getByText('2 waiting').waitFor();
    await publish('inbox', ['in-3']);
    await press(page, 'Move all 2 messages');
    await expect.poll(async () => [await test.ready('inbox'), await test.ready('outbox')]).toEqual([1, 2]);
  });

  it('names the jobs of several queues', async () => {
    for (const queue of ['tray-a', 'tray-b']) await publish(queue, [`in-${queue}`]);
    await expect.poll(() => countsOf(test, 'tray-b')).toMatchObject({ waiting: 1 });
    const page = await test.open('/queues?name=tray-');
    for (const queue of ['tray-a', 'tray-b'])
      await page.getByRole('row', { name: queue }).getByRole('checkbox').check();
    for (const action of ['Purge…', 'Delete…']) {
      await press(page, action);
      await dialogOf(page).getByText('2 waiting').waitFor();
      expect(await examplesIn(page)).toEqual(['in-tray-a', 'in-tray-b']);
      await press(page, 'Cancel');
    }
  });

  it('counts each job that a cancellation takes, because they share the id', async () => {
    await publish('twins', ['twin', 'twin', 'twin-2']);
    await test.asClient(async channel => {
      await channel.get('twins');
      const page = await test.open('/jobs/%2F/twins?tab=running');
      await press(page, 'Cancel…');
      await dialogOf(page).getByText('1 running, 1 waiting').waitFor();
      await press(page, 'Cancel the job');
      await expect.poll(() => test.ready('twins')).toBe(1);
    });
  });
});

describe('texts of users', () => {
  it('stay text in the names, ids, reasons, data and stack traces of jobs', async () => {
    const text = '<img src=x id="injected"> ?a=b#c/%2F';
    const queue = await warren.jobs<string>(text, { attempts: 1 });
    queue.work(data => {
      throw new Error(data);
    });
    await queue.publish(text, { id: text });
    const page = await test.open('/jobs');
    await page.getByRole('link', { name: `1 failed in ${text}` }).click();
    await page.locator('.reasons').getByRole('link', { name: text }).click();
    await press(page, 'Delete all…');
    await expect.poll(() => page.locator('.examples li').allTextContents()).toEqual([text]);
    expect(await page.locator('#injected').count()).toBe(0);
    await press(page, 'Cancel');
    await page.locator('.job-table td.id a').click();
    await page.locator('.trace').getByText(text).waitFor();
    expect(await page.locator('#injected').count()).toBe(0);
  });
});

describe('ordinary queues with a common dead-letter queue', () => {
  beforeAll(() =>
    test.asClient(async channel => {
      await channel.assertQueue('parked');
      for (const queue of ['faxes', 'letters']) {
        await channel.assertQueue(queue, { deadLetterExchange: '', deadLetterRoutingKey: 'parked' });
        for (const properties of [{ messageId: `${queue}-1` }, {}]) {
          channel.sendToQueue(queue, Buffer.from(`for ${queue}`), properties);
          channel.reject((await eventually('the job', () => channel.get(queue))) as GetMessage, false);
        }
      }
      await eventually('the dead letters', async () => (await channel.checkQueue('parked')).messageCount === 4);
    }),
  );

  it('each have their own failed jobs, whose pages follow them without x-track', async () => {
    await expect.poll(() => countsOf(test, 'letters')).toMatchObject({ failed: 2 });
    const page = await test.open('/jobs/%2F/letters');
    await expect.poll(() => page.locator('.job-table code').allTextContents()).toEqual(['for letters', 'for letters']);
    await page.getByRole('link', { name: 'letters-1' }).click();
    await page.getByText('The worker has sent no stack trace.').waitFor();
    await press(page, 'Send back…');
    await press(page, 'Send 1 back');
    await page.getByRole('region', { name: 'State' }).getByText('Waiting', { exact: true }).waitFor();

    await go(page, '/jobs/%2F/letters?tab=failed');
    await page.getByRole('link', { name: 'Unnamed job' }).click();
    await page.getByRole('region', { name: 'Data' }).getByText('for letters').waitFor();
    await page.goBack();
    await press(page, 'Delete all…');
    await press(page, 'Delete 1');
    await page.getByText('No job has failed.').waitFor();
    expect(await test.ready('parked')).toBe(2);
  });
});

describe('a batch', () => {
  it('shows its progress and its failed part, which runs again from the tab "Failed"', async () => {
    const [parents, parts] = [
      await warren.jobs('exports'),
      await warren.jobs('sheets', { batches: true, attempts: 1 }),
    ];
    let isBroken = true;
    parents.work((_, job) => job.batch(parts, [0, 1, 2], { name: 'zip' }));
    parts.work(part => (part === 1 && isBroken ? Promise.reject(new Error('no such sheet')) : part));
    await parents.publish({}, { id: 'may' });
    const page = await test.open('/jobs/%2F/exports/may');
    const batch = page.getByRole('region', { name: 'Batch' });
    await batch.getByText('2 of 3 parts done, 1 failed').waitFor();
    expect(await batch.getByRole('cell').allTextContents()).toEqual(['1', '1', 'no such sheet']);
    await batch.getByRole('link', { name: '1', exact: true }).click();
    await page.getByRole('region', { name: 'State' }).getByText('on hold, until it is retried or deleted').waitFor();
    await page.getByRole('button', { name: 'Send back…' }).waitFor();

    await go(page, '/queues?name=sheets');
    const row = page.getByRole('row', { name: '1 on hold' });
    expect(await row.innerText()).not.toContain('delayed');

    isBroken = false;
    await go(page, '/');
    await unfold(page);
    await page.getByRole('listitem').filter({ hasText: 'In queue sheets' }).getByText('Inspect and send back…').click();
    await page.getByText('On hold (1)').waitFor();
    await press(page, 'Send all back…');
    await page.getByRole('button', { name: /^Send (all )?1 back$/ }).click();
    await go(page, '/jobs/%2F/exports/may');
    await batch.getByText('3 of 3 parts done').waitFor();
  });
});

describe('a viewer', () => {
  it('sees jobs and their stack traces, but no actions', async () => {
    await test.http.ask('PUT', '/api/users/viewer', { password: 'viewer', tags: 'viewer' });
    await test.http.ask('PUT', '/api/permissions/%2F/viewer', { configure: '', write: '', read: '' });
    const page = await test.open('/jobs/%2F/mails?tab=failed', test.address(), 'viewer');
    await page.getByRole('link', { name: 'mail-58' }).waitFor();
    expect(await page.getByRole('button', { name: /Send|Delete|Pause/ }).count()).toBe(0);
    await page.getByRole('link', { name: 'mail-58' }).click();
    await page.locator('.trace').waitFor();
    expect(await page.getByRole('button', { name: /Send|Delete|Cancel/ }).count()).toBe(0);
    expect(await page.getByRole('alert').count()).toBe(0);
  });
});
