import { equal } from 'node:assert';
import { readFileSync } from 'node:fs';
import { RawMqttClient } from '../clients/mqtt-client.ts';
import { progress } from '../load/acceptance.ts';
import { ask, inParallel, type Limit, type Limits, must, times } from './limit.ts';

const OWNERS = 320;
const IMPORTED_AT_ONCE = 5_000;
/** A node closes idle HTTP connections beyond 64. */
const REQUESTS_AT_ONCE = 48;

const user = (i: number) => ({ name: `user-${i}`, password_hash: '', tags: '' });
const vhost = (i: number) => ({ name: `host-${i}` });
const queue = (i: number) => ({ vhost: '/', name: `queue-${i}`, durable: true });
const policy = (i: number) => ({ name: `policy-${i}`, pattern: `^queue-${i}$`, definition: { 'max-length': 1_000 } });
const permission = (i: number) => ({
  vhost: `host-${i % OWNERS}`,
  user: `user-${Math.floor(i / OWNERS)}`,
  write: `^own-${i}`,
  read: '.*',
});
const PAIRS = { users: times(OWNERS, user), vhosts: times(OWNERS, vhost) };

/** Fills a list of the definitions. `first`: definitions that its entries need. */
const imported =
  (list: string, count: number, entry: (i: number) => object, first?: object): Limit['fill'] =>
  async node => {
    if (first !== undefined) await must(node, 'POST', 'definitions', first);
    for (let done = 0; done < count; done += IMPORTED_AT_ONCE)
      await must(node, 'POST', 'definitions', {
        [list]: times(Math.min(IMPORTED_AT_ONCE, count - done), i => entry(done + i)),
      });
    return () => ask(node, 'POST', 'definitions', { [list]: [entry(count)] });
  };

/** For objects that an import would leave paused, or count differently. */
const requested =
  (path: string, count: number, body: (i: number) => object, first?: object): Limit['fill'] =>
  async node => {
    if (first !== undefined) await must(node, 'POST', 'definitions', first);
    await inParallel(count, REQUESTS_AT_ONCE, i => must(node, 'PUT', `${path}-${i}`, body(i)));
    return () => ask(node, 'PUT', `${path}-${count}`, body(count));
  };

/** The counts of a cluster and of a virtual host. A new node has one user, one virtual host and one permission. */
export const CLUSTER_LIMITS: Limits = {
  policies: { answer: /^400 .*1000 policies/, fill: imported('policies', 1_000, i => ({ vhost: '/', ...policy(i) })) },
  parameters: {
    answer: /^400 .*10000 parameters/,
    fill: imported('policies', 10_000, i => ({ vhost: `host-${i % OWNERS}`, ...policy(i) }), PAIRS),
  },
  schedules: {
    answer: /^400 .*4000 schedules/,
    fill: requested(
      'parameters/schedule/%2F/schedule',
      4_000,
      i => ({ value: { cron: `${i % 60} 3 * * *`, zone: 'Europe/Berlin', key: `queue-${i % OWNERS}` } }),
      { queues: times(OWNERS, queue) },
    ),
  },
  'job-queues': {
    answer: /^400 .*9000 parameters/,
    fill: requested('warren/job-queues/%2F/jobs', 9_000, () => ({ settings: {} })),
  },
  vhosts: { answer: /^400 .*10000 .*vhost/, fill: imported('vhosts', 10_000 - 1, vhost) },
  users: { answer: /^400 .*50000 .*user/, fill: imported('users', 50_000 - 1, user) },
  permissions: {
    answer: /^400 .*100000 .*permission/,
    fill: imported('permissions', 100_000 - 1, i => ({ ...permission(i), configure: '.*' }), PAIRS),
  },
  'topic-permissions': {
    answer: /^400 .*100000 .*topic/,
    fill: imported('topic_permissions', 100_000, i => ({ ...permission(i), exchange: 'amq.topic' }), PAIRS),
  },
  'retained-topics': {
    answer: /^151 [\s\S]*50000 topics/,
    async fill({ mqtt, logFile }) {
      const retained = (i: number) => ({
        cmd: 'publish',
        topic: `device/${i}`,
        payload: 'on',
        qos: 1,
        retain: true,
        messageId: i + 1,
      });
      const client = await RawMqttClient.enter(mqtt, {}, 5);
      for (let done = 0; done < 50_000; done += 200) {
        if (done % 5_000 === 0) progress(`retained-topics: ${done} topics, after ${Math.round(process.uptime())} s`);
        client.send(...times(200, i => retained(done + i)));
        for (let i = 0; i < 200; i++) equal(Number((await client.next('puback')).reasonCode) & 0x80, 0);
      }
      return async () => {
        const other = await RawMqttClient.enter(mqtt, {}, 5);
        other.send(retained(50_000));
        const { reasonCode } = await other.next('puback');
        return `${reasonCode} ${readFileSync(logFile, 'utf8')}`;
      };
    },
  },
};
