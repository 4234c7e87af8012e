import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { assert } from '../../src/lib/assert.ts';
import { DevCluster } from '../../test/harness/nodes/warren-cluster.ts';
import { signIn, startBrowser } from '../../test/harness/page/browser.ts';
import { failedOrder, startCelery } from '../../test/harness/page/celery-order.ts';
import { startShop } from './shop-traffic.ts';

/**
 * Makes the pictures of the web UI for the README and the manual, from three nodes with the traffic of a shop. It needs Chromium, and Celery
 * in the Python that `PYTHON` names (default: that of Debian).
 *
 *   npm run tool -- pictures [--seconds 180] [--out docs/operate]
 *
 * `--seconds` is the time for which the traffic runs first, and so the period of the charts.
 */
const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '180' },
    out: { type: 'string', default: join(import.meta.dirname, '../../docs/operate') },
  },
});
const seconds = Number(values.seconds);
assert(seconds >= 0, '--seconds is a number');

/** `open` returns the address of the page. `last` selects a part of it that loads late. */
const PICTURES = [
  { name: 'overview', open: async () => '/', last: 'td a' },
  { name: 'topology', open: async () => '/topology', last: '.thing' },
  { name: 'history', open: runCeleryTasks, last: '.messages .result' },
  { name: 'workflow', open: runOrder, last: 'body:has(.workflow) .timeline .is-plain' },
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
const cluster = await DevCluster.start();
const stop = await startShop(cluster);
try {
  await delay(seconds * 1_000);
  const page = await browser.newPage({ viewport, deviceScaleFactor: 1.5, colorScheme: 'light', timezoneId: 'UTC' });
  const address = `http://127.0.0.1:${cluster.nodes[0]!.management}/`;
  await signIn(page, address);
  // The pointer would highlight the element under it.
  await page.mouse.move(0, 0);
  // The number of problems in the menu.
  await page.locator('nav .count').waitFor();
  for (const { name, open, last } of PICTURES) {
    await page.goto(`${address}#${await open()}`);
    await page.locator(last).first().waitFor();
    await page.locator('.waiting').first().waitFor({ state: 'detached' });
    const path = join(values.out, `web-ui-${name}.png`);
    await page.screenshot({ path });
    console.log(path);
  }
} finally {
  await stop();
  await browser.close();
  await cluster.stop();
}
