import { beforeEach, expect, it } from 'vitest';
import { leaderResponses } from '../../../../src/admin/collect/leader-responses.ts';
import { withResults } from '../../../../src/admin/messages/message-results.ts';
import { StateReads } from '../../../../src/admin/messages/state-reads.ts';
import { findWorkflow } from '../../../../src/admin/messages/workflow-search.ts';
import { SessionAccess } from '../../../../src/broker/access/session-access.ts';
import type { AskLeader } from '../../../../src/broker/operators/leader-queries.ts';
import type { ResultOfDelivery } from '../../../../src/broker/port/broker.ts';
import { encodeProperties } from '../../../../src/message/properties.ts';
import { table, text } from '../../../harness/broker/metadata.ts';
import { plainPublish } from '../../../harness/broker/plain-publish.ts';
import { begin, Client, gateway, service } from '../../../harness/broker/session-client.ts';

const REQUEST = { vhost: '/', id: 'job', queue: 'jobs' };
let client: Client;

const declare = () => client.declare('jobs', { arguments: table({ 'x-track': text('1h') }) });

async function publish(): Promise<void> {
  const properties = encodeProperties({ messageId: 'job' });
  client.session.publish({ ...plainPublish('jobs', 'x', { sequence: 0 }), properties });
  await gateway.settle();
}

/** Stores a result or a progress for the last delivery. */
async function give(value: string, note: Pick<ResultOfDelivery, 'note' | 'percent'> = {}): Promise<void> {
  const { handle: consumer, number } = client.taken.at(-1)!;
  client.session.publish({ ...plainPublish('', value, { sequence: 0 }), resultOf: { consumer, number, ...note } });
  await gateway.settle();
}

async function settle(how: 'settle' | 'fail'): Promise<void> {
  const { handle, number } = client.taken.at(-1)!;
  client.session.settle(handle, number, number, how, how === 'fail' ? { reason: 'no printer' } : undefined);
  await gateway.settle();
}

/** Dependencies with which `change` happens after the first read of a state, and before the next query. */
function changingOnce(change: () => Promise<unknown>) {
  const node = { replicas: { metadata: { machine: gateway } } };
  const answers = leaderResponses(node as never, { clock: gateway.clock } as never);
  const changes = [change];
  const ask = (async (name, { id }, request) => {
    await changes.shift()?.();
    return answers[name](gateway.leader('shard'), { ...request, queue: id } as never);
  }) as AskLeader;
  return { gateway, clock: gateway.clock, queries: { ask } };
}

async function answered<Answer>(query: Promise<Answer>): Promise<Answer> {
  let isOver = false;
  const answer = query.finally(() => {
    isOver = true;
  });
  while (!isOver) await gateway.settle();
  return answer;
}

async function read(change: () => Promise<unknown> = async () => {}, withAttempts = false) {
  const access = new SessionAccess({ identity: client.identity, vhost: '/' }, gateway);
  const states = await answered(new StateReads(changingOnce(change)).read(access, { ...REQUEST, withAttempts }));
  if (!states.ok) throw new Error(states.error.code);
  return states.value;
}

beforeEach(async () => {
  begin();
  client = await Client.connect({
    connect: (request, listener) => service.connect({ ...request, clientName: 'reporter' }, listener),
  });
  await declare();
  await client.consume('jobs', 1);
  await publish();
});

it('shows the end of a job that ends before its progress is read', async () => {
  await give('half', { note: 'progress', percent: 50 });
  expect((await read()).found).toMatchObject([{ state: 'running', progressText: 'half' }]);
  expect((await read(() => settle('settle'))).found).toMatchObject([{ state: 'done' }]);
});

it('shows the percentage that belongs to the value of a progress', async () => {
  await give('half', { note: 'progress', percent: 50 });
  const { found } = await read(() => give('most', { note: 'progress', percent: 90 }));
  expect(found).toMatchObject([{ progressText: 'most', progress: { percent: 90 } }]);
});

it('shows the next job with an id if that has removed the result of the last one', async () => {
  await give('the report');
  await settle('settle');
  expect((await read()).found).toMatchObject([{ state: 'done', result: { body: Buffer.from('the report') } }]);
  expect((await read(publish)).found).toMatchObject([{ state: 'running' }]);
});

it('does not show the result of a job in a new queue with the same name', async () => {
  await give('the report');
  await settle('settle');
  const states = await read();
  await gateway.answer(client.session.deleteQueue({ name: 'jobs', ifUnused: false, ifEmpty: false }));
  await declare();
  await client.consume('jobs', 2);
  await publish();
  await give('another report');
  expect(await withResults(changingOnce(gateway.settle.bind(gateway)), REQUEST, states)).toMatchObject({
    value: { found: [{ state: 'done', result: undefined, reason: 'the result was deleted' }] },
  });
});

it('does not list the running attempt among the failed ones', async () => {
  const { found } = await read(() => settle('fail'), true);
  expect(found).toMatchObject([{ state: 'running', attempts: 2, failedAttempts: [{ reason: 'no printer' }] }]);
});

it('does not list the running attempt among the failed ones in a workflow', async () => {
  const failing = changingOnce(() => settle('fail'));
  const { steps } = await answered(findWorkflow(failing, { ...REQUEST, maySee: () => true }));
  expect(steps).toMatchObject([
    { status: { state: 'running', attempts: 2, failedAttempts: [{ reason: 'no printer' }] } },
  ]);
});
