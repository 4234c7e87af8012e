import type { BrokerConnection, BrokerSession, Delivery } from '../../../src/broker/port/broker.ts';
import { assert } from '../../../src/lib/assert.ts';
import { utf8Decode } from '../../../src/lib/bytes.ts';
import { derivedUuid } from '../../../src/lib/digest.ts';
import type { Random } from '../../../src/lib/random.ts';
import { decodeMessageBlock } from '../../../src/message/message-block.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { plainPublish } from '../../harness/broker/plain-publish.ts';
import type { ShellCluster } from '../nodes/shell-cluster.ts';
import { consume, openSession } from './workers.ts';

/**
 * Changes of a few pages are published with `keepLast`, and their worker sometimes fails or pauses the queue. The promises: the last change
 * of each page is done, no change runs beside or after a newer one, and the queue delivers nothing while it waits.
 */

export const INDEX = 'index';
export const INDEX_QUEUE = { settings: { 'delivery-limit': 1_000, 'delayed-retry-min': 20 }, arguments: {} };

const PAGES = 12;
const PREFETCH = 3;
/** The clocks of the nodes run at slightly different speeds. */
const CLOCKS_MS = 200;

export class LastChanges {
  readonly counts = { changes: 0, changesRun: 0, backoffs: 0 };
  readonly broken: string[] = [];
  readonly #world: ShellCluster['world'];
  readonly #random: Random;
  readonly #connection: BrokerConnection;
  readonly #pages = Array.from({ length: PAGES }, () => ({ published: 0, begun: 0, done: 0, isRunning: false }));
  /** `spare`: the deliveries that may have been on their way when the worker paused the queue. */
  #backoff = { untilMs: 0, spare: 0 };

  constructor(world: ShellCluster['world'], random: Random, connection: BrokerConnection) {
    this.#world = world;
    this.#random = random;
    this.#connection = connection;
  }

  async play(count: number): Promise<void> {
    const wait = (ms: number) => new Promise<void>(resolve => this.#world.schedule(ms, resolve));
    const worker: BrokerSession = openSession(this.#connection, delivery => this.#run(worker, delivery));
    await consume(worker, INDEX, PREFETCH);
    const publisher = openSession(this.#connection, () => {});
    while (this.counts.changes < count) {
      do await wait(this.#random.integer(0, 60));
      while (!this.#connection.mayPublish);
      const [page, change] = [this.#random.integer(0, PAGES - 1), ++this.counts.changes];
      const publish = {
        ...plainPublish(INDEX, `${page} ${change}`, { sequence: change }),
        properties: encodeProperties({ messageId: `page-${page}` }),
        origin: { isUnique: true },
        isKeyed: true,
        keepsLast: true,
        ownId: derivedUuid(`change ${change}`),
      };
      const end = await new Promise(resolve => assert(publisher.publish(publish, resolve) === 'routed', 'refused'));
      if (end !== 'taken') this.broken.push(`change ${change} is ${end}`);
      this.#pages[page]!.published = change;
    }
  }

  #run(worker: BrokerSession, { content, number }: Delivery): void {
    const [index, change] = utf8Decode(decodeMessageBlock(content).body).split(' ').map(Number) as [number, number];
    const page = this.#pages[index]!;
    if (page.isRunning || change < page.begun) this.broken.push(`change ${change} runs beside or after ${page.begun}`);
    if (this.#world.nowMs < this.#backoff.untilMs && --this.#backoff.spare < 0)
      this.broken.push(`change ${change} runs while its queue waits`);
    Object.assign(page, { begun: change, isRunning: true });
    this.counts.changesRun++;
    this.#world.schedule(this.#random.integer(0, 150), () => {
      page.isRunning = false;
      const draw = this.#random.integer(1, 40);
      if (draw === 1) worker.settle(1, number, number, 'release', { pauseMs: this.#backOff(), pausesQueue: true });
      else if (draw <= 6) worker.settle(1, number, number, 'fail', { reason: 'the index is down' });
      else {
        page.done = change;
        worker.settle(1, number, number, 'settle');
      }
    });
  }

  #backOff(): number {
    const pauseMs = this.#random.integer(500, 4_000);
    const untilMs = Math.max(this.#backoff.untilMs, this.#world.nowMs + pauseMs - CLOCKS_MS);
    this.#backoff = { untilMs, spare: PREFETCH - 1 };
    this.counts.backoffs++;
    return pauseMs;
  }

  /** Called when the queue is empty. */
  judge(): void {
    for (const { published, done } of this.#pages)
      if (done !== published) this.broken.push(`change ${published} is the last of its page, but ${done} is done`);
  }
}
