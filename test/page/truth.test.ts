import { type ConfirmChannel, connect } from 'amqplib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { PageTest, unfold } from '../harness/page/page-test.ts';
import { eventually } from '../harness/waiting.ts';

const NODES = ['warren-0', 'warren-1', 'warren-2'];
const MESSAGES = 5_000;
const HISTORY = 'lengths_age=600&lengths_incr=5';

let test: PageTest;

beforeAll(async () => {
  test = await PageTest.start();
});

afterAll(() => test.stop());

interface Sampled {
  readonly samples?: readonly { readonly sample: number; readonly timestamp: number; readonly rate?: number }[];
}

interface Lengths {
  readonly messages_ready_details: Sampled;
}

/** How many messages this node says that there were at a time, in the cluster and in the queue. */
async function lengthsAt(node: string, timestamp: number): Promise<(number | undefined)[]> {
  const http = new HttpTestClient(test.cluster.node(node).management);
  const { queue_totals: cluster } = await http.get<{ queue_totals: Lengths }>(`/api/overview?${HISTORY}`);
  const queue = await http.get<Lengths>(`/api/queues/%2F/kept?${HISTORY}`);
  return [cluster, queue].map(
    one => one.messages_ready_details.samples?.find(sample => sample.timestamp === timestamp)?.sample,
  );
}

/** A time at which each node had seen all messages. */
const measuredAt = (): Promise<number> =>
  eventually('all messages to be measured', async () => {
    const { queue_totals: cluster } = await test.http.get<{ queue_totals: Lengths }>(`/api/overview?${HISTORY}`);
    const all = cluster.messages_ready_details.samples?.filter(({ sample }) => sample === MESSAGES) ?? [];
    return all.length < 3 ? undefined : all[0]!.timestamp;
  });

describe('charts', () => {
  it('show the same past on every node, whichever nodes have been restarted since', async () => {
    await test.fill('kept', Array(MESSAGES).fill('x'));
    const timestamp = await measuredAt();
    for (const node of NODES) {
      const { pid } = test.cluster.node(node);
      test.cluster.kill(node);
      await eventually(`${node} to run again`, () => test.cluster.node(node).pid !== pid);
      await test.cluster.serving(node);
      for (const asked of NODES) {
        await eventually(`${asked} to tell how it was before ${node} was killed`, async () => {
          const lengths = await lengthsAt(asked, timestamp);
          if (lengths.every(length => length === MESSAGES)) return true;
          throw new Error(`it tells ${lengths.join(' and ')}`);
        });
      }
      const page = await test.open('/', test.address(node));
      await page.getByRole('link', { name: `Ready ${MESSAGES.toLocaleString('en')}` }).waitFor();
      await page.close();
    }
    // There were no clients since: so there are no peaks and no dips, at most gaps.
    for (const asked of NODES) {
      const http = new HttpTestClient(test.cluster.node(asked).management);
      const { queue_totals: lengths, message_stats: counts } = await http.get<{
        queue_totals: Lengths;
        message_stats: { publish_details: Sampled };
      }>(`/api/overview?${HISTORY}&msg_rates_age=600&msg_rates_incr=5`);
      const since = ({ samples = [] }: Sampled) => samples.filter(sample => sample.timestamp > timestamp);
      expect(new Set(since(lengths.messages_ready_details).map(({ sample }) => sample))).toEqual(new Set([MESSAGES]));
      expect(new Set(since(counts.publish_details).map(({ rate }) => rate))).toEqual(new Set([0]));
    }
    // All nodes are stopped, and must still know the past when they are back.
    const pids = new Map(test.cluster.nodes.map(({ name, pid }) => [name, pid]));
    for (const node of NODES) test.cluster.kill(node, 'SIGTERM');
    await eventually('all nodes to run again', () =>
      test.cluster.nodes.every(({ name, pid }) => pid !== pids.get(name)),
    );
    await test.cluster.allServing();
    for (const asked of NODES) expect((await lengthsAt(asked, timestamp))[0]).toBe(MESSAGES);
  });
});

/** Publishes this many messages a second, however busy this process is. Returns the times of the confirms so far, and a function that stops it. */
function publishSteadily(channel: ConfirmChannel, queue: string, perSecond: number): [readonly number[], () => void] {
  const beganMs = performance.now();
  const confirmedMs: number[] = [];
  let sent = 0;
  const timer = setInterval(() => {
    for (; sent < ((performance.now() - beganMs) * perSecond) / 1_000; sent++) {
      channel.sendToQueue(queue, Buffer.from('x'), {}, () => confirmedMs.push(Date.now()));
    }
  }, 50);
  return [confirmedMs, () => clearInterval(timer)];
}

interface Rate extends Sampled {
  readonly rate: number;
  readonly measured?: boolean;
}

describe('the rate of busy clients', () => {
  const PER_SECOND = 50;
  const isSteady = (rate: number): boolean => rate > PER_SECOND / 2 && rate < PER_SECOND * 2;
  /**
   * Whether the rate is what the client saw in the five seconds before that time. Publishes wait for an election, and come all at once after
   * it. The present rate can be some seconds old. The time of a sample of the cluster is rounded down, by up to five seconds.
   */
  const isTrue = (rate: number, confirmedMs: readonly number[], untilMs: number): boolean => {
    const seen = [-4, -3, -2, -1, 0, 1, 2, 3, 4, 5].map(seconds => {
      const endMs = untilMs + seconds * 1_000;
      return confirmedMs.filter(atMs => atMs > endMs - 5_000 && atMs <= endMs).length / 5;
    });
    return rate >= Math.min(...seen) / 2 && rate <= Math.max(...seen) * 2;
  };

  it('has no dips and no peaks in any chart, nor now, while other nodes are lost and come back', async () => {
    const client = await connect(test.cluster.url('warren-0'));
    const channel = await client.createConfirmChannel();
    await channel.assertQueue('steady');
    await channel.consume('steady', () => {}, { noAck: true });
    const [confirmedMs, stop] = publishSteadily(channel, 'steady', PER_SECOND);
    const samples = `${HISTORY}&msg_rates_age=600&msg_rates_incr=5`;
    const wrong: string[] = [];
    const look = async () => {
      const { message_stats: stats, queue_totals: totals } = await test.http.get<{
        message_stats: { publish_details: Rate };
        queue_totals: { messages_ready: number };
      }>(`/api/overview?${samples}`);
      return { ...stats.publish_details, ready: totals.messages_ready };
    };
    const busySince = await eventually('the rate to be known', async () => {
      const { samples: [newest] = [], rate } = await look();
      return newest !== undefined && isSteady(newest.rate!) && isSteady(rate) ? newest.timestamp : undefined;
    });
    const ofQueue = (node: string) =>
      new HttpTestClient(test.cluster.node(node).management).get<{ message_stats: { publish_details: Sampled } }>(
        `/api/queues/%2F/steady?${samples}`,
      );
    for (const node of ['warren-1', 'warren-2']) {
      const { pid } = test.cluster.node(node);
      test.cluster.kill(node);
      const lostMs = Date.now();
      await eventually(`the rates after ${node} was lost`, async () => {
        const { samples: [newest] = [], rate, measured, ready } = await look();
        if (measured !== false && !isTrue(rate, confirmedMs, Date.now()))
          wrong.push(`${rate}/s now, after ${node} was lost`);
        if (ready < MESSAGES) wrong.push(`${ready} messages, after ${node} was lost`);
        return test.cluster.node(node).pid !== pid && newest !== undefined && newest.timestamp > lostMs + 25_000;
      });
      await test.cluster.serving(node);
    }
    for (const node of NODES) {
      const http = new HttpTestClient(test.cluster.node(node).management);
      const all = await http.get<{ message_stats: { publish_details: Sampled } }>(`/api/overview?${samples}`);
      const queue = await ofQueue(node);
      for (const { timestamp, sample } of queue.message_stats.publish_details.samples!) {
        // Hundreds of messages that waited for an election come at once, shortly before or after a measurement.
        const [least, most] = [-5_000, 5_000].map(ms => confirmedMs.filter(atMs => atMs <= timestamp + ms).length);
        if (sample < least! - PER_SECOND || sample > most! + PER_SECOND)
          wrong.push(`${sample} on ${node}, which were ${least} to ${most}`);
      }
      for (const [of, { message_stats: stats }] of Object.entries({ all, queue })) {
        const since = stats.publish_details.samples!.filter(({ timestamp }) => timestamp >= busySince);
        expect(since.length).toBeGreaterThan(6);
        wrong.push(
          ...since
            .filter(({ rate, timestamp }) => !isTrue(rate!, confirmedMs, timestamp))
            .map(({ rate }) => `${rate}/s of ${of} on ${node}`),
        );
      }
    }
    stop();
    await client.close();
    expect(wrong).toEqual([]);
  });
});

describe('problems', () => {
  it('is the same in the web UI and in warren status: here a queue without consumers', async () => {
    const text = `queue kept has ${MESSAGES.toLocaleString('en')} messages and no consumer`;
    const page = await test.open('/');
    await page.getByRole('region', { name: 'Health' }).getByText(text).waitFor();
    expect(await page.getByText('All is well').count()).toBe(0);
    const status = (await test.cluster.status()) as unknown as { concerns: { text: string }[] };
    expect(status.concerns.map(problem => problem.text)).toContain(text);
    await page.getByRole('region', { name: 'Health' }).getByRole('link', { name: 'kept' }).click();
    await page.getByRole('heading', { name: 'kept' }).waitFor();
  });

  it('is told apart from intended losses, and ends with its queue', async () => {
    await test.asClient(async channel => {
      await channel.assertQueue('latest', { maxLength: 1 });
      for (const body of ['a', 'b', 'c']) channel.sendToQueue('latest', Buffer.from(body));
      await channel.waitForConfirms();
    });
    const page = await test.open('/');
    const health = page.getByRole('region', { name: 'Health' });
    const dropped = health.getByText('queue latest has dropped 2 messages: above the length limit');
    await unfold(page);
    await dropped.waitFor();
    const things = await health.locator('li.warning, li.error').count();
    const title = things === 1 ? 'One problem needs your attention' : `${things} problems need your attention`;
    await health.getByRole('heading', { name: title }).waitFor();
    await test.asClient(channel => channel.deleteQueue('latest'));
    await dropped.waitFor({ state: 'detached' });
  });

  it('is told to users of what they may see, and that others see more', async () => {
    for (const user of ['clerk', 'stranger']) {
      await test.http.ask('PUT', `/api/users/${user}`, { password: user, tags: 'management' });
    }
    const all = { configure: '.*', write: '.*', read: '.*' };
    await test.http.ask('PUT', '/api/permissions/%2F/clerk', all);
    const clerk = await test.open('/', test.address(), 'clerk');
    await clerk
      .getByRole('region', { name: 'Health' })
      .getByText(`queue kept has ${MESSAGES.toLocaleString('en')} messages and no consumer`)
      .waitFor();
    const stranger = await test.open('/', test.address(), 'stranger');
    await stranger.getByRole('heading', { name: 'No problems in the objects that you can see' }).waitFor();
  });
});

describe('the period of a chart', () => {
  it('is part of the address: it is still there after a reload, and on the way back', async () => {
    const page = await test.open('/');
    const hour = page.getByRole('button', { name: '1 h', exact: true, pressed: true });
    await page.getByRole('button', { name: '1 h', exact: true }).click();
    await hour.waitFor();
    await page.reload();
    await hour.waitFor();
    await page.getByRole('link', { name: 'kept' }).first().click();
    await page.getByRole('heading', { name: 'kept' }).waitFor();
    await page.goBack();
    await hour.waitFor();
  });
});

describe('an unknown rate', () => {
  it('is a dash', async () => {
    const page = await test.open('/connections');
    const client = await connect(test.cluster.url('warren-0'), { clientProperties: { connection_name: 'just-come' } });
    await page.getByRole('searchbox').fill(':');
    const row = page.getByRole('row').filter({ hasText: 'just-come' });
    await row.getByText('–').first().waitFor();
    await row.getByText(' B').first().waitFor();
    await client.close();
  });
});
