import { parseArgs } from 'node:util';
import { type Target, targetOf } from '../../src/cli/perf/target.ts';
import { below, type Criterion, fact, note, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { open } from '../harness/nodes/stored-data.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { HeldMemory } from '../harness/process/held-memory.ts';
import { MemoryWatch, residentMiB } from '../harness/process/process-resources.ts';
import { delay, eventually } from '../harness/waiting.ts';

/**
 * A node with 10,000,000 waiting messages, in a queue and then in a stream, is killed and started: its memory before, during and after the
 * start.
 *
 *   npm run long -- restart-memory [--messages 10000000 --types quorum,stream]
 */
const { values } = parseArgs({
  options: { messages: { type: 'string', default: '10000000' }, types: { type: 'string', default: 'quorum,stream' } },
});
const MESSAGES = Number(values.messages);
const QUEUE = 'backlog';
const WINDOW = 5_000;
const GROWTH_MAX = 1.2;
const READY_MS = 300_000;
const AFTER_MS = 5_000;

await runAcceptance(`a restart with ${MESSAGES} waiting messages`, async () => {
  const criteria: Criterion[] = [];
  for (const type of (['quorum', 'stream'] as const).filter(one => values.types.includes(one))) {
    const held = new HeldMemory();
    const cluster = await ServerCluster.start({ nodes: 1, environment: held.environment, readyTimeoutMs: READY_MS });
    try {
      const target = targetOf([cluster.url(cluster.nodes[0]!.name)]);
      if (!target.ok) throw new Error(target.error);
      const { client, channel } = await open(cluster, 0);
      await channel.assertQueue(QUEUE, { arguments: { 'x-queue-type': type } });
      await client.close();
      await fill(target.value);
      await target.value.close();
      criteria.push(...(await restart(cluster, held, type)));
    } finally {
      await cluster.stop();
      held.close();
    }
  }
  return criteria;
});

async function fill(target: Target): Promise<void> {
  const publisher = await target.publisher(reason => {
    throw new Error(reason);
  });
  const body = Buffer.alloc(32);
  await new Promise<void>((resolve, reject) => {
    let [sent, confirmed] = [0, 0];
    const answered = (isConfirmed: boolean): void => {
      if (!isConfirmed) reject(new Error('a message was refused'));
      else if (++confirmed === MESSAGES) resolve();
      else send();
      if (confirmed % 1_000_000 === 0) progress(`${confirmed} confirmed`);
    };
    const send = (): void => {
      if (sent++ < MESSAGES) publisher.publish(QUEUE, body, answered);
    };
    for (let i = 0; i < WINDOW; i++) send();
  });
}

async function restart(cluster: ServerCluster, held: HeldMemory, type: string): Promise<Criterion[]> {
  const node = cluster.nodes[0]!;
  const heldBefore = await held.of(node.pid);
  const residentBefore = residentMiB(node.pid);
  await cluster.stopNode(node.name);
  const watch = new MemoryWatch(cluster, 20);
  cluster.startNode(node.name);
  await cluster.serving(node.name, READY_MS);
  const ready = await eventually(
    'the count of the messages',
    async () => (await cluster.status()).queues?.find(({ name }) => name === QUEUE)?.ready || undefined,
    { timeoutMs: READY_MS },
  );
  await delay(AFTER_MS);
  const residentMost = watch.stop();
  const heldAfter = await held.of(node.pid);
  const both = (before: number, after: number): string => `${Math.round(before)}, ${Math.round(after)}`;
  return [
    fact(`${type}: all messages are there`, ready === MESSAGES, String(ready)),
    note(`${type}: resident MiB before, and at most during and after the start`, both(residentBefore, residentMost)),
    below(`${type}: resident memory, as a percentage`, (100 * residentMost) / residentBefore, 100 * GROWTH_MAX, ' %'),
    note(`${type}: MiB in the heap and in buffers, before and after`, both(heldBefore, heldAfter)),
    below(`${type}: heap and buffers, as a percentage`, (100 * heldAfter) / heldBefore, 100 * GROWTH_MAX, ' %'),
  ];
}
