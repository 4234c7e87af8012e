import { expect, it } from 'vitest';
import { hasEffect } from '../../../../src/broker/arguments/argument.ts';
import {
  argumentSettings,
  consumerTimeoutMs,
  deliveryTimeHeader,
} from '../../../../src/broker/arguments/asked-settings.ts';
import { whyIneffective } from '../../../../src/broker/arguments/idle-arguments.ts';
import { QUEUE_ARGUMENTS } from '../../../../src/broker/arguments/queue-arguments.ts';
import { tableFromJson } from '../../../../src/broker/records/json-arguments.ts';

const tableOf = (values: object) =>
  tableFromJson(Object.fromEntries(Object.entries(values).map(([key, value]) => [`x-${key}`, value])));

const IDS = { 'message-deduplication': true };
const LAST = { ...IDS, 'deduplication-keep': 'last' };
const RETRIES = { 'delayed-retry-min': 5 };
const GROUPS = { 'group-header': 'customer' };

it.each([
  ['rate-burst', 5, { 'rate-limit': 1 }],
  ['cache-ttl', 5, IDS],
  ['cache-size', 5, { ...IDS, 'cache-ttl': 5 }],
  ['deduplication-header', 'id', IDS],
  ['deduplication-keep', 'last', IDS],
  ['deduplication-delay-max', 5, LAST],
  ['history-max-length', 5, { 'history-max-age': '1h' }],
  ['track-max', 5, { track: '1h' }],
  ['overflow', 'reject-publish', { 'max-length-bytes': 5 }],
  ['dead-letter-routing-key', 'parked', { 'dead-letter-exchange': '' }],
  ['dead-letter-strategy', 'at-most-once', { 'dead-letter-exchange': '' }],
  ['delayed-retry-max', 9, RETRIES],
  ['delayed-retry-multiplier', 2, RETRIES],
  ['delayed-retry-jitter', 9, RETRIES],
  ['group-concurrency', 2, GROUPS],
  ['group-turns', 'fair', GROUPS],
  ['group-rate-limit', 2, GROUPS],
])('x-%s has an effect only with its partners, and names the missing one', (key, value, partners) => {
  expect(whyIneffective(tableOf({ [key]: value, ...partners }), `x-${key}`)).toBeUndefined();
  for (const missing of Object.keys(partners)) {
    const others = Object.fromEntries(Object.entries(partners).filter(([name]) => name !== missing));
    expect(whyIneffective(tableOf({ [key]: value, ...others }), `x-${key}`)).toContain(`x-${missing}`);
  }
});

it.each([
  ['circuit-breaker', { 'circuit-breaker': 5, 'single-active-consumer': true }, 'single active consumer'],
  ['release-start', { 'release-start': 5, 'single-active-consumer': true }, 'single active consumer'],
  ['deduplication-keep', { ...LAST, 'cache-ttl': 5 }, 'x-cache-ttl'],
  ['deduplication-keep', { ...LAST, ...GROUPS }, 'x-group-header'],
  ['cache-ttl', { 'cache-ttl': 5, 'message-deduplication': false }, 'x-message-deduplication'],
  ['delayed-retry-min', { ...RETRIES, 'delayed-retry-type': 'disabled' }, 'disabled'],
  ['consumer-timeout', { 'consumer-timeout': 5, 'queue-type': 'stream' }, 'type of queue'],
  ['queue-mode', { 'queue-mode': 'lazy' }, 'bodies are on disk'],
])('x-%s has no effect in %j', (key, values, reason) => {
  expect(whyIneffective(tableOf(values), `x-${key}`)).toContain(reason);
});

it('each argument alone changes a setting, or has a reason', () => {
  const settingsOf = (values: object): string => {
    const all = tableOf(values);
    return JSON.stringify([argumentSettings(all), consumerTimeoutMs(all), deliveryTimeHeader(all)]);
  };
  const silent = QUEUE_ARGUMENTS.filter(({ name, queues, value: { form, choices } }) => {
    // These two decide on the record of the queue.
    if (!hasEffect(queues) || name === 'x-queue-type' || name === 'x-parts') return false;
    const values = { [name.slice(2)]: choices?.at(-1) ?? (form === 'boolean' ? true : form === 'number' ? 5 : '1h') };
    return settingsOf(values) === settingsOf({}) && whyIneffective(tableOf(values), name) === undefined;
  });
  expect(silent.map(({ name }) => name)).toEqual([]);
});
