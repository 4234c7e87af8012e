import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Channel } from 'amqplib';
import { expect, it, onTestFinished } from 'vitest';
import { connect } from '../../src/client/client.ts';
import { startBroker } from '../../src/client/testing.ts';
import { runSample, samplesIn } from '../harness/documents/samples.ts';
import { History } from '../harness/load/history.ts';
import { RoamingConnection } from '../harness/load/roaming-connection.ts';
import { freePortOffset } from '../harness/nodes/free-ports.ts';
import { PROGRAM } from '../harness/nodes/warren-cluster.ts';
import { eventually, nowMs } from '../harness/waiting.ts';

const SAMPLE = samplesIn('js').get('docs/operate/test-a-failover.md, Your application')!;

async function runTest(code: string, startShop: (addresses: string[]) => Promise<object>): Promise<void> {
  const tests: (() => Promise<void>)[] = [];
  const add = (_name: string, body: () => Promise<void>) => tests.push(body);
  await runSample(code, { startBroker, startShop, expect, onTestFinished, it: add });
  await tests[0]!();
}

it("the manual's test passes with warren-client", () =>
  runTest(SAMPLE, async addresses => {
    const warren = await connect(addresses, { onError() {} });
    const orders = await warren.queue('orders');
    const shipped: unknown[] = [];
    void (async () => {
      for await (const message of orders.consume()) {
        shipped.push(message.json());
        message.ack();
      }
    })();
    return { order: (id: number) => orders.publish(id), shipped: () => shipped, stop: () => warren.close() };
  }));

it("the manual's test fails with a publisher that reconnects, but does not wait for confirms", async () => {
  const shipped: number[] = [];
  const run = runTest(SAMPLE.replace('grpcAddresses', 'amqpUrls'), async urls => {
    let channel: Channel | undefined;
    const cluster = { nodes: urls.map(name => ({ name })), url: (name: string) => name };
    const connection = new RoamingConnection(cluster, new History(nowMs), 'publisher', {
      opened: async client => {
        const opened = await client.createChannel();
        await opened.assertQueue('orders');
        await opened.consume('orders', message => {
          shipped.push(Number(message!.content));
          opened.ack(message!);
        });
        channel = opened;
      },
      lost: () => {
        channel = undefined;
      },
    });
    await connection.goTo(urls[2]!);
    const order = async (id: number) =>
      (await eventually('a channel', () => channel)).sendToQueue('orders', Buffer.from(`${id}`));
    return { order, shipped: () => shipped, stop: () => connection.stop() };
  });
  await expect(run).rejects.toThrow('to deeply equal');
  expect(new Set(shipped)).toEqual(new Set([0, 1]));
});

it('three nodes advance their time while one is down, and a reset brings all of them back', async () => {
  const broker = await startBroker({ nodes: 3 });
  onTestFinished(() => broker.stop());
  const publisher = await connect(broker.grpcAddresses);
  const jobs = await publisher.queue('jobs 100%');
  for (const hours of [1, 2, 3, 4]) await jobs.publish('x', { delayMs: (hours - 0.5) * 3_600_000 });
  await publisher.close();
  await expect(broker.leaderOf('no\nqueue')).rejects.toThrow("there is no queue 'no\nqueue'");
  for (const [i, fail] of [broker.kill, broker.freeze, broker.restart].entries()) {
    const leader = await broker.leaderOf(jobs.name);
    await fail(leader);
    if (fail !== broker.restart) expect(await broker.leaderOf(jobs.name)).not.toBe(leader);
    await broker.advance('1h');
    await broker.resume(leader.name);
    const warren = await connect(leader.grpcAddress);
    expect(await warren.existingQueue(jobs.name).count()).toMatchObject({ messages: i + 1 });
    await warren.close();
  }
  await broker.kill('warren-0');
  await broker.freeze('warren-1');
  await expect(broker.freeze('warren-0')).rejects.toThrow('warren-0 is down');
  await expect(broker.advance('1h')).rejects.toThrow('most nodes are down or frozen');
  await broker.reset();
  await expect(broker.leaderOf(jobs.name)).rejects.toThrow('there is no queue');
  for (const address of broker.grpcAddresses) await (await connect(address)).close();
  await broker.freeze('warren-2');
});

it('warren dev --chaos kills the next node when the last one is back', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'warren-chaos-'));
  const words = ['dev', '--chaos', '--dir', directory, '--port-offset', String(await freePortOffset())];
  const dev = spawn(process.execPath, [PROGRAM, ...words], { stdio: ['ignore', 'pipe', 'ignore'] });
  const closed = once(dev, 'close');
  onTestFinished(async () => {
    dev.kill();
    await closed;
    rmSync(directory, { recursive: true });
  });
  let output = '';
  dev.stdout.on('data', text => {
    output += text;
  });
  await expect
    .poll(() => output)
    .toMatch(/Chaos: .*killing warren-0.*exited: SIGKILL.*warren-0 serves clients again.*killing warren-1/s);
});
