import { expect, it } from 'vitest';
import { lackingFeatures } from '../../../../src/cli/migration/lacking-features.ts';

const parameter = (component: string, name: string, value: object) => ({ vhost: '/', component, name, value });
const policy = (name: string, definition: object) => ({ vhost: '/', name, pattern: '', definition });
const queue = (name: string, given: object) => ({ vhost: '/', name, arguments: given });

const WANTED = {
  parameters: [
    parameter('job-settings', 'jobs', {}),
    parameter('schedule', 'nightly', {}),
    parameter('shovel', 'outbox', { 'src-table': 'rows' }),
    parameter('shovel', 'webhook', { 'dest-uri': ['https://example.com'] }),
    parameter('shovel', 'usual', { 'dest-uri': 'amqp://' }),
    parameter('operator_policy', 'slow', policy('slow', { 'rate-limit': 1 })),
  ],
  additive_policies: [policy('added', { 'max-length': 1 })],
  policies: [policy('tracked', { track: '1D' }), policy('usual', { 'max-length': 1 })],
  queues: [
    queue('usual', { 'x-queue-type': 'quorum', 'x-delivery-limit': 1 }),
    queue('classic', { 'x-delivery-limit': 1 }),
    queue('grouped', { 'x-group-header': 'customer' }),
    queue('retried', { 'x-queue-type': 'quorum', 'x-delayed-retry-min': 1_000 }),
  ],
};
const ALWAYS = ['jobs', 'nightly', 'outbox', 'webhook', 'slow', 'added', 'tracked', 'classic', 'grouped'];

it.each([
  [{ rabbitmq_version: '4.2.1' }, [...ALWAYS, 'retried']],
  [{ rabbitmq_version: '4.3.0' }, ALWAYS],
  [{ product_name: 'Warren' }, []],
])('names what %j lacks', (there, names) => {
  expect(lackingFeatures(WANTED, there).map(({ item }) => item.split("'")[1])).toEqual(names);
});
