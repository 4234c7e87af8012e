import { cpSync, rmSync } from 'node:fs';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Consumer, connect, type Queue, type Warren } from '../../src/client/client.ts';
import { CuttablePort } from '../harness/nodes/cuttable-port.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually } from '../harness/waiting.ts';

let cluster: RunningCluster;
let port: CuttablePort;
let warren: Warren;
const warnings: string[] = [];

beforeAll(async () => {
  [cluster, port] = await Promise.all([RunningCluster.start(1), CuttablePort.open()]);
  warren = await connect(port.leadTo(cluster.ports[0]!.grpc), {
    onError: ({ code, message }) => void (code === 'WARNING' && warnings.push(message)),
  });
});

afterAll(async () => {
  await warren?.close();
  await port?.close();
  await cluster?.stop();
});

it.each([undefined, 'next', 'last'] as const)(
  'a reader from %s misses nothing, though its connection breaks before the first message',
  async from => {
    const stream = await warren.queue(`read-from-${from}`, { type: 'stream' });
    const messages = stream.consume(from === undefined ? {} : { from });
    const first = messages.next();
    await expect.poll(() => stream.count()).toMatchObject({ consumers: 1 });
    port.refuse();
    const publisher = await (await cluster.connect('guest')).createConfirmChannel();
    for (const body of ['a', 'b']) publisher.sendToQueue(stream.name, Buffer.from(body));
    await publisher.waitForConfirms();
    port.heal();
    expect((await first).value?.text()).toBe('a');
    expect((await messages.next()).value?.text()).toBe('b');
    await messages.close();
  },
);

/** Publishes while the readers cannot connect. */
async function publishDirectly({ name }: Queue, bodies: readonly string[]): Promise<void> {
  const publisher = await (await cluster.connect('guest')).createConfirmChannel();
  for (const body of bodies) publisher.sendToQueue(name, Buffer.from(body));
  await publisher.waitForConfirms();
}

/** Reads up to the message `last`. */
async function readTo(last: string, messages: Consumer): Promise<string[]> {
  const bodies: string[] = [];
  while (bodies.at(-1) !== last) {
    const message = (await messages.next()).value!;
    message.ack();
    bodies.push(message.text());
  }
  return bodies;
}

/** Disconnects the readers, and starts the node again. `change` gets its data directory in between. */
async function restart(change?: (directory: string) => void): Promise<void> {
  port.refuse();
  await cluster.restart(0, {}, change);
  port.leadTo(cluster.ports[0]!.grpc);
}

it('a reader continues within messages of the same time after a restart, and repeats none', async () => {
  const stream = await warren.queue('same-time', { type: 'stream' });
  await publishDirectly(stream, ['a', 'b', 'c', 'd']);
  const messages = stream.consume({ from: 'first', prefetch: 1 });
  expect(await readTo('b', messages)).toEqual(['a', 'b']);
  await restart();
  await publishDirectly(stream, ['e']);
  port.heal();
  expect(await readTo('e', messages)).toEqual(['c', 'd', 'e']);
  expect(warnings).toEqual([]);
  await messages.close();
});

it('readers skip no message that has got the offset of a lost one', async () => {
  const [stream, short] = await Promise.all(
    ['lost-end', 'still-short'].map(name => warren.queue(name, { type: 'stream' })),
  );
  for (const each of [stream!, short!]) await publishDirectly(each, ['kept']);
  await restart(directory => cpSync(directory, `${directory}-older`, { recursive: true }));
  port.heal();
  const busy = [stream!, short!].map(each => each.consume({ from: 'first' }));
  // A reader that finds a loss begins up to 0.1 s before its last message.
  const laterMs = Date.now() + 200;
  await eventually('a later time', () => Date.now() > laterMs);
  for (const each of [stream!, short!]) await publishDirectly(each, ['lost 1', 'lost 2']);
  for (const messages of busy) await readTo('lost 2', messages);
  const idle = stream!.consume({ from: 'next' });
  const unread = readTo('new 3', idle);
  await expect.poll(() => stream!.count()).toMatchObject({ consumers: 2 });

  await restart(directory => {
    rmSync(directory, { recursive: true });
    cpSync(`${directory}-older`, directory, { recursive: true });
  });
  const bodies = ['new 1', 'new 2', 'new 3'];
  await publishDirectly(stream!, bodies);
  await publishDirectly(short!, ['new 1']);
  port.heal();
  expect(await readTo('new 3', busy[0]!)).toEqual(bodies);
  expect(await unread).toEqual(bodies);
  expect(await readTo('new 1', busy[1]!)).toEqual(['new 1']);
  expect(warnings).toContain("stream 'lost-end' has lost messages, so a reader continues at offset 1 instead of 3");
  await Promise.all([...busy, idle].map(messages => messages.close()));
});
