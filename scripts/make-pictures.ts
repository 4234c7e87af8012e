import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs, promisify } from 'node:util';
import { assert } from '../src/lib/assert.ts';
import { HttpTestClient } from '../test/harness/clients/http-client.ts';
import { DevCluster } from '../test/harness/nodes/warren-cluster.ts';
import { signIn, startBrowser } from '../test/harness/page/browser.ts';
import { startShop } from './shop-traffic.ts';

/**
 * Makes the pictures of the web UI for the README and the manual, from three nodes with the traffic of a shop. It needs Chromium, and Celery
 * in the Python that `PYTHON` names (default: that of Debian).
 *
 *   npm run pictures -- [--seconds 180] [--out docs/operate]
 *
 * `--seconds` is the time for which the traffic runs first, and so the period of the charts.
 */
const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '180' },
    out: { type: 'string', default: join(import.meta.dirname, '../docs/operate') },
  },
});
const seconds = Number(values.seconds);
assert(seconds >= 0, '--seconds is a number');

/** `last` selects a part of the page that loads late. */
const PICTURES = [
  { name: 'overview', hash: '/', last: 'td a' },
  { name: 'topology', hash: '/topology', last: '.thing' },
  { name: 'history', hash: '/queues/%2F/jobs?tab=history', last: '.messages .result', before: runCeleryTasks },
];
const viewport = { width: 1_280, height: 800 };

async function runCeleryTasks(): Promise<void> {
  const { name, management } = cluster.nodes[0]!;
  const queue = { durable: true, arguments: { 'x-track': '7D', 'x-history-max-age': '7D' } };
  await new HttpTestClient(management).ask('PUT', '/api/queues/%2F/jobs', queue);
  const words = [
    '-B',
    join(import.meta.dirname, 'celery-shop.py'),
    cluster.url(name),
    `http://guest:guest@127.0.0.1:${management}`,
  ];
  const env = { ...process.env, PYTHONPATH: join(import.meta.dirname, '../integrations/celery/src') };
  await promisify(execFile)(process.env.PYTHON ?? '/usr/bin/python3', words, { env });
}

const browser = await startBrowser();
const cluster = await DevCluster.start();
try {
  const stop = await startShop(cluster);
  await delay(seconds * 1_000);
  const page = await browser.newPage({ viewport, deviceScaleFactor: 1.5, colorScheme: 'light', timezoneId: 'UTC' });
  const address = `http://127.0.0.1:${cluster.nodes[0]!.management}/`;
  await signIn(page, address);
  // The pointer would highlight the element under it.
  await page.mouse.move(0, 0);
  // The number of problems in the menu.
  await page.locator('nav .count').waitFor();
  for (const { name, hash, last, before } of PICTURES) {
    await before?.();
    await page.goto(`${address}#${hash}`);
    await page.locator(last).first().waitFor();
    await page.locator('.waiting').first().waitFor({ state: 'detached' });
    const path = join(values.out, `web-ui-${name}.png`);
    await page.screenshot({ path });
    console.log(path);
  }
  await stop();
} finally {
  await browser.close();
  await cluster.stop();
}
