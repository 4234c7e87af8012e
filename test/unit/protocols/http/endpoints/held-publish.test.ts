import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import type { HoldReason } from '../../../../../src/broker/port/broker.ts';
import { publishMessage } from '../../../../../src/protocols/http/endpoints/messages.ts';
import type { Call } from '../../../../../src/protocols/http/requests/endpoint.ts';
import { MemoryBroker } from '../../../../harness/broker/memory-broker.ts';
import { ManualClock } from '../../../../harness/manual-clock.ts';

/** Publishes to a missing queue while the node holds its publishers. */
async function heldPublish(reason: HoldReason) {
  const [broker, clock] = [new MemoryBroker(), new ManualClock()];
  const caller = { identity: broker.guest, requireVhost() {} };
  const call = { broker, clock, caller, path: { vhost: '/' }, management: { topology: { hasVhost: () => true } } };
  broker.hold(reason);
  const message = { exchange: '', routingKey: 'missing', body: Buffer.from('job') };
  const outcome = publishMessage(call as unknown as Call, message, () => ({})).then(
    isRouted => ({ isRouted }),
    error => ({ refusal: error.message }),
  );
  await setImmediate();
  return { broker, clock, outcome };
}

it('publishes when the routing lease is back', async () => {
  const { broker, clock, outcome } = await heldPublish({ kind: 'no-routing-lease' });
  broker.resume();
  clock.advance(100);
  expect(await outcome).toEqual({ isRouted: false });
});

it('refuses the publish if the lease stays away', async () => {
  const { clock, outcome } = await heldPublish({ kind: 'no-routing-lease' });
  clock.advance(3_000);
  expect(await outcome).toEqual({ refusal: expect.stringContaining('the node takes no messages') });
});

it('refuses the publish at once during an alarm', async () => {
  const { outcome } = await heldPublish({ kind: 'alarm', text: 'low on disk' });
  expect(await outcome).toEqual({ refusal: expect.stringContaining('low on disk') });
});
