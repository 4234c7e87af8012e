import { type ConfirmChannel, connect } from 'amqplib';
import type { Browser, Page } from 'playwright-core';
import { onTestFinished } from 'vitest';
import { HttpTestClient } from '../clients/http-client.ts';
import { left } from '../clients/left.ts';
import { DevCluster } from '../nodes/warren-cluster.ts';
import { eventually } from '../waiting.ts';
import { openPage, signIn, startBrowser } from './browser.ts';

/** A cluster and a browser that looks at it, for the tests of one file. */
export class PageTest {
  readonly cluster: DevCluster;
  readonly browser: Browser;
  /** The first node's HTTP API. */
  readonly http: HttpTestClient;

  private constructor(cluster: DevCluster, browser: Browser) {
    this.cluster = cluster;
    this.browser = browser;
    this.http = new HttpTestClient(cluster.node('warren-0').management);
  }

  /**
   * `environment`: what the nodes are told. `staysDown`: a killed node is not restarted. With `PAGE_NODES=1`, there is one node, which is
   * enough for most tests.
   */
  static async start(
    environment: Readonly<Record<string, string>> = {},
    { staysDown = false } = {},
  ): Promise<PageTest> {
    const options = {
      ...(!staysDown && { restartAfterMs: 500 }),
      environment,
      nodes: Number(process.env.PAGE_NODES ?? 3),
    };
    const [cluster, browser] = await Promise.all([DevCluster.start(options), startBrowser()]);
    return new PageTest(cluster, browser);
  }

  address(node = 'warren-0', host = '127.0.0.1'): string {
    return `http://${host}:${this.cluster.node(node).management}/`;
  }

  /** Opens a new tab for a user who has signed in, at this address behind the `#`. It is closed after the test. */
  async open(hash = '/', address = this.address(), user = 'guest'): Promise<Page> {
    const { page } = await openPage(this.browser);
    // An open tab keeps sending requests, which slows down the tests that follow.
    onTestFinished(() => page.context().close());
    await signIn(page, address, user, user);
    await page.getByRole('heading', { name: 'Overview' }).waitFor();
    await go(page, hash);
    return page;
  }

  /** Does something as a client, and again if the node was too busy for it. */
  async asClient<Value>(run: (channel: ConfirmChannel) => Promise<Value>, node = 'warren-0'): Promise<Value> {
    return eventually('a client to be served', async () => {
      const client = await connect(this.cluster.url(node), { noDelay: true });
      client.on('error', () => {});
      try {
        const channel = await client.createConfirmChannel();
        channel.on('error', () => {});
        return { value: await run(channel) };
      } finally {
        await left(client);
      }
    }).then(({ value }) => value);
  }

  /** Declares a queue that has these messages alone. */
  fill(queue: string, bodies: readonly (string | Buffer)[]): Promise<void> {
    return this.asClient(async channel => {
      await channel.assertQueue(queue);
      await channel.purgeQueue(queue);
      for (const body of bodies) channel.sendToQueue(queue, Buffer.from(body), { persistent: true });
      await channel.waitForConfirms();
    });
  }

  ready(queue: string): Promise<number> {
    return this.asClient(async channel => (await channel.checkQueue(queue)).messageCount);
  }

  async stop(): Promise<void> {
    await this.browser.close();
    await this.cluster.stop();
  }
}

/** Goes to another address of the web UI, as a link does. */
export async function go(page: Page, hash: string): Promise<void> {
  await page.evaluate(`location.hash = ${JSON.stringify(hash)}`);
}

/** From now on, opens the overview's list of problems whenever it is folded. */
export async function unfold(page: Page): Promise<void> {
  await page.evaluate(`
    const open = () => document.querySelector('.problems [aria-expanded=false]')?.click();
    new MutationObserver(open).observe(document.body, { childList: true, subtree: true });
    open();
  `);
}
