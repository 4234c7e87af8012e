import { parseArgs } from 'node:util';
import { type ConfirmChannel, connect } from 'amqplib';
import type { Page } from 'playwright-core';
import { left } from '../harness/clients/left.ts';
import { below, type Criterion, fact, none, note, progress, runAcceptance, speed } from '../harness/load/acceptance.ts';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';
import { follow, openPage, signIn, startBrowser } from '../harness/page/browser.ts';
import { startPrefixProxy } from '../harness/page/prefix-proxy.ts';
import { declareRetries } from '../harness/page/staged-retries.ts';
import { processorSeconds } from '../harness/process/process-resources.ts';
import { delay, eventually, nowMs } from '../harness/waiting.ts';

/**
 * The web UI in headless Chromium against a real cluster: sign in, find a queue among thousands, look at a message, move
 * it, see retries as a picture, trace a route, lose a node and see it.
 *
 *   npm run long -- page [--queues 5000] [--pictures DIRECTORY]
 */
const { values } = parseArgs({
  options: { queues: { type: 'string', default: '5000' }, pictures: { type: 'string' } },
});
const QUEUES = Number(values.queues);
const LIST_MAX_MS = 500;
const CORE_SHARE_MAX = 0.02;
const MEASURED_MS = 20_000;
const DECLARED_AT_ONCE = 100;
const HOSTILE = '<script>alert(1)</script>';
const HOSTILE_PAYLOAD = '{"note":"<img src=x onerror=alert(2)>","id":12345678901234567890}';

await runAcceptance(`the web UI with ${QUEUES} queues`, async () => {
  const cluster = await DevCluster.start({});
  const browser = await startBrowser();
  try {
    await withChannel(cluster, declareAll);
    const { page, problems } = await openPage(browser);
    const address = `http://127.0.0.1:${cluster.node('warren-0').management}/`;
    const criteria = [
      await refusesWrongPassword(page, address),
      ...(await findsQueue(page, address)),
      await costsLittle(page, cluster),
      await makesQueue(page, cluster),
      await showsMessage(page),
      await movesMessage(page, cluster),
      await showsRetries(page),
      await tracesRoute(page),
      await showsLostNode(page, cluster),
      await worksBehindProxy(page, cluster.node('warren-0').management),
    ];
    for (const problem of problems) progress(problem);
    return [...criteria, none('errors, refused scripts and dialogs in the page', problems.length)];
  } finally {
    await browser.close();
    await cluster.stop();
  }
});

/** Again, if a node that is busy closes the connection: as clients do. */
function withChannel<Value>(cluster: DevCluster, run: (channel: ConfirmChannel) => Promise<Value>): Promise<Value> {
  return eventually('a client to be served', async () => {
    const client = await connect(cluster.url('warren-0'), { noDelay: true });
    client.on('error', () => {});
    try {
      return await run(await client.createConfirmChannel());
    } finally {
      await left(client);
    }
  }) as Promise<Value>;
}

async function declareAll(channel: ConfirmChannel): Promise<true> {
  progress(`declaring ${QUEUES} queues`);
  for (let i = 0; i < QUEUES; i += DECLARED_AT_ONCE) {
    const some = Array.from({ length: Math.min(DECLARED_AT_ONCE, QUEUES - i) }, (_, k) => `queue-${i + k}`);
    await Promise.all(some.map(name => channel.assertQueue(name)));
  }
  await declareRetries(channel, 'jobs');
  await channel.assertQueue(HOSTILE);
  await channel.purgeQueue(HOSTILE);
  channel.sendToQueue(HOSTILE, Buffer.from(HOSTILE_PAYLOAD), { persistent: true, headers: { [HOSTILE]: HOSTILE } });
  await channel.waitForConfirms();
  return true;
}

async function picture(page: Page, name: string): Promise<void> {
  if (values.pictures !== undefined) await page.screenshot({ path: `${values.pictures}/${name}.png` });
}

async function refusesWrongPassword(page: Page, address: string): Promise<Criterion> {
  await signIn(page, address, 'wrong');
  await page.getByText('Wrong user name or password.').waitFor();
  return fact('a wrong password is refused in words', true);
}

async function findsQueue(page: Page, address: string): Promise<Criterion[]> {
  await signIn(page, address);
  await page.getByRole('heading', { name: 'Overview' }).waitFor();
  await picture(page, 'overview');
  const startMs = nowMs();
  await page.getByRole('link', { name: 'Queues', exact: true }).click();
  await page.getByRole('link', { name: 'queue-0', exact: true }).waitFor();
  const shownMs = nowMs() - startMs;
  const rows = await page.locator('tbody tr').count();
  const wanted = `queue-${QUEUES - 1}`;
  await page.getByRole('searchbox').fill(wanted.toUpperCase());
  await page.getByText(`1 of `).waitFor();
  await page.getByRole('link', { name: wanted, exact: true }).click();
  await page.getByRole('heading', { name: wanted }).waitFor();
  await picture(page, 'queue');
  return [
    speed(below('the list of queues is there after', shownMs, LIST_MAX_MS, ' ms')),
    below('rows in the page at a time', rows, 200),
    fact('one of them is found by a part of its name', true),
  ];
}

/** The cost of an open page with the list of all queues, in addition to that of the idle nodes. */
async function costsLittle(page: Page, cluster: DevCluster): Promise<Criterion> {
  await page.getByRole('navigation', { name: 'Pages' }).getByRole('link', { name: 'Queues' }).click();
  await page.getByRole('link', { name: 'queue-0', exact: true }).waitFor();
  const open = await busiestShare(cluster);
  const { href } = new URL(page.url());
  await page.goto('about:blank');
  const closed = await busiestShare(cluster);
  await page.goto(href);
  return speed(below('share of a core that the open page costs a node', open - closed, CORE_SHARE_MAX));
}

/** The processor share of the busiest node. */
async function busiestShare(cluster: DevCluster): Promise<number> {
  const used = (): number[] => cluster.nodes.map(({ pid }) => processorSeconds(pid));
  const before = used();
  await delay(MEASURED_MS);
  return Math.max(...used().map((seconds, i) => ((seconds - before[i]!) * 1_000) / MEASURED_MS));
}

/** Declared again as the web UI was asked to make it: another queue would be refused. */
async function makesQueue(page: Page, cluster: DevCluster): Promise<Criterion> {
  await page.getByRole('navigation', { name: 'Pages' }).getByRole('link', { name: 'Queues' }).click();
  await page.getByRole('button', { name: 'New queue' }).click();
  await page.getByLabel('Name', { exact: true }).fill('made');
  for (const argument of ['x-consumer-timeout', 'x-overflow']) {
    await page.getByLabel('Add a setting').selectOption(argument);
  }
  await page.getByLabel('Consumer timeout (seconds)').fill('1.5');
  await page.getByLabel('Overflow value').selectOption('reject-publish');
  await picture(page, 'new-queue');
  await page.getByRole('button', { name: 'Create' }).click();
  await page.getByText('Created made.').waitFor();
  const asked = { 'x-consumer-timeout': 1_500, 'x-overflow': 'reject-publish' };
  const made = await withChannel(cluster, channel => channel.assertQueue('made', { arguments: asked }));
  return fact('a queue is made with the settings that were chosen', made.queue === 'made');
}

/** Twice, so that it would be seen if the first look had changed something. */
async function showsMessage(page: Page): Promise<Criterion> {
  await page.goto(`${page.url().split('#')[0]}#/queues/%2F/${encodeURIComponent(HOSTILE)}?tab=messages`);
  await page.locator('.messages summary').click();
  const laidOut = page.locator('.message pre');
  await laidOut.waitFor();
  const text = await laidOut.innerText();
  await page.getByRole('button', { name: 'Refresh' }).click();
  await page.locator('.messages summary').waitFor();
  const isMarked = await page.getByText('redelivered').isVisible();
  await picture(page, 'message');
  const isWhole = text.includes('<img src=x onerror=alert(2)>') && text.includes('12345678901234567890');
  return fact('a message is seen as it was sent, and stays as it was', isWhole && !isMarked);
}

async function movesMessage(page: Page, cluster: DevCluster): Promise<Criterion> {
  await page.getByRole('button', { name: 'Move…' }).click();
  await page.getByLabel('To queue').fill('queue-7');
  await page.getByRole('button', { name: 'Move all 1 message' }).click();
  await page.getByRole('region', { name: 'Bulk operations' }).getByText('1 of 1').waitFor();
  const message = await withChannel(cluster, channel => channel.get('queue-7', { noAck: true }));
  return fact('it is moved to another queue', message !== false && message.content.toString() === HOSTILE_PAYLOAD);
}

async function showsRetries(page: Page): Promise<Criterion> {
  await page.goto(`${page.url().split('#')[0]}#/topology?around=queue%3Ajobs&depth=5`);
  const names = ['jobs', 'jobs.wait-1', 'jobs.wait-2', 'jobs.wait-3', 'jobs.parked'];
  for (const name of names) await page.getByRole('link', { name: new RegExp(`^${name} .*, queue$`) }).waitFor();
  const ways = await page.locator('.way.dead-letter').count();
  await picture(page, 'topology');
  return fact('retries in three stages are seen, with their dead letters', ways >= 4, `${ways} ways`);
}

async function tracesRoute(page: Page): Promise<Criterion> {
  await follow(page, 'Trace a message');
  await page.getByRole('heading', { name: 'Where would this message go?' }).waitFor();
  await page.getByLabel('Exchange').fill('jobs.failed');
  await page.getByLabel('Routing key').fill('failed-2');
  await page.getByRole('button', { name: 'Trace' }).click();
  await page.locator('.answer .health').getByRole('link', { name: 'jobs.wait-3' }).waitFor();
  await picture(page, 'trace');
  return fact('a route is traced to its queue', true);
}

async function showsLostNode(page: Page, cluster: DevCluster): Promise<Criterion> {
  await page.getByRole('link', { name: 'Overview' }).click();
  await page.getByText('All is well').waitFor();
  const startMs = nowMs();
  cluster.kill('warren-2');
  await page.getByText('Node warren-2 does not answer', { exact: true }).waitFor();
  const seenMs = nowMs() - startMs;
  await follow(page, 'Nodes and shards');
  await page.getByText(/^It has been down since \d/).waitFor();
  await picture(page, 'lost-node');
  return note('a lost node is seen after, ms', seenMs);
}

async function worksBehindProxy(page: Page, port: number): Promise<Criterion> {
  const { server, address } = await startPrefixProxy('/tools/mq/', port);
  try {
    // The answer to a request of the open page could renew the cookie.
    await page.goto('about:blank');
    await page.context().clearCookies();
    await signIn(page, address);
    await page.getByRole('heading', { name: 'Overview' }).waitFor();
    return fact('it works below a path of a proxy', true);
  } finally {
    server.closeAllConnections();
    server.close();
  }
}
