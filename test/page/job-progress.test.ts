import { readFileSync } from 'node:fs';
import { createServer, type RequestListener, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { connect, type Message, type Warren } from '../../src/client/client.ts';
import { runSample } from '../harness/documents/samples.ts';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';
import { openPage, startBrowser } from '../harness/page/browser.ts';

let cluster: DevCluster;
let browser: Browser;
let warren: Warren;
let server: Server;

beforeAll(async () => {
  cluster = await DevCluster.start({ restartAfterMs: 500 });
  browser = await startBrowser();
});

afterAll(async () => {
  server?.closeAllConnections();
  server?.close();
  await warren?.close();
  await browser?.close();
  await cluster?.stop();
});

it('the progress bar of examples/progress goes on after the loss of each node', async () => {
  const example = (name: string) => readFileSync(join(import.meta.dirname, '../../examples/progress', name), 'utf8');
  await runSample(example('server.mjs'), {
    process: { env: { PASSWORD: 'guest' } },
    readFile: async (name: string) => example(name),
    connect: async () => {
      warren = await connect(cluster.nodes.map(({ grpc }) => `127.0.0.1:${grpc}`));
      return warren;
    },
    createServer: (listener: RequestListener) => {
      server = createServer(listener);
      return { listen: () => server.listen(0, '127.0.0.1') };
    },
  });
  const reports = warren.existingQueue('reports');
  await reports.publish('x', { messageId: '4711' });
  const { page, problems } = await openPage(browser);
  await page.goto(`http://127.0.0.1:${(server.address() as AddressInfo).port}/4711`);
  const shows = async (state: string, percent: number): Promise<void> => {
    await page.locator('output', { hasText: state }).waitFor();
    await page.locator(`progress[value="${percent}"]`).waitFor();
  };
  await shows('waiting', 0);
  const messages = reports.consume({ prefetch: 1 });
  let message: Message | undefined;
  /** A worker that has lost its connection gets the job again. */
  const save = async (percent: number): Promise<void> => {
    for (let isSaved = false; !isSaved;) {
      message ??= (await messages.next()).value!;
      isSaved = await message.saveProgress({}, { percent }).then(
        () => true,
        () => false,
      );
      if (!isSaved) message = undefined;
    }
  };
  for (const [i, { name }] of cluster.nodes.entries()) {
    await save(10 + 30 * i);
    await shows('running', 10 + 30 * i);
    cluster.kill(name);
    await save(20 + 30 * i);
    await shows('running', 20 + 30 * i);
    await cluster.allServing();
  }
  await save(99);
  message!.ack();
  await shows('done', 100);
  expect(problems).toEqual([]);
});
