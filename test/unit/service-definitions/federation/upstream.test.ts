import { expect, it } from 'vitest';
import type { JsonValue } from '../../../../src/broker/policies/json-value.ts';
import {
  idleFields,
  parseUpstream,
  parseUpstreamSet,
} from '../../../../src/service-definitions/federation/upstream.ts';

const uri = 'amqp://eve:s3cret@there';

it('reads all fields that RabbitMQ knows, with its defaults', () => {
  const parsed = parseUpstream('up', { uri }, 'shop');
  expect(parsed).toMatchObject({
    ok: true,
    value: {
      addresses: [{ host: 'there', shown: 'amqp://there', vhost: 'shop' }],
      exchange: undefined,
      queue: undefined,
      consumerTag: 'federation-link-up',
      ackMode: 'on-confirm',
      prefetch: 1_000,
      maxHops: 1,
      expiresMs: undefined,
      trustsUserId: false,
      queueType: 'classic',
      isCleanedUp: true,
    },
  });
  const all = {
    uri: [`${uri}/%2F`, 'amqps://other'],
    exchange: 'x',
    queue: 'q',
    'consumer-tag': 'tag',
    'ack-mode': 'no-ack',
    'prefetch-count': 5,
    'reconnect-delay': 3,
    'max-hops': 2,
    expires: 60_000,
    'message-ttl': 1_000,
    'trust-user-id': true,
    'queue-type': 'quorum',
    'bind-nowait': true,
    'channel-use-mode': 'single',
    'ha-policy': 'all',
    'resource-cleanup-mode': 'never',
  };
  expect(parseUpstream('up', all, 'shop')).toMatchObject({
    ok: true,
    value: {
      addresses: [{ vhost: '/' }, { vhost: 'shop' }],
      exchange: 'x',
      prefetch: 5,
      reconnectDelayMs: 3_000,
      maxHops: 2,
      expiresMs: 60_000,
      isCleanedUp: false,
    },
  });
  expect(idleFields('federation-upstream', all)).toEqual(['bind-nowait', 'channel-use-mode', 'ha-policy']);
});

it.each<readonly [JsonValue, RegExp]>([
  [{}, /^Key "uri" not found in up$/],
  [{ uri, 'max-hops': 0 }, /^max-hops should be an integer between 1 and 100, actually was 0$/],
  [{ uri, hops: 1 }, /^Unrecognised terms .*hops/],
  [{ uri: 'http://there' }, /not a valid URI/],
  [[], /not a list/],
])('refuses %j and says why', (value, reason) => {
  const parsed = parseUpstream('up', value, '/');
  expect(parsed.ok ? [] : parsed.error).toEqual([expect.stringMatching(reason)]);
});

it('reads sets, whose members may differ from their upstreams', () => {
  expect(parseUpstreamSet('all-shops', [{ upstream: 'a' }, { upstream: 'b', exchange: 'x' }])).toEqual({
    ok: true,
    value: [
      { upstream: 'a', fields: {} },
      { upstream: 'b', fields: { exchange: 'x' } },
    ],
  });
  expect(parseUpstreamSet('set', [{ exchange: 'x' }])).toMatchObject({ ok: false });
  expect(parseUpstreamSet('set', {})).toMatchObject({ ok: false });
});
