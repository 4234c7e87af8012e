import { beforeEach, expect, it } from 'vitest';
import { messageStates, trackingQueues } from '../../../../src/admin/messages/message-states.ts';
import { SessionAccess } from '../../../../src/broker/access/session-access.ts';
import { StoredIdentity } from '../../../../src/broker/access/stored-users.ts';
import { encodeProperties } from '../../../../src/message/properties.ts';
import { table, text } from '../../../harness/broker/metadata.ts';
import { plainPublish } from '../../../harness/broker/plain-publish.ts';
import { begin, Client, gateway } from '../../../harness/broker/session-client.ts';

const TRACKED = { arguments: table({ 'x-track': text('1h') }) };

let client: Client;

/** The answer once there is one, and before that `undefined`. */
function ask(id: string, isCancelled = false): { answer: unknown } {
  const access = new SessionAccess({ identity: new StoredIdentity('guest', gateway.access), vhost: '/' }, gateway);
  const asked: { answer: unknown } = { answer: undefined };
  const queues = trackingQueues(gateway, access, { vhost: '/', queue: undefined });
  void messageStates(gateway, queues.ok ? queues.value : [], id, isCancelled).then(result => {
    asked.answer = result.ok ? { ...result.value, found: result.value.found.map(one => one.state) } : result.error.code;
  });
  return asked;
}

const stateOf = async (id: string): Promise<unknown> => {
  const asked = ask(id);
  await gateway.settle();
  return asked.answer;
};

beforeEach(async () => {
  begin();
  client = await Client.connect();
  await client.declare('jobs', TRACKED);
  // It is in the memory of a node, and not in the shard of the other one.
  await client.declare('replies', { ...TRACKED, exclusive: true });
  const job = plainPublish('jobs', 'x', { sequence: 1 });
  client.session.publish({ ...job, properties: encodeProperties({ messageId: 'job' }) });
  await gateway.settle();
});

it('the state of a message is known while another queue is deleted', async () => {
  for (const exclusive of [false, true]) {
    for (let i = 0; i < 5; i++) {
      await client.declare(`other ${i}`, { ...TRACKED, exclusive });
      const deleted = client.session.deleteQueue({ name: `other ${i}`, ifUnused: false, ifEmpty: false });
      const [known, unknown] = [ask('job'), ask('other')];
      await gateway.answer(deleted);
      await gateway.settle();
      expect(known.answer).toMatchObject({ found: ['waiting'], silent: [] });
      expect(unknown.answer).toMatchObject({ found: [], silent: [] });
    }
  }
});

it('the state of a message is known while another queue has no leader', async () => {
  gateway.stalled.add('volatile');
  expect(await stateOf('job')).toMatchObject({ found: ['waiting'], silent: ['replies'] });
  // These need the answers of all queues.
  const [unknown, cancelled] = [ask('other'), ask('job', true)];
  await gateway.settle();
  expect([unknown.answer, cancelled.answer]).toEqual([undefined, undefined]);
  gateway.stalled.clear();
  await gateway.settle();
  expect(unknown.answer).toMatchObject({ found: [], silent: [] });
  expect(cancelled.answer).toMatchObject({ found: ['cancelled'], silent: [] });
});

it('a query does not wait for a queue that loses its leader meanwhile', async () => {
  const asked = ask('job');
  gateway.stalled.add('volatile');
  await gateway.settle();
  expect(asked.answer).toMatchObject({ found: ['waiting'], silent: ['replies'] });
});

it('a revocation marks no queue only because the search cannot rule it out', async () => {
  for (const name of ['expected', 'other']) await client.declare(name, TRACKED);
  const queues = gateway.topology.shownQueues('/');
  const isRecordedIn = ({ name }: { name: string }): boolean => name === 'expected';
  const revocation = { number: 1, isRevoked: true, isSpared: false, freesIdIn: () => false, isRecordedIn };
  await gateway.answer(messageStates(gateway, queues, 'job', revocation));
  for (const [i, { name }] of queues.entries()) {
    const job = plainPublish(name, 'x', { sequence: 2 + i });
    client.session.publish({ ...job, properties: encodeProperties({ messageId: 'job' }) });
  }
  await gateway.settle();
  const states = await gateway.answer(messageStates(gateway, queues, 'job', false));
  expect(states.ok && Object.fromEntries(states.value.found.map(({ queue, state }) => [queue, state]))).toEqual({
    jobs: 'cancelled',
    expected: 'cancelled',
    other: 'waiting',
    replies: 'waiting',
  });
});
