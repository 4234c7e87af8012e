import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { connect } from '../../src/client/client.ts';
import { assert } from '../../src/lib/assert.ts';
import { DevCluster } from '../../test/harness/nodes/warren-cluster.ts';
import { signIn, startBrowser } from '../../test/harness/page/browser.ts';
import { failedOrder, startCelery } from '../../test/harness/page/celery-order.ts';
import { startPayouts } from './payouts.ts';
import { startShop } from './shop-traffic.ts';

/**
 * Makes the pictures of the web UI for the README and the manual, from a cluster with the traffic of a shop. It needs Chromium and Python.
 *
 *   node scripts/pictures/make-pictures.ts [--seconds 180] [--nodes 3] [--out docs/operate]
 *
 * `--seconds` is the time for which the traffic runs first, and so the period of the charts.
 */
const ROOT = join(import.meta.dirname, '../..');
const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '180' },
    nodes: { type: 'string', default: '3' },
    out: { type: 'string', default: join(ROOT, 'docs/operate') },
  },
});
const seconds = Number(values.seconds);
assert(seconds >= 0, '--seconds is a number');

/** `open` returns the address of the page. `last` selects a part of it that loads late. With `from`, the picture begins at that part. */
const PICTURES = [
  { name: 'overview', open: async () => '/', last: 'td a' },
  { name: 'topology', open: async () => '/topology', last: '.thing' },
  { name: 'jobs', open: async () => '/jobs', last: 'a.jobs.is-retrying', height: 460 },
  { name: 'job', open: async () => '/jobs/%2F/payouts/payout-203', last: '.trace' },
  { name: 'history', open: runCeleryTasks, last: '.messages .result' },
  { name: 'workflow', open: runOrder, last: 'body:has(.workflow) .timeline .is-plain', from: '.workflow' },
];
const viewport = { width: 1_280, height: 800 };

async function runCeleryTasks(): Promise<string> {
  const { ended } = await startCelery(cluster, 'celery-shop.py');
  await ended;
  return '/queues/%2F/jobs?tab=history';
}

async function runOrder(): Promise<string> {
  const { lastId, stop } = await failedOrder(cluster);
  // The worker rejects the task after it has stored the result.
  await delay(1_000);
  stop();
  return `/search/%2F/${lastId}`;
}

const browser = await startBrowser();
const cluster = await DevCluster.start({ nodes: Number(values.nodes) });
const warren = await connect(`127.0.0.1:${cluster.nodes[0]!.grpc}`, { onError: () => {} });
const stop = await startShop(cluster);
try {
  await startPayouts(warren);
  await delay(seconds * 1_000);
  const page = await browser.newPage({ viewport, deviceScaleFactor: 1.5, colorScheme: 'light', timezoneId: 'UTC' });
  const address = `http://127.0.0.1:${cluster.nodes[0]!.management}/`;
  // Stack traces would show where this checkout is.
  await page.route('**/stack-trace', async route => {
    const response = await route.fetch();
    await route.fulfill({ response, body: (await response.text()).replaceAll(ROOT, '/srv/shop') });
  });
  await signIn(page, address);
  // The pointer would highlight the element under it.
  await page.mouse.move(0, 0);
  // The number of problems in the menu.
  await page.locator('nav .count').waitFor();
  for (const { name, open, last, from, height = viewport.height } of PICTURES) {
    await page.setViewportSize({ ...viewport, height });
    await page.goto(`${address}#${await open()}`);
    await page.locator(last).first().waitFor();
    await page.locator('.waiting').first().waitFor({ state: 'detached' });
    const path = join(values.out, `web-ui-${name}.png`);
    if (from === undefined) await page.screenshot({ path });
    else {
      await page.locator(from).evaluate(part => part.scrollIntoView());
      const { x, y, width } = (await page.locator(from).boundingBox())!;
      const top = Math.max(0, y - 8);
      await page.screenshot({ path, clip: { x: x - 16, y: top, width: width + 32, height: height - top } });
    }
    console.log(path);
  }
} finally {
  await stop();
  await warren.close();
  await browser.close();
  await cluster.stop();
}
