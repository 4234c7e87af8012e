import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { runLoad } from '../../src/cli/perf/load.ts';
import { targetOf } from '../../src/cli/perf/target.ts';
import { connect, type Message, type Warren } from '../../src/client/client.ts';
import { PublishStatus } from '../../src/gen/warren/v1/broker_pb.ts';
import { utf8Encode } from '../../src/lib/bytes.ts';
import { GrpcTestClient } from '../harness/clients/grpc-client.ts';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const MESSAGES = 3_000;

/** Warren's own client against three processes, each of which is killed once in the middle of everything. */
describe('a client of a cluster', () => {
  let cluster: DevCluster;
  let warren: Warren;

  beforeAll(async () => {
    cluster = await DevCluster.start({ restartAfterMs: 500 });
    warren = await connect(cluster.nodes.map(({ grpc }) => `127.0.0.1:${grpc}`));
  });

  afterAll(async () => {
    await warren?.close();
    await cluster?.stop();
  });

  /** With the first third, the second and the last another node dies. */
  async function killAt(count: number): Promise<void> {
    const third = MESSAGES / 3;
    if (count % third !== third / 2) return;
    await cluster.allServing();
    cluster.kill(`warren-${Math.floor(count / third)}`);
  }

  async function areConfirmed(
    port: number,
    publisher: Uint8Array,
    messages: { routingKey: string; body: Uint8Array }[],
  ) {
    const client = new GrpcTestClient(port);
    const stream = client.publish();
    stream.send({ publisher, firstNumber: 1n, messages });
    await stream.until(() => stream.responses.at(-1)?.confirmedTo === 3n || stream.error !== undefined);
    client.close();
    const outcomes = stream.responses.flatMap(response => response.outcomes);
    return outcomes.length > 0 && outcomes.every(({ status }) => status === PublishStatus.CONFIRMED);
  }

  it('publishes nothing twice when it says the same again to another node', async () => {
    const queue = await warren.queue('said-twice');
    const publisher = randomBytes(16);
    const messages = ['a', 'b', 'c'].map(body => ({ routingKey: queue.name, body: utf8Encode(body) }));
    // A node that is busy may have no place in the cluster for a moment.
    for (const { grpc } of cluster.nodes)
      await eventually('all confirms', () => areConfirmed(grpc, publisher, messages));
    expect(await queue.count()).toEqual({ messages: 3, consumers: 0 });
  });

  it.each(['amqp', 'grpc'] as const)('is measured by warren perf over %s', async protocol => {
    const target = targetOf(cluster.nodes.map(node => `${protocol}://guest:guest@127.0.0.1:${node[protocol]}`));
    if (!target.ok) throw new Error(target.error);
    const workload = { publishers: 2, consumers: 2, queues: 2, type: 'quorum' as const, bytes: 100, perSecond: 500 };
    const reading = { prefetch: 100, ackEvery: 1 };
    const times = { warmUpMs: 0, measureMs: 1_000 };
    const result = await runLoad(target.value, { ...workload, ...times, reading, window: 1_000 }, () => {});
    expect(result).toMatchObject({ lost: 0, doubled: 0, outOfOrder: 0, problem: undefined });
    // The plan holds whatever the broker does, as long as the window has room.
    expect(result.measured.published).toBeGreaterThan(400);
    expect(result.measured.published).toBeLessThan(1_000);
  });

  it('waits for more results than a connection can have calls, and is answered meanwhile', async () => {
    const queue = await warren.queue('tracked', { track: '1D' });
    const ids = Array.from({ length: 1_100 }, (_, i) => `many/${i}`);
    await Promise.all(ids.map(messageId => queue.publish('x', { messageId })));
    const results = Promise.all(ids.map(id => queue.result(id)));
    expect(await queue.status('many/5')).toMatchObject({ state: 'waiting' });
    const messages = queue.consume();
    void (async () => {
      for await (const message of messages) message.ack({ result: message.messageId! });
    })();
    expect(await results).toEqual(ids);
    await messages.close();
  });

  it('loses nothing and repeats nothing while nodes are killed', async () => {
    const queue = await warren.queue('jobs');
    async function* numbers(): AsyncGenerator<string> {
      for (let i = 0; i < MESSAGES; i++) {
        await killAt(i);
        yield String(i);
      }
    }
    expect(await queue.publishAll(numbers())).toBe(MESSAGES);
    await cluster.allServing();
    expect(await queue.count()).toEqual({ messages: MESSAGES, consumers: 0 });

    const seen = new Map<string, Message[]>();
    for await (const message of queue.consume()) {
      const text = message.text();
      const before = seen.get(text) ?? [];
      seen.set(text, [...before, message]);
      message.ack();
      if (before.length === 0) await killAt(seen.size);
      if (seen.size === MESSAGES) break;
    }
    // Messages that were acknowledged right before their node died may be redelivered, and are marked as such.
    const again = [...seen.values()].flatMap(([, ...more]) => more);
    expect(again.every(({ redelivered }) => redelivered)).toBe(true);
    // None is left if the client was not connected to the last node that died.
    const rest = queue.consume();
    const readRest = async (): Promise<void> => {
      for await (const message of rest) {
        expect(seen.has(message.text()) && message.redelivered).toBe(true);
        message.ack();
      }
    };
    const emptied = eventually('the queue to be empty', async () =>
      (await cluster.status()).queues?.some(
        ({ name, ready, unacked }) => name === 'jobs' && ready === 0 && unacked === 0,
      ),
    );
    await Promise.all([readRest(), emptied.then(() => rest.close())]);
  });
});
