import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { ADMINISTRATOR } from '../../../../src/admin/parameters/agreed-work.ts';
import { checkParameterCommand } from '../../../../src/broker/policies/parameter-commands.ts';
import { REMOVED_ACCESS } from '../../../../src/broker/policies/parameter-records.ts';
import { ChangedDefinitions } from '../../../../src/node/definitions/changed-definitions.ts';
import { readDefinitionsFile } from '../../../../src/node/definitions/definitions-file.ts';
import { exported, type LocalManagement, localManagement } from '../../../harness/broker/management.ts';

const PERMISSION = { user: 'bob', vhost: '/', configure: '', write: '.*', read: '' };
const WITH_BOB = { users: [{ name: 'bob', password: 'old', tags: [] }], permissions: [PERMISSION] };
const WITHOUT_BOB = {};

let folder: string;
let cluster: LocalManagement;

/** Starts a node with this file. Returns a function that lets the node compare the cluster with its file. */
async function start(nodeName: string, document: object, importChangedDefinitions = true): Promise<() => void> {
  const [dataDir, definitionsFile] = [join(folder, nodeName), join(folder, 'definitions.json')];
  mkdirSync(dataDir, { recursive: true });
  writeFileSync(definitionsFile, JSON.stringify(document));
  const file = readDefinitionsFile({ definitionsFile, passwordVariables: {} });
  let review = (): void => {};
  const after = (_: number, run: () => void) => {
    review = run;
    return () => {};
  };
  const definitions = new ChangedDefinitions({ nodeName, dataDir, definitionsFile, importChangedDefinitions }, file, {
    clock: { after },
    logger: { info() {}, warn() {}, error() {} },
    nextTurn: async () => {},
    management: () => cluster.management,
    gateway: () => cluster.gateway,
  });
  definitions.import();
  await expect.poll(() => definitions.areAwaited, { interval: 1 }).toBe(false);
  return review;
}

async function addBob(): Promise<void> {
  const { administration } = cluster.management;
  await administration.putUser({ user: 'bob', password: { clear: 'old' }, tags: [] });
  await administration.setPermissions(PERMISSION);
}

const bob = () => {
  const { access } = cluster.gateway;
  return [access.user('bob'), access.permission('bob', '/')].flatMap(record => record?.kind ?? []);
};
const WHOLE = ['user', 'permission'];

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'warren-definitions-'));
  cluster = localManagement();
  await addBob();
  for (const node of ['a', 'b', 'c']) await start(node, WITH_BOB);
});
afterEach(() => rmSync(folder, { recursive: true }));

it.each([
  ['user', WITHOUT_BOB, []],
  ['permission', { users: WITH_BOB.users }, ['user']],
])('removes a %s once, although other nodes restart with the old file and the new one', async (_, file, rest) => {
  await start('a', file);
  expect(bob()).toEqual(rest);
  await addBob();
  for (const node of ['b', 'with-a-new-disk']) for (const one of [WITH_BOB, file]) await start(node, one);
  for (const node of ['c', 'a']) await start(node, file);
  expect(bob()).toEqual(WHOLE);
});

it('counts a removal that an operator has made before the node', async () => {
  await cluster.management.administration.deleteUser('bob');
  await start('a', WITHOUT_BOB);
  await addBob();
  await start('b', WITHOUT_BOB);
  expect(bob()).toEqual(WHOLE);
});

it('counts a removal that an operator has made because the node reported it', async () => {
  const review = await start('a', WITHOUT_BOB, false);
  expect(bob()).toEqual(WHOLE);
  await cluster.management.administration.deleteUser('bob');
  review();
  await expect.poll(() => cluster.gateway.parameters.get(REMOVED_ACCESS)).toBeDefined();
  await addBob();
  await start('b', WITHOUT_BOB);
  expect(bob()).toEqual(WHOLE);
});

it('removes a user again whom the file has got back and lost again', async () => {
  for (const node of ['a', 'b']) await start(node, WITHOUT_BOB);
  await start('b', WITH_BOB);
  expect(bob()).toEqual(WHOLE);
  await start('c', WITHOUT_BOB);
  expect(bob()).toEqual([]);
});

it('removes a user again who has come back into the file while the node kept no record', async () => {
  await start('a', WITHOUT_BOB);
  rmSync(join(folder, 'a'), { recursive: true });
  await addBob();
  for (const file of [WITH_BOB, WITHOUT_BOB]) await start('a', file);
  expect(bob()).toEqual([]);
});

it('keeps the latest removals if there are more than a parameter holds', async () => {
  const users = Array.from({ length: 1_200 }, (_, i) => ({ name: `user-${i}`, password_hash: '', tags: [] }));
  await start('a', { users: [...users, ...WITH_BOB.users], permissions: [PERMISSION] });
  await start('a', WITHOUT_BOB);
  const records = cluster.gateway.parameters.get(REMOVED_ACCESS)!;
  expect(checkParameterCommand({ kind: 'set-parameter', ...records })).toBeUndefined();
  await addBob();
  await start('b', WITHOUT_BOB);
  expect(bob()).toEqual(WHOLE);
});

it('neither shows, exports nor imports its records, and lets no operator change them', async () => {
  await start('a', WITHOUT_BOB);
  const { parameters, definitions } = cluster.management;
  expect([parameters.globalParameters(), (await exported(cluster.management)).global_parameters]).toEqual([[], []]);
  expect(await parameters.setParameter({ ...REMOVED_ACCESS, value: '[]' }, ADMINISTRATOR)).toMatchObject({ ok: false });
  expect(await parameters.clearParameter(REMOVED_ACCESS)).toMatchObject({ ok: false });
  const document = JSON.stringify({ global_parameters: [{ name: REMOVED_ACCESS.name, value: [] }] });
  expect(await definitions.import(document, undefined)).toMatchObject({ value: [{ outcome: 'ignored' }] });
});
