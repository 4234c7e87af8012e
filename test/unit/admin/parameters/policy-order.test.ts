import { beforeEach, expect, it } from 'vitest';
import { definitionParts } from '../../../../src/admin/definitions/parts.ts';
import { ADDITIVE_POLICY } from '../../../../src/broker/policies/parameter-records.ts';
import type { ImportResult } from '../../../../src/http-api/settings.ts';
import { failed } from '../../../../src/lib/result.ts';
import { type LocalManagement, localManagement } from '../../../harness/broker/management.ts';
import { declareQueueIn } from '../../../harness/broker/metadata.ts';

let local: LocalManagement;

beforeEach(() => {
  local = localManagement();
  declareQueueIn(local.gateway.topology, 'jobs', { durable: true });
});

const policy = (name: string, definition: object, more = {}) => ({
  vhost: '/',
  name,
  pattern: '',
  definition,
  ...more,
});
const operator = (name: string, definition: object) => ({
  vhost: '/',
  component: 'operator_policy',
  name,
  value: { pattern: '', definition },
});

/** Imports a document in parts. Returns the results in the order of the changes. */
async function resultsOf(document: Record<string, unknown>): Promise<ImportResult[]> {
  const { definitions } = local.management;
  const importer = definitions.newImport();
  const results: ImportResult[] = [];
  for (const part of definitionParts(document)) {
    const result = await definitions.import(part, undefined, importer);
    if (!result.ok) throw new Error(JSON.stringify(result.error));
    results.push(...result.value);
  }
  return results;
}

const imported = async (document: Record<string, unknown>): Promise<string[]> =>
  (await resultsOf(document)).map(({ item }) => /'(.*?)'/.exec(item)![1]!);

const REJECT = { overflow: 'reject-publish' };
const LIMIT = { 'max-length': 10 };
const DEAD_LETTERS = { 'dead-letter-exchange': 'failed' };

it.each([
  ['an additive policy', { additive_policies: [policy('limit', LIMIT)] }],
  ['an operator policy', { parameters: [operator('limit', LIMIT)] }],
])('sets the overflow of an ordinary policy before the limit of %s', async (_, limit) => {
  const document = { ...limit, policies: [policy('reject', REJECT)], queues: [{ vhost: '/', name: 'new' }] };
  expect(await imported(document)).toEqual(['reject', 'limit', 'new']);
});

it.each([[LIMIT], [{ 'message-ttl': 0 }]])('sets the whole target of dead letters before %j', async limit => {
  const key = { 'dead-letter-routing-key': 'k' };
  const additive_policies = [policy('limit', limit), policy('letters', DEAD_LETTERS), policy('key', key)];
  expect(await imported({ additive_policies })).toEqual(['letters', 'key', 'limit']);
});

it.each([[LIMIT], [{ expires: 1_000 }]])('sets the policy that wins before the %j that it displaces', async strict => {
  const policies = [policy('all', strict), policy('own', { 'max-length': 99 }, { priority: 1 })];
  expect(await imported({ policies })).toEqual(['own', 'all']);
});

it.each([[{ track: '7D' }], [DEAD_LETTERS], [{ 'alternate-exchange': 'rest' }]])(
  'gives %j to a new policy before the old one loses it',
  async kept => {
    await imported({ policies: [policy('old', kept)] });
    const policies = [policy('old', kept, { pattern: 'others' }), policy('young', kept)];
    expect(await imported({ policies })).toEqual(['young', 'old']);
  },
);

it('begins with the smallest risk if every order has one', async () => {
  await imported({ policies: [policy('ttl', { 'message-ttl': 5, ...DEAD_LETTERS })] });
  const additive_policies = [
    policy('limit', LIMIT),
    policy('exchange', { ...REJECT, 'dead-letter-exchange': 'other' }, { priority: 1 }),
    policy('key', { 'dead-letter-routing-key': 'k' }),
  ];
  expect((await imported({ additive_policies }))[0]).toBe('exchange');
});

/** Group 0 does not answer while an additive policy is set. */
function refuseAdditivePolicies(): void {
  const { gateway } = local;
  gateway.changeParameter = async command =>
    command.component === ADDITIVE_POLICY
      ? failed({ code: 'unavailable', text: 'no answer' })
      : gateway.parameters.apply(command);
}

it('leaves out only the policies that would delete messages without a refused one', async () => {
  refuseAdditivePolicies();
  const results = await resultsOf({
    additive_policies: [policy('reject', REJECT)],
    policies: [policy('limit', LIMIT)],
    parameters: [operator('harmless', { 'max-in-memory-length': 5 })],
  });
  expect(results.map(({ outcome }) => outcome)).toEqual(['created', 'failed', 'failed']);
  expect(results[2]!.detail).toBe("queues could lose data without additive policy 'reject' in vhost '/'");
  expect(local.management.parameters.policies('policy')).toEqual([]);
});

it('sets a harmless policy after a refused one', async () => {
  refuseAdditivePolicies();
  const results = await resultsOf({
    additive_policies: [policy('a', REJECT)],
    policies: [policy('b', DEAD_LETTERS)],
  });
  expect(results.map(({ outcome }) => outcome)).toEqual(['failed', 'created']);
});

it('ends with the last of two entries for one policy', async () => {
  await imported({ policies: [policy('p', LIMIT)] });
  await imported({ policies: [policy('p', REJECT), policy('p', LIMIT)] });
  expect(local.management.parameters.policies('policy')).toMatchObject([{ definition: LIMIT }]);
});

it('does not wait for further parts because of a field in the file', async () => {
  expect(await imported({ policies: [policy('p', LIMIT)], policies_follow: true })).toEqual(['p']);
});
