import { createServer } from 'node:net';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { AccessControl } from '../../../../src/broker/access/access-control.ts';
import { USER_NAME } from '../../../../src/broker/access/directory/user-pattern.ts';
import { identify } from '../../../../src/broker/access/identity-source.ts';
import { StoredUsers } from '../../../../src/broker/access/stored-users.ts';
import { CERTIFIED, type Identity } from '../../../../src/broker/port/identity.ts';
import { SystemClock } from '../../../../src/lib/clock.ts';
import { parseConfig } from '../../../../src/node/config/config.ts';
import { Directory } from '../../../../src/node/directory/directory.ts';
import { DirectoryUsers } from '../../../../src/node/directory/directory-users.ts';
import { SystemPasswordHasher } from '../../../../src/node/password-hasher.ts';
import { Certificates } from '../../../harness/nodes/certificates.ts';
import { SmallDirectory } from '../../../harness/nodes/small-directory.ts';

const PEOPLE = 'ou=people,dc=example,dc=com';
const GROUPS = 'ou=groups,dc=example,dc=com';
const TRADERS = `cn=traders,${GROUPS}`;
const READER = { userDn: 'cn=reader,dc=example,dc=com', password: 'r' };

/** Long enough for a busy machine. */
const TIMEOUT_MS = 25_000;

/** The time of the node, with real timers. Only a request to a silent directory has its timeout early. */
class ShiftedClock extends SystemClock {
  shiftMs = 0;
  override monotonicMs(): number {
    return super.monotonicMs() + this.shiftMs;
  }
  override after(delayMs: number, callback: () => void): () => void {
    return super.after(delayMs === TIMEOUT_MS && server.isSilent ? 100 : delayMs, callback);
  }
}

let server: SmallDirectory;
let directory: Directory;
let users: DirectoryUsers;
let clock: ShiftedClock;
let access: AccessControl;
const said: string[] = [];

beforeEach(async () => {
  server = await SmallDirectory.start();
  for (const name of ['dc=example,dc=com', PEOPLE, GROUPS]) server.put(name);
  server.put(READER.userDn, {}, READER.password);
  server.put(`uid=alice,${PEOPLE}`, { uid: ['alice'], mail: ['alice@example.com'] }, 'secret');
  server.put(TRADERS, { member: [`uid=alice,${PEOPLE}`] });
  access = new AccessControl({ beforeAccessChange() {} });
  access.apply({ kind: 'put-vhost', vhost: '/', description: '', tags: [] });
  for (const [user, pattern] of [
    ['traders', 'orders.*'],
    ['operators', 'alarms.*'],
  ] as const) {
    access.apply({ kind: 'put-user', user, mustBeNew: true, password: 'none', tags: [user] });
    access.apply({ kind: 'set-permissions', user, vhost: '/', configure: '', write: '', read: pattern });
  }
  said.length = 0;
  await open();
});

afterEach(async () => {
  directory.close();
  await server.close();
});

/** With these settings besides the usual ones. */
async function open(ldap: object = {}): Promise<void> {
  const usual = {
    servers: ['127.0.0.1'],
    port: server.port,
    userDnPattern: `uid=${USER_NAME},${PEOPLE}`,
    groupLookupBase: GROUPS,
    groups: { [TRADERS]: 'traders', [`cn=ops,${GROUPS}`]: 'operators' },
  };
  const parsed = parseConfig({ auth: { order: ['ldap', 'internal'] }, ldap: { ...usual, ...ldap } }, {});
  if (!parsed.ok) throw new Error(parsed.error);
  const say = (_: object, text: string): void => void said.push(text);
  const logger = { info: say, warn: say, error: say };
  clock = new ShiftedClock();
  const opened = await Directory.open(parsed.value.ldap, { clock, logger });
  if (!opened.ok) throw new Error(opened.error);
  directory?.close();
  directory = opened.value;
  users = new DirectoryUsers({ directory, access, clock, logger });
}

/** The identity, or why there is none. */
async function login(user: string, proof: string | typeof CERTIFIED = 'secret'): Promise<Identity | string> {
  const found = await users.identify({ user, proof });
  if (found?.ok) return found.value;
  return found?.error.code === 'login-refused' ? found.error.text : `${found?.error.code}`;
}

async function entered(user = 'alice', proof?: string | typeof CERTIFIED): Promise<Identity> {
  const found = await login(user, proof);
  if (typeof found === 'string') throw new Error(found);
  return found;
}

const reads = (identity: Identity, name: string): boolean => identity.permission('/')?.allows('read', name) === true;

it('gives members of groups the rights of stored users', async () => {
  const alice = await entered();
  expect([alice.name, alice.tags, reads(alice, 'orders.1'), reads(alice, 'alarms.1')]).toEqual([
    'alice',
    ['traders'],
    true,
    false,
  ]);
  expect(alice.permission('other')).toBeUndefined();
  // A nested group, and letters of another case.
  server.put(`cn=OPS,${GROUPS.toUpperCase()}`, { member: [TRADERS] });
  clock.shiftMs += 15_000;
  const again = await entered();
  expect([again.tags, reads(again, 'orders.1'), reads(again, 'alarms.1')]).toEqual([
    ['operators', 'traders'],
    true,
    true,
  ]);
  // The first connection has the new rights, too.
  expect(reads(alice, 'alarms.1')).toBe(true);
});

it('finds all groups, also if the server sends only some of them at a time', async () => {
  server.entriesMax = 2;
  for (const name of ['a', 'b', 'c', 'd', 'ops']) {
    server.put(`cn=${name},${GROUPS}`, { member: [`uid=alice,${PEOPLE}`] });
  }
  expect((await entered()).tags).toEqual(['operators', 'traders']);
  // Rights that follow from a part of the groups would be wrong.
  server.hasPages = false;
  clock.shiftMs += 15_000;
  await open();
  expect(await login('alice')).toBe('unavailable');
  expect(directory.trouble).toContain('raise its limit for searches');
});

it('lets in users whose groups need several pages at the same time', async () => {
  const names = ['ann', 'bob', 'cy', 'di'];
  const member = names.map(name => `uid=${name},${PEOPLE}`);
  for (const name of member) server.put(name, {}, 'secret');
  for (const group of ['a', 'b', 'c', 'traders']) server.put(`cn=${group},${GROUPS}`, { member });
  server.entriesMax = 1;
  const results = await Promise.all(names.map(user => users.identify({ user, proof: 'secret' })));
  expect(results.map(result => result?.ok)).toEqual([true, true, true, true]);
});

it('finds the groups behind empty pages', async () => {
  server.entriesMax = 1;
  server.hasEmptyPages = true;
  server.put(`cn=ops,${GROUPS}`, { member: [`uid=alice,${PEOPLE}`] });
  expect((await entered()).tags).toEqual(['operators', 'traders']);
});

it('explains that a stored user has no password', async () => {
  access.apply({ kind: 'put-user', user: 'clerks', mustBeNew: true, password: 'none', tags: [] });
  const { steps } = await new StoredUsers(access, new SystemPasswordHasher()).explainLogin('clerks', undefined);
  expect(steps.at(-1)).toMatchObject({ name: 'password', result: 'none; only clients with a certificate can log in' });
});

it('explains that wrong passwords have locked an account', async () => {
  server.put(`uid=alice,${PEOPLE}`, { pwdAccountLockedTime: ['20261222115218Z'] }, 'secret');
  const { steps } = await users.explainLogin('alice', undefined);
  const result = 'locked after wrong passwords; new logins may be refused';
  expect(steps).toContainEqual({ name: 'account', result, isRight: true });
});

it('refuses everybody else, and never asks the directory with an empty password', async () => {
  server.put(`uid=bob,${PEOPLE}`, {}, 'secret');
  server.put(`uid=eve,${PEOPLE}`, { userAccountControl: ['514'] }, 'secret');
  server.put(`uid=*,${PEOPLE}`, {}, 'star');
  expect(await login('alice', 'wrong')).toMatch(/refuses the password of user 'alice'/);
  expect(await login('nobody')).toBe("the directory has no user 'nobody'");
  expect(await login('bob')).toBe(`user 'bob' is in no group of "ldap.groups"`);
  expect(await login('eve')).toMatch(/account is locked/);
  // The delay after wrong passwords is not for users with the right one.
  expect(await users.identify({ user: 'eve', proof: 'secret' })).toMatchObject({ error: { isProven: true } });
  expect(await login('*')).toMatch(/refuses the password/);
  expect(await login('alice,ou=people')).toMatch(/has no user/);
  expect(await login('alice ')).toMatch(/no users with such names/);
  access.apply({ kind: 'delete-user', user: 'traders' });
  expect(await login('alice')).toMatch(/there is no stored user traders/);
  const asked = server.asked.length;
  expect(await login('alice', '')).toBe("user 'alice' - blank password");
  expect(server.asked).toHaveLength(asked);
});

it('finds users by an attribute with an account of its own', async () => {
  server.needsLogin = true;
  expect(await login('alice')).toBe('unavailable');
  expect(directory.trouble).toMatch(/127.0.0.1/);
  const lookup = { userDnPattern: `${USER_NAME}@example.com`, dnLookupAttribute: 'mail', dnLookupBase: PEOPLE };
  await open({ ...lookup, dnLookupBind: READER });
  expect((await entered()).name).toBe('alice');
  expect((await entered('alice', CERTIFIED)).tags).toEqual(['traders']);
  server.put(`uid=alice2,${PEOPLE}`, { mail: ['Alice@example.com'] }, 'secret');
  clock.shiftMs += 15_000;
  expect(await login('alice')).toBe("the directory has 2 users 'alice'");
  await open({ ...lookup, dnLookupBind: { ...READER, password: 'old' } });
  expect(await login('alice')).toBe('unavailable');
  expect(directory.trouble).toMatch(/refuses the account of "ldap.dnLookupBind"/);
});

it('does not take a stored user for one of the directory with the same name', async () => {
  const { origin } = await entered();
  expect(await users.identify({ user: 'alice', proof: CERTIFIED, origin: 'stored' })).toBeUndefined();
  expect(await users.identify({ user: 'alice', proof: CERTIFIED, origin })).toMatchObject({ ok: true });
  access.apply({ kind: 'put-user', user: 'alice', mustBeNew: true, password: 'none', tags: [] });
  const stored = new StoredUsers(access, new SystemPasswordHasher());
  expect(await stored.identify({ user: 'alice', proof: CERTIFIED, origin })).toBeUndefined();
  expect(await stored.identify({ user: 'alice', proof: CERTIFIED })).toMatchObject({ ok: true });
});

it('does not let a locked user in with a certificate as the stored user of the same name', async () => {
  await open({ rights: 'users', groups: {} });
  access.apply({ kind: 'put-user', user: 'alice', mustBeNew: true, password: 'none', tags: [] });
  const sources = [users, new StoredUsers(access, new SystemPasswordHasher())];
  const enter = () => identify(sources, { user: 'alice', proof: CERTIFIED });
  expect(await enter()).toMatchObject({ ok: true, value: { origin: 'directory' } });
  server.put(`uid=alice,${PEOPLE}`, { userAccountControl: ['514'] }, 'secret');
  clock.shiftMs += 15_000;
  expect(await enter()).toMatchObject({ ok: false, error: { text: "user 'alice': the account is locked" } });
  // Programs that the directory does not know are stored users.
  server.remove(`uid=alice,${PEOPLE}`);
  clock.shiftMs += 15_000;
  expect(await enter()).toMatchObject({ ok: true });
});

it('only checks passwords if rights are those of users', async () => {
  await open({ rights: 'users', groups: {} });
  expect(await login('alice')).toMatch(/no stored user alice/);
  access.apply({ kind: 'put-user', user: 'alice', mustBeNew: true, password: 'none', tags: ['monitoring'] });
  clock.shiftMs += 15_000;
  const alice = await entered();
  expect(alice.tags).toEqual(['monitoring']);
  access.apply({ kind: 'delete-user', user: 'alice' });
  expect(alice.exists).toBe(false);
});

it('uses an answer again for 15 seconds, for one user and password only', async () => {
  await Promise.all(Array.from({ length: 100 }, () => entered()));
  expect(server.asked.filter(text => text.startsWith('bind uid'))).toHaveLength(1);
  expect(await login('alice', 'wrong')).toMatch(/refuses/);
  clock.shiftMs += 14_000;
  await entered();
  expect(server.asked.filter(text => text.startsWith('bind uid'))).toHaveLength(2);
  clock.shiftMs += 1_500;
  await entered();
  expect(server.asked.filter(text => text.startsWith('bind uid'))).toHaveLength(3);
});

it.each([
  ['is gone', () => server.remove(`uid=alice,${PEOPLE}`)],
  ['is locked', () => server.put(`uid=alice,${PEOPLE}`, { pwdAccountLockedTime: ['000001010000Z'] }, 'secret')],
  ['is in no group', () => server.put(TRADERS, { member: [] })],
])('ends the login of a connected user who %s', async (_, change) => {
  const alice = await entered();
  change();
  users.recheck([alice]);
  clock.shiftMs += 297_000;
  users.recheck([alice]);
  expect(server.asked.filter(text => text.startsWith('search uid=alice'))).toHaveLength(1);
  clock.shiftMs += 1_000;
  users.recheck([alice]);
  await expect.poll(() => alice.endsAtMs).toBe(0);
  expect(said.at(-1)).toMatch(/the login of user 'alice' ends: /);
  expect(await login('alice')).toBeTypeOf('string');
});

it('changes the rights of connected users with their groups', async () => {
  const alice = await entered();
  const { version } = alice;
  server.put(TRADERS, { member: [] });
  server.put(`cn=ops,${GROUPS}`, { member: [`uid=alice,${PEOPLE}`] });
  clock.shiftMs += 300_000;
  users.recheck([alice]);
  await expect.poll(() => alice.version).toBeGreaterThan(version);
  expect([reads(alice, 'orders.1'), reads(alice, 'alarms.1'), alice.endsAtMs]).toEqual([false, true, Infinity]);
});

it('ends nothing while the directory does not answer, or shows nothing', async () => {
  await open({ timeoutMs: TIMEOUT_MS });
  const alice = await entered();
  for (const name of [PEOPLE, GROUPS, TRADERS, `uid=alice,${PEOPLE}`]) server.remove(name);
  clock.shiftMs += 300_000;
  users.recheck([alice]);
  await expect.poll(() => said.at(-1)).toMatch(`the directory does not show ${GROUPS}, so users`);
  // A lock is an answer all the same.
  server.put(`uid=eve,${PEOPLE}`, {}, 'secret');
  server.put(TRADERS, { member: [`uid=eve,${PEOPLE}`] });
  const eve = await entered('eve');
  server.put(`uid=eve,${PEOPLE}`, { userAccountControl: ['514'] }, 'secret');
  clock.shiftMs += 300_000;
  users.recheck([eve]);
  await expect.poll(() => eve.endsAtMs).toBe(0);
  server.fallSilent();
  clock.shiftMs += 300_000;
  users.recheck([alice]);
  await expect.poll(() => directory.trouble).toMatch(/no answer within 25 s/);
  expect(alice.endsAtMs).toBe(Infinity);
});

it('accepts again what it accepted before, if the directory does not answer', async () => {
  await open({ timeoutMs: TIMEOUT_MS });
  const alice = await entered();
  server.fallSilent();
  for (let i = 0; i < 3; i++) {
    clock.shiftMs += 200_000;
    expect(await entered()).toBe(alice);
  }
  expect(await login('alice', 'wrong')).toBe('unavailable');
  server.wake();
  clock.shiftMs += 1_000;
  users.recheck([]);
  await expect.poll(() => directory.trouble).toBeUndefined();
  server.put(`uid=alice,${PEOPLE}`, {}, 'new');
  clock.shiftMs += 15_000;
  expect(await login('alice')).toMatch(/refuses the password/);
});

it('accepts nothing again an hour after the last answer, however often it is used', async () => {
  await open({ timeoutMs: TIMEOUT_MS });
  await entered();
  server.fallSilent();
  for (let i = 0; i < 17; i++) {
    clock.shiftMs += 200_000;
    await entered();
  }
  clock.shiftMs += 200_000;
  expect(await login('alice')).toBe('unavailable');
});

it('does not accept a user again whose lock it has seen before the directory fell silent', async () => {
  await open({ timeoutMs: TIMEOUT_MS });
  await entered();
  server.put(`uid=alice,${PEOPLE}`, { userAccountControl: ['514'] }, 'secret');
  expect(await login('alice', CERTIFIED)).toMatch(/account is locked/);
  server.fallSilent();
  clock.shiftMs += 15_000;
  expect(await login('alice')).toBe('unavailable');
});

it('goes on with another server, and with new connections when old ones are closed', async () => {
  const broken = createServer(socket => socket.destroy());
  await new Promise<void>(resolve => broken.listen(server.port, '127.0.0.2', resolve));
  await open({ servers: ['127.0.0.2', '127.0.0.1'] });
  await entered();
  server.disconnect();
  clock.shiftMs += 15_000;
  await entered();
  expect(directory.trouble).toBeUndefined();
  await new Promise(resolve => broken.close(resolve));
});

it('changes to TLS before it sends a password', async () => {
  const certificates = new Certificates();
  const { key, certificate } = certificates.issue({ subject: { CN: 'directory' }, hosts: ['127.0.0.1'] });
  const { authorityFile } = certificates.files('directory');
  const plain = server;
  await open({ useStartTls: true, authorityFile });
  expect(await login('alice')).toBe('unavailable');
  expect(plain.asked).toEqual(['starttls', 'starttls']);
  await plain.close();
  server = await SmallDirectory.start({ key, certificate });
  for (const name of [PEOPLE, GROUPS]) server.put(name);
  server.put(`uid=alice,${PEOPLE}`, {}, 'secret');
  server.put(TRADERS, { member: [`uid=alice,${PEOPLE}`] });
  await open({ useStartTls: true, authorityFile });
  await entered();
  // A lost connection is replaced by one with TLS.
  server.disconnect();
  clock.shiftMs += 15_000;
  await entered();
  expect(server.asked.filter(text => text === 'starttls')).toHaveLength(4);
  await open({ useStartTls: true });
  expect(await login('alice')).toBe('unavailable');
  expect(directory.trouble).toMatch(/self-signed certificate|unable to (verify|get)/);
  certificates.remove();
});
