import { readFileSync } from 'node:fs';
import type { GetMessage } from 'amqplib';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { connect, type Warren } from '../../src/client/client.ts';
import { faultsOf } from '../harness/page/accessibility.ts';
import { countsOf } from '../harness/page/job-errands.ts';
import { go, PageTest } from '../harness/page/page-test.ts';
import { startPrefixProxy } from '../harness/page/prefix-proxy.ts';
import { eventually } from '../harness/waiting.ts';

let test: PageTest;
let warren: Warren;

beforeAll(async () => {
  test = await PageTest.start();
  warren = await connect(`127.0.0.1:${test.cluster.node('warren-0').grpc}`, { onError: () => {} });
});

afterAll(async () => {
  await warren?.close();
  await test.stop();
});

const OLD = 'this list may be out of date';
const press = (page: Page, name: string) => page.getByRole('button', { name, exact: true }).click();
const bodiesIn = (page: Page) => page.locator('.messages summary code').allTextContents();
const idsIn = (page: Page) => page.locator('.job-table td.id').allTextContents();
const stateOf = (page: Page) => page.getByRole('region', { name: 'State', exact: true });

/** Publishes the jobs `NAME-0`, `NAME-1` and so on, which fail with these status codes, and succeed with 200. */
async function failing(name: string, codes: readonly number[], state: 'failed' | 'retrying' = 'failed') {
  const queue = await warren.jobs<number>(name, state === 'failed' ? { attempts: 1 } : { retryAfterMs: 3_600_000 });
  queue.work(code => {
    if (code !== 200) throw new Error(`Request failed with status code ${code}`);
  });
  for (const [i, code] of codes.entries()) await queue.publish(code, { id: `${name}-${i}` });
  await expect.poll(() => countsOf(test, name)).toMatchObject({ [state]: codes.length });
  return queue;
}

/** Publishes messages whose bodies are their ids, and rejects them into the dead-letter queue `letters`. */
const rejected = (queue: string, letters: string, ids: readonly string[]): Promise<void> =>
  test.asClient(async channel => {
    const { messageCount: before } = await channel.assertQueue(letters);
    await channel.assertQueue(queue, {
      deadLetterExchange: '',
      deadLetterRoutingKey: letters,
      arguments: { 'x-track': '1h' },
    });
    for (const messageId of ids) {
      channel.sendToQueue(queue, Buffer.from(messageId), { messageId });
      channel.reject((await eventually('the message', () => channel.get(queue))) as GetMessage, false);
    }
    const isThere = async () => (await channel.checkQueue(letters)).messageCount === before + ids.length;
    await eventually('the dead letters', isThere);
  });

describe('a list', () => {
  it('follows a publish, a move and a purge of its page', async () => {
    await test.fill('inbox', ['first']);
    await test.fill('outbox', []);
    const page = await test.open('/queues/%2F/inbox?tab=messages');
    await expect.poll(() => bodiesIn(page)).toEqual(['first']);
    await press(page, 'Publish…');
    await page.getByRole('dialog').getByLabel('Payload').fill('2');
    await press(page, 'Publish');
    await expect.poll(() => bodiesIn(page)).toEqual(['first', '2']);
    await press(page, 'Move…');
    await page.getByLabel('To queue').fill('outbox');
    await page.getByLabel('How many').fill('1');
    await press(page, 'Move 1');
    await expect.poll(() => bodiesIn(page)).toEqual(['2']);
    await press(page, 'More');
    await page.getByRole('menuitem', { name: 'Purge…' }).click();
    await press(page, 'Delete 1 message');
    await page.getByText('The queue is empty.').waitFor();
    expect(await page.getByText(OLD).count()).toBe(0);
  });

  it('of messages says when others have changed the queue', async () => {
    await test.fill('notes', ['a']);
    const page = await test.open('/queues/%2F/notes?tab=messages');
    await expect.poll(() => bodiesIn(page)).toEqual(['a']);
    await test.fill('notes', ['b', 'c']);
    await page.getByText(OLD).waitFor();
    await press(page, 'Load it again');
    await expect.poll(() => bodiesIn(page)).toEqual(['b', 'c']);
    expect(await page.getByText(OLD).count()).toBe(0);
  });

  it('of jobs follows the queue, and says that it is old while jobs are selected', async () => {
    const queue = await failing('bills', [402]);
    const page = await test.open('/jobs/%2F/bills');
    await expect.poll(() => idsIn(page)).toEqual(['bills-0']);
    await page.mouse.move(0, 0);
    await queue.publish(402, { id: 'bills-1' });
    await expect.poll(() => idsIn(page)).toEqual(['bills-0', 'bills-1']);
    await page.getByLabel('Select job bills-0').check();
    await queue.publish(402, { id: 'bills-2' });
    await page.getByText(OLD).waitFor();
    expect(await idsIn(page)).toEqual(['bills-0', 'bills-1']);
    await press(page, 'Load it again');
    await expect.poll(() => idsIn(page)).toEqual(['bills-0', 'bills-1', 'bills-2']);
  });

  it('gets the focus when an action removes the row of its button', async () => {
    await failing('fines', [402, 402]);
    const page = await test.open('/jobs/%2F/fines');
    await page.getByRole('row', { name: 'fines-0' }).getByRole('button', { name: 'Delete…' }).press('Enter');
    await press(page, 'Delete 1');
    await expect.poll(() => idsIn(page)).toEqual(['fines-1']);
    await page.locator('.job-tabs:focus').waitFor();
  });

  it('is loaded again if the result of an action cannot be fetched, and the page says so', async () => {
    await failing('tolls', [402, 402]);
    const page = await test.open('/jobs/%2F/tolls');
    await page.route('**/api/warren/jobs/*', route => route.abort());
    await press(page, 'Delete all…');
    await press(page, 'Delete 2');
    await page.getByText('The operation has started, but its result is unknown. The node does not answer.').waitFor();
    await page.getByText('No job has failed.').waitFor();
  });
});

describe('a row', () => {
  it('opens its own failed job, although a later job with its id is done', async () => {
    await rejected('runs', 'runs.failed', ['nightly']);
    await test.asClient(async channel => {
      channel.sendToQueue('runs', Buffer.from('later'), { messageId: 'nightly' });
      channel.ack((await eventually('the message', () => channel.get('runs'))) as GetMessage);
      await channel.close();
    });
    await expect
      .poll(() => test.http.get('/api/warren/messages/%2F/nightly?queue=runs'))
      .toMatchObject({ states: [{ state: 'done' }] });
    const page = await test.open('/jobs/%2F/runs?tab=failed');
    await page.getByRole('link', { name: 'nightly' }).click();
    await stateOf(page).getByText('Failed', { exact: true }).waitFor();
    await page.getByRole('region', { name: 'Data' }).locator('pre', { hasText: 'nightly' }).waitFor();
    await page.getByRole('link', { name: 'later job' }).waitFor();
    await press(page, 'Send back…');
    await press(page, 'Send 1 back');
    await stateOf(page).getByText('Waiting', { exact: true }).waitFor();
  });

  it('opens a failed run of a schedule with an id, after a later run is done', async () => {
    const queue = await warren.jobs<string>('reports', { attempts: 1 });
    let runs = 0;
    queue.work(() => {
      if (++runs === 1) throw new Error('the printer is on fire');
    });
    await queue.schedule('often', { every: '1s', id: 'report' }, 'sales');
    await eventually('later runs', () => runs > 2);
    await queue.unschedule('often');
    const page = await test.open('/jobs/%2F/reports?tab=failed');
    await page.locator('.job-table td.id a').click();
    await stateOf(page).getByText('the printer is on fire').waitFor();
    await page.locator('.trace').waitFor();
    await page.getByRole('button', { name: 'Send back…' }).waitFor();
  });

  it('of a search links to its job, which says when it is deleted, and then offers no cancellation', async () => {
    await failing('refunds', [402]);
    const page = await test.open('/search?text=refunds-0');
    await page.getByRole('button', { name: 'Cancel job…' }).waitFor();
    await page.getByRole('link', { name: 'Open job refunds-0' }).waitFor();
    expect(await faultsOf(page)).toEqual([]);
    await page.getByRole('link', { name: 'Open job refunds-0' }).click();
    await stateOf(page).getByText('status code 402').waitFor();
    await press(page, 'Delete…');
    await press(page, 'Delete 1');
    await stateOf(page).getByText('Deleted', { exact: true }).waitFor();
    for (const hash of ['/search/%2F/refunds-0', '/jobs/%2F/refunds/refunds-0']) {
      const other = await test.open(hash);
      await other.getByText('This job is deleted').waitFor();
      expect(await other.getByRole('button', { name: /Cancel|Send back|Delete/ }).count()).toBe(0);
    }
  });
});

describe('a failed job is not called deleted', () => {
  const isCalledDeleted = (page: Page) => page.getByText('This job is deleted').isVisible();

  it('if its dead-letter queue could not be searched', async () => {
    await failing('levies', [402]);
    const page = await test.open();
    await page.route('**/api/warren/find/*', route =>
      route.fulfill({ json: { messages: [], looked: 0, silent_queues: 1 } }),
    );
    await go(page, '/search/%2F/levies-0');
    await page.getByText('1 queue could not be searched').waitFor();
    await page.getByRole('button', { name: 'Cancel job…' }).waitFor();
    expect(await isCalledDeleted(page)).toBe(false);
  });

  it('if the user may not read its dead-letter queue', async () => {
    await failing('duties', [402]);
    await test.http.ask('PUT', '/api/users/clerk', { password: 'clerk', tags: 'management' });
    await test.http.ask('PUT', '/api/permissions/%2F/clerk', { configure: '', write: '', read: '^duties$' });
    const page = await test.open('/', test.address(), 'clerk');
    const answers = ['find', 'work-queues/%2F/duties'].map(path =>
      page.waitForResponse(one => one.url().includes(`/api/warren/${path}`)),
    );
    await go(page, '/search/%2F/duties-0');
    await Promise.all(answers);
    await page.getByText('Dead-lettered to duties.failed').waitFor();
    await page.getByText('Searching for the times').waitFor({ state: 'detached' });
    expect(await isCalledDeleted(page)).toBe(false);
  });
});

describe('reasons', () => {
  it('that differ in a status code have rows of their own, and can be found and deleted', async () => {
    await failing('charges', [402, 402, 402, ...Array(7).fill(503)], 'retrying');
    const page = await test.open('/jobs/%2F/charges');
    const cells = (index: number) => page.locator(`.reasons td:nth-child(${index})`).allInnerTexts();
    await expect
      .poll(() => cells(2))
      .toEqual(['…', '503', '402'].map(code => `Request failed with status code ${code}`));
    expect(await cells(1)).toEqual(['10', '7', '3']);
    await page.getByLabel('Id, name or value').fill('status code 503');
    await page.keyboard.press('Enter');
    await page.getByText('7 matching jobs').waitFor();
    await page.locator('.reasons tr', { hasText: 'code 402' }).getByRole('button', { name: 'Delete…' }).click();
    await press(page, 'Delete 3');
    await expect.poll(() => countsOf(test, 'charges')).toMatchObject({ retrying: 7 });
  });

  it('are loaded for five dead-letter queues, and for more on request', async () => {
    for (let i = 0; i < 6; i++) await rejected(`tray-${i}`, `tray-${i}.failed`, ['x']);
    const page = await test.open('/failed');
    const tables = page.getByRole('table', { name: /^Reasons in / });
    await page.getByText(/These are the reasons in the 5 longest of \d+ queues/).scrollIntoViewIfNeeded();
    await expect.poll(() => tables.count()).toBe(5);
    await press(page, 'Show more queues');
    await expect.poll(() => tables.count()).toBeGreaterThan(5);
  });
});

it('sends back and deletes only the jobs of one queue from a shared dead-letter queue', async () => {
  await rejected('faxes', 'parked', ['fax-1', 'fax-2', 'twin']);
  await rejected('telexes', 'parked', ['telex-1', 'twin']);
  await expect.poll(() => countsOf(test, 'telexes')).toMatchObject({ failed: 2 });
  const page = await test.open('/jobs/%2F/telexes?tab=failed');
  await expect.poll(() => idsIn(page)).toEqual(['telex-1', 'twin']);
  expect(await page.locator('.reasons td:first-child').allInnerTexts()).toEqual(['2']);
  await page.getByRole('link', { name: 'twin' }).click();
  await press(page, 'Delete…');
  await press(page, 'Delete 1');
  await stateOf(page).getByText('Deleted', { exact: true }).waitFor();
  await go(page, '/jobs/%2F/faxes?tab=failed');
  await expect.poll(() => idsIn(page)).toEqual(['fax-1', 'fax-2', 'twin']);
  await press(page, 'Send all back…');
  await press(page, 'Send 3 back');
  await page.getByText('No job has failed.').waitFor();
  expect(await Promise.all(['faxes', 'telexes', 'parked'].map(queue => test.ready(queue)))).toEqual([3, 0, 1]);
});

it('deletes nothing when the session ends inside a dialog, and after the login only what the dialog has shown', async () => {
  await rejected('drafts', 'drafts.failed', ['draft-1', 'draft-2']);
  const page = await test.open('/jobs/%2F/drafts?tab=failed');
  // The page must not notice the end of the session before the user confirms.
  await page.route(
    '**/delete-messages',
    async route => {
      const { cookie: _, ...headers } = await route.request().allHeaders();
      await page.context().clearCookies();
      await route.fulfill({ response: await route.fetch({ headers }) });
    },
    { times: 1 },
  );
  await press(page, 'Delete all…');
  await press(page, 'Delete 2');
  const login = page.getByRole('dialog', { name: 'Sign in again' });
  await login.waitFor();
  await rejected('drafts', 'drafts.failed', ['draft-3']);
  expect(await test.ready('drafts.failed')).toBe(3);
  for (const label of ['User', 'Password']) await login.getByLabel(label).fill('guest');
  await press(page, 'Sign in');
  await press(page, 'Delete 2');
  await page.getByText('Deleted 2 jobs.').waitFor();
  await expect.poll(() => idsIn(page)).toEqual(['draft-3']);
});

it('shows, downloads and sends back a job behind a path prefix, and asks for nothing outside it', async () => {
  await rejected('a/b c', 'a/b c.failed', ['x/1']);
  const { server, address } = await startPrefixProxy('/tools/mq/', test.cluster.node('warren-0').management);
  onTestFinished(() => void server.close().closeAllConnections());
  const page = await test.open('/jobs?filter=a/b', address);
  const asked: string[] = [];
  page.on('request', request => asked.push(request.url()));
  await page.reload();
  await page.getByRole('link', { name: '1 failed in a/b c' }).click();
  await page.getByRole('link', { name: 'x/1' }).click();
  const [file] = await Promise.all([page.waitForEvent('download'), press(page, 'Download')]);
  expect(readFileSync(await file.path(), 'utf8')).toBe('x/1');
  await press(page, 'Send back…');
  await press(page, 'Send 1 back');
  await stateOf(page).getByText('Waiting', { exact: true }).waitFor();
  await press(page, 'Sign out');
  await page.getByLabel('Password').waitFor();
  expect(asked.filter(url => url.startsWith('http') && !url.startsWith(address))).toEqual([]);
});

it('keeps the name of a shovel whole beside a long reason, and names no count that a paused one lacks', async () => {
  const refused = `amqp://guest:wrong@127.0.0.1:${test.cluster.node('warren-0').amqp}`;
  const value = { 'src-uri': 'amqp://', 'src-queue': 'archive', 'dest-uri': refused, 'dest-queue': 'far' };
  await test.http.ask('PUT', '/api/parameters/shovel/%2F/to-the-archive', { value });
  const page = await test.open('/shovels');
  const row = page.getByRole('row', { name: 'to-the-archive' });
  await row.locator('td:nth-child(2) .value').waitFor();
  expect((await row.getByText('to-the-archive', { exact: true }).boundingBox())!.height).toBeLessThan(30);
  await row.getByRole('button', { name: 'Pause' }).click();
  await row.getByRole('button', { name: 'Resume' }).waitFor();
  await row.getByRole('button', { name: 'Remove…' }).click();
  await page.getByRole('dialog').getByText('It is paused. Messages').waitFor();
});
