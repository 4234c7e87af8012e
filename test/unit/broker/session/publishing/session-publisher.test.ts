import { beforeEach, describe, expect, it } from 'vitest';
import { encodeProperties } from '../../../../../src/message/properties.ts';
import { binding, table, text } from '../../../../harness/broker/metadata.ts';
import { plainPublish } from '../../../../harness/broker/plain-publish.ts';
import { policySet } from '../../../../harness/broker/policy-commands.ts';
import { begin, Client, countOf, gateway } from '../../../../harness/broker/session-client.ts';

const DEDUPLICATING = table({ 'x-message-deduplication': { type: 'boolean', value: true } });
const WITH_ID = { 'x-deduplication-header': 'same' };

let client: Client;

beforeEach(async () => {
  begin();
  client = await Client.connect();
  await client.declare('q');
  gateway.topology.bind(binding('amq.fanout', 'q'));
});

function publish(values: Record<string, string>, more: { exchange?: string } = {}) {
  const headers = table(Object.fromEntries(Object.entries(values).map(([name, value]) => [name, text(value)])));
  const plain = plainPublish('', 'job', { exchange: 'amq.fanout', sequence: 0 });
  return client.session.publish({
    ...plain,
    properties: encodeProperties({ headers }),
    headers: () => headers,
    ...more,
  });
}

describe('the next message of a publisher, with the same exchange and routing key,', () => {
  it('follows a policy that was set or cleared in between', async () => {
    expect(publish({ eta: 'soon' })).toBe('routed');
    await gateway.changeParameter(policySet('timed', { 'delivery-time-header': 'eta' }));
    expect(publish({ eta: 'soon' })).toMatchObject({ code: 'invalid' });
    await gateway.changeParameter({ kind: 'clear-parameter', vhost: '/', component: 'policy', name: 'timed' });
    expect(publish({ eta: 'soon' })).toBe('routed');
  });

  it('has its id for a queue that was bound in between', async () => {
    await client.declare('once', { arguments: DEDUPLICATING });
    publish(WITH_ID);
    gateway.topology.bind(binding('amq.fanout', 'once'));
    publish(WITH_ID);
    publish(WITH_ID);
    await gateway.settle();
    expect([await countOf('q'), await countOf('once')]).toEqual(['3/0', '1/0']);
  });
});

describe('a message with several faults', () => {
  it('is refused for its delivery time first, then for its exchange, then for its release', () => {
    const release = { 'x-needs-release': 'newest' };
    const reason = (header: string) => ({ code: 'invalid', text: expect.stringContaining(header) });
    const missing = { exchange: 'missing' };
    expect(publish({ ...release, 'x-opt-delivery-time': 'soon' }, missing)).toEqual(reason('x-opt-delivery-time'));
    expect(publish(release, missing)).toMatchObject({ code: 'no-exchange' });
    expect(publish(release, { exchange: 'amq.direct' })).toEqual(reason('x-needs-release'));
  });
});
