import { randomInt } from 'node:crypto';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { connect, type Message, type Warren } from '../../src/client/client.ts';
import { SeededRandom } from '../../src/lib/random.ts';
import { IS_BUSY_MACHINE } from '../harness/load/acceptance.ts';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const SEED = randomInt(2 ** 31);
const JOBS = IS_BUSY_MACHINE ? 150 : 1_000;
const STEPS = ['check', 'charge', 'pack', 'ship', 'mail'];
const WORKERS = 8;
/** Nodes that are killed, each when so many more jobs are done. */
const KILLS = IS_BUSY_MACHINE ? 2 : 5;

let cluster: DevCluster;

beforeAll(async () => {
  cluster = await DevCluster.start({ restartAfterMs: 500 });
});

afterAll(() => cluster?.stop());

const open = (): Promise<Warren> => connect(cluster.nodes.map(({ grpc }) => `127.0.0.1:${grpc}`));

it('runs no step again whose result was confirmed, and tells the right states, while nodes are killed', async () => {
  const random = new SeededRandom(SEED);
  const confirmed = new Set<string>();
  const repeated: string[] = [];
  const done = new Set<string>();
  const owner = await open();
  const queue = await owner.queue('jobs', { track: '1D' });
  for (let job = 1; job <= JOBS; job++) await queue.publish('', { messageId: `job ${job}` });

  /** Jobs whose state was `done`, and answers that were wrong. */
  const toldDone = new Set<string>();
  const wrong: string[] = [];
  const ask = async (luck: SeededRandom): Promise<void> => {
    while (done.size < JOBS) {
      const job = `job ${luck.integer(1, JOBS)}`;
      const { state } = await queue.status(job);
      if (state === 'done') toldDone.add(job);
      else if (!['waiting', 'running'].includes(state)) wrong.push(`${job} is ${state}`);
    }
  };

  const doAll = async (message: Message): Promise<void> => {
    if (toldDone.has(message.messageId!)) wrong.push(`${message.messageId} was done, and is delivered again`);
    for (const name of STEPS) {
      const step = message.stepKey(name);
      await message.step(name, () => {
        if (confirmed.has(step)) repeated.push(step);
        return name;
      });
      confirmed.add(step);
    }
    if (message.ack()) done.add(message.messageId!);
  };
  /** Each worker ends now and then in the middle of a job, and another one begins. */
  const work = async (luck: SeededRandom): Promise<void> => {
    while (done.size < JOBS) {
      const warren = await open();
      const messages = warren.existingQueue('jobs').consume({ prefetch: 2 });
      const timer = setInterval(() => done.size === JOBS && void messages.close(), 200);
      for await (const message of messages) {
        // The connection may break in a step: the job comes back.
        const job = doAll(message).catch(() => {});
        if (luck.next() < 0.05) break;
        await job;
      }
      clearInterval(timer);
      await warren.close();
    }
  };
  const workers = Array.from({ length: WORKERS }, (_, i) => work(random.fork(`worker ${i}`) as SeededRandom));
  const asked = ask(random.fork('ask') as SeededRandom);
  for (let kill = 1; kill <= KILLS; kill++) {
    await eventually(`more jobs, seed ${SEED}`, () => done.size >= (JOBS * kill) / (KILLS + 1));
    cluster.kill(kill % 2 === 0 ? await cluster.leaderOf('jobs') : `warren-${random.integer(0, 2)}`);
    await cluster.allServing();
  }
  await Promise.all([...workers, asked]);
  expect(wrong, `seed ${SEED}`).toEqual([]);
  expect(toldDone.size).toBeGreaterThan(0);
  expect(repeated, `seed ${SEED}`).toEqual([]);
  expect(confirmed.size).toBe(JOBS * STEPS.length);
  expect((await queue.count()).messages).toBe(0);
  await owner.close();
}, 400_000);
