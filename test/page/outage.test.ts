import type { Page, Request } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { connect } from '../../src/client/client.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { countsOf } from '../harness/page/job-errands.ts';
import { go, PageTest } from '../harness/page/page-test.ts';
import { eventually } from '../harness/waiting.ts';

const STORED = 214;

let test: PageTest;

beforeAll(async () => {
  test = await PageTest.start({}, { staysDown: true });
  await test.fill('orders', Array(STORED).fill('x'));
  await test.fill('parcels', Array(30).fill('x'));
  await test.fill('shipped', []);
  const warren = await connect(`127.0.0.1:${test.cluster.node('warren-0').grpc}`, { onError: () => {} });
  const mails = await warren.jobs<number>('mails', { attempts: 1 });
  mails.work(() => Promise.reject(new Error('no such mailbox')));
  for (const i of [1, 2, 3]) await mails.publish(i, { id: `mail-${i}` });
  await eventually('the failed jobs', async () => (await countsOf(test, 'mails')).failed === 3);
  await warren.close();
  await test.http.ask('PUT', '/api/warren/shared-limits/%2F/bank', { at_once: 5 });
  const value = { 'src-uri': 'amqp://', 'src-queue': 'idle', 'dest-uri': 'amqp://', 'dest-queue': 'shipped' };
  await test.http.ask('PUT', '/api/parameters/shovel/%2F/idle', { value });
});

afterAll(() => test.stop());

const press = (page: Page, name: string) => page.getByRole('button', { name, exact: true }).click();
const running = (): string[] => test.cluster.nodes.filter(node => node.running).map(({ name }) => name);

it('moves each message once, and shows the result, if the leader is lost as the user confirms', async () => {
  const leader = await test.cluster.leaderOf('parcels');
  const asked = running().find(name => name !== leader)!;
  const page = await test.open('/queues/%2F/parcels?tab=messages', test.address(asked));
  await expect.poll(() => page.locator('.messages summary').count()).toBe(30);
  await press(page, 'Move…');
  await page.getByLabel('To queue').fill('shipped');
  await page.getByRole('dialog').getByText('30 waiting').waitFor();
  test.cluster.kill(leader);
  // The node waits for the new leader, or refuses with a reason, and the user confirms again.
  const confirm = page.getByRole('button', { name: 'Move all 30 messages', disabled: false });
  await expect
    .poll(
      async () => {
        if (await confirm.isVisible()) await confirm.click();
        return page.getByRole('dialog').count();
      },
      { interval: 1_000 },
    )
    .toBe(0);
  await page.getByText('The queue is empty.').waitFor();
  const lengthOf = (queue: string) => test.asClient(channel => channel.checkQueue(queue), asked);
  expect(await lengthOf('parcels')).toMatchObject({ messageCount: 0 });
  expect(await lengthOf('shipped')).toMatchObject({ messageCount: 30 });
});

/** Each page, with a text that it shows while queues are unavailable. */
const PAGES: Readonly<Record<string, RegExp>> = {
  '/': /Longest queues\s+Some queues are unavailable/,
  '/jobs': /mails\s+unavailable/,
  '/jobs/%2F/mails?tab=failed': /This queue is unavailable/,
  '/jobs/%2F/orders': /This queue is unavailable/,
  '/jobs/%2F/mails/mail-1': /This queue is unavailable/,
  '/queues': /orders\s+unavailable/,
  '/queues?only=messages>0': /Some queues are unavailable/,
  '/queues/%2F/orders': /Unknown while the queue is unavailable/,
  '/queues/%2F/mails?tab=settings': /This queue is unavailable/,
  '/queues/%2F/orders?tab=messages': /This queue is unavailable/,
  '/failed': /Some queues are unavailable/,
  '/search?text=mail-1': /could not be searched|majority/,
  '/search/%2F/mail-1': /no answer from|majority/,
  '/topology': /orders\s+unavailable/,
  '/nodes': /is down/,
  '/policies': /– of 5|majority/,
  ...Object.fromEntries(
    'exchanges exchanges/%2F/amq.direct trace schedules webhooks shovels federation connections channels feature-flags parameters users users/guest vhosts audit definitions'
      .split(' ')
      .map(path => [`/${path}`, /./]),
  ),
};

/** What the pages would say of queues without messages, jobs or consumers. The legend of a chart may: it shows a past sample. */
const NOTHING_THERE =
  /queue is empty|No failed messages|No job (has|waits|is)|No queue (matches|holds|that)|No message contains|not found|has no consumers|fails over|no queue fills up|All is well|\b0 (messages|consumers|workers|jobs)|(Ready|Unacknowledged)\n0\b|(Waiting|Running|Retrying|Scheduled|Failed|Size|orders|shipped|mails\.failed)\s+0\b/;

const keyOf = (request: Request): string => `${request.method()} ${request.url()} ${request.postData()}`;

/** Opens each page, and calls `look` when the page has the answers to all its requests. */
async function visitAll(page: Page, look: (hash: string) => Promise<void>): Promise<void> {
  const open = new Set<Request>();
  page.on('request', request => request.url().includes('/api/') && open.add(request));
  page.on('requestfinished', request => open.delete(request));
  page.on('requestfailed', request => open.delete(request));
  const nowhere = page.getByRole('heading', { name: 'Page not found' });
  // The web UI forgets the answers that it remembers.
  await page.reload();
  for (const hash of Object.keys(PAGES)) {
    await nowhere.waitFor();
    await go(page, hash);
    await nowhere.waitFor({ state: 'detached' });
    const isLoaded = async () => !(await page.locator('main').innerText()).includes('Loading…') && open.size === 0;
    await eventually(hash, isLoaded);
    await look(hash);
    await go(page, '/nowhere');
  }
}

// A node without a majority answers for some seconds, without the counts of queues, and then refuses each request. That is too short to
// open all pages. So the test sends all their requests at once, and the browser gets these answers afterwards.
it('shows no count that was never true on any page, with two of three nodes down', async () => {
  const [last, ...others] = running();
  const page = await test.open('/nowhere', test.address(last));
  const requests = new Map<string, Request>();
  page.on('request', request => request.url().includes('/api/') && requests.set(keyOf(request), request));
  await visitAll(page, async () => {});

  // A node that refuses all requests refuses the session, too, and the browser would show only the login.
  const session = await page.request.fetch([...requests.values()].find(request => request.url().endsWith('/session'))!);
  for (const name of others) test.cluster.kill(name);
  const http = new HttpTestClient(test.cluster.node(last!).management);
  await eventually('all shards to lose their leaders', async () => {
    const { status, json } = await http.ask('GET', '/api/warren/cluster');
    return status === 503 || (json as { shards: { leader: unknown }[] }).shards.every(({ leader }) => !leader);
  });
  const asked = Array.from(
    requests,
    async ([key, request]) => [key, await page.request.fetch(request, { timeout: 0 })] as const,
  );
  const answers = new Map(await Promise.all(asked));
  await page.route('**/api/**', route => {
    const response = route.request().url().endsWith('/session') ? session : answers.get(keyOf(route.request()));
    return response === undefined ? route.continue() : route.fulfill({ response });
  });

  const main = page.locator('main');
  await visitAll(page, async hash => {
    const settled = new RegExp(`${PAGES[hash]!.source}|This node has no majority`);
    await expect.poll(() => main.innerText(), { message: hash }).toMatch(settled);
    expect.soft(await main.innerText(), hash).not.toMatch(NOTHING_THERE);
    if (['/jobs', '/queues', '/nodes'].includes(hash))
      expect.soft(await page.locator('td.number').allInnerTexts(), hash).not.toContain('0');
  });
});
