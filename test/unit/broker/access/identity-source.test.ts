import { beforeEach, describe, expect, it } from 'vitest';
import { type IdentitySource, identify } from '../../../../src/broker/access/identity-source.ts';
import { StoredIdentity } from '../../../../src/broker/access/stored-users.ts';
import type { Result } from '../../../../src/broker/port/broker.ts';
import {
  CERTIFIED,
  hasTag,
  type Identity,
  NO_IDENTITY,
  type Permission,
} from '../../../../src/broker/port/identity.ts';
import { NO_EVENTS } from '../../../../src/broker/port/no-events.ts';
import { succeeded } from '../../../../src/lib/result.ts';
import { Passes } from '../../../harness/broker/passes.ts';
import { begin, Client, clock, countOf, gateway, service } from '../../../harness/broker/session-client.ts';

const HERE = '127.0.0.1';
let passes: Passes;

beforeEach(() => {
  passes = new Passes();
  passes.issued.set('p1', { holder: 'carla', endsAtMs: 60_000, prefix: 'a', tags: ['monitoring'] });
  begin({ moreSources: [passes] });
});

/** Connects a client with a pass. */
async function connected(secret: string): Promise<Client> {
  const known = await service.authenticate(succeeded({ user: undefined, proof: secret }), HERE);
  if (!known.ok) throw new Error(known.error.code);
  return Client.connect(service, known.value);
}

it('asks one source after the other, and the first one that knows the user decides', async () => {
  const nameOf = async (user: string | undefined, proof: string | typeof CERTIFIED): Promise<string> => {
    const known = await service.authenticate(succeeded({ user, proof }), HERE);
    if (known.ok) return known.value.name;
    return known.error.code === 'login-refused' ? known.error.text : known.error.code;
  };
  expect(await nameOf('guest', 'guest')).toBe('guest');
  expect(await nameOf('guest', CERTIFIED)).toBe('guest');
  expect(await nameOf('guest', 'p1')).toBe('carla');
  expect(await nameOf(undefined, 'p1')).toBe('carla');
  expect(await nameOf('guest', 'p2')).toBe("user 'guest' - invalid credentials; no such pass");
});

it('lets others than stored users do what their source says', async () => {
  const carla = await connected('p1');
  expect(carla.connection.user).toBe('carla');
  expect(await carla.declare('a1')).toMatchObject({ ok: true });
  const text = "access to queue 'b1' in vhost '/' refused for user 'carla'";
  expect(await carla.declare('b1')).toEqual({ ok: false, error: { code: 'access-refused', text } });
  const known = await service.authenticate(succeeded({ user: '', proof: 'p1' }), HERE);
  expect(known.ok && [hasTag(known.value, 'monitoring'), hasTag(known.value, 'management')]).toEqual([true, false]);
});

it('ends a connection with its login, unless that was renewed for the same user', async () => {
  const [first, second] = [await connected('p1'), await connected('p1')];
  passes.issued.set('p2', { holder: 'carla', endsAtMs: 120_000, prefix: 'b' });
  passes.issued.set('p3', { holder: 'dora', endsAtMs: 120_000, prefix: '' });
  expect(await second.identity.renew('p3')).toMatchObject({ code: 'login-refused' });
  expect(await second.declare('b1')).toMatchObject({ ok: false });
  expect(await second.identity.renew('p2')).toBeUndefined();
  expect(await second.declare('b1')).toMatchObject({ ok: true });
  expect(await second.declare('a1')).toMatchObject({ ok: false });
  const reasons = (): unknown[] => [first.closedReason, second.closedReason];
  const at = (ms: number): void => {
    clock.advance(ms - clock.wallMs());
    service.checkTimeouts();
  };
  at(59_000);
  expect(reasons()).toEqual([undefined, undefined]);
  at(60_000);
  expect(reasons()).toEqual(["the login of user 'carla' has ended", undefined]);
  at(120_000);
  expect(reasons()[1]).toBe("the login of user 'carla' has ended");
});

it('keeps to a stored user who loses a permission, a tag or everything while connected', async () => {
  const guest = await Client.connect();
  expect(await guest.declare('q')).toMatchObject({ ok: true });
  gateway.access.apply({ kind: 'set-permissions', user: 'guest', vhost: '/', configure: '', write: '', read: '' });
  expect(await guest.declare('q2')).toMatchObject({ ok: false, error: { code: 'access-refused' } });
  gateway.access.apply({ kind: 'put-user', user: 'guest', mustBeNew: false, password: undefined, tags: [] });
  expect(hasTag(guest.identity)).toBe(false);
  gateway.access.apply({ kind: 'delete-user', user: 'guest' });
  service.recheckAccess();
  expect(guest.closedReason).toBe("user 'guest' is deleted");
});

it('cancels consumers that may no longer read, and returns what they have', async () => {
  const carla = await connected('p1');
  await carla.declare('a1');
  await carla.declare('ab');
  carla.publish('a1', 'x');
  await carla.consume('a1', 1);
  await carla.consume('ab', 2);
  await gateway.settle();
  expect(carla.taken).toHaveLength(1);
  passes.issued.set('p2', { holder: 'carla', endsAtMs: 60_000, prefix: 'ab' });
  await carla.identity.renew('p2');
  expect(carla.connection.recheckRights()).toBeUndefined();
  await gateway.settle();
  expect([carla.cancelled, await countOf('a1'), await countOf('ab')]).toEqual([[1], '1/0', '0/1']);
});

it('cancels the consumers of a stored user who may no longer read, although the client does nothing', async () => {
  const guest = await Client.connect();
  for (const [queue, consumer] of [
    ['a', 1],
    ['b', 2],
  ] as const) {
    await guest.declare(queue);
    await guest.consume(queue, consumer);
  }
  const all = { configure: '.*', write: '.*', read: '.*' };
  const permit = (user: string, read: string) => {
    gateway.access.apply({ kind: 'set-permissions', user, vhost: '/', ...all, read });
    service.recheckAccess();
    return [guest.cancelled, guest.closedReason];
  };
  expect(permit('guest', '^[ab]$')).toEqual([[], undefined]);
  expect(permit('guest', '^b$')).toEqual([[1], undefined]);
});

it('keeps clients while their permissions are changed in two steps, and closes those without any after half a minute', async () => {
  const guest = await Client.connect();
  await guest.declare('q');
  await guest.consume('q', 1);
  const clear = (): unknown => gateway.access.apply({ kind: 'clear-permissions', user: 'guest', vhost: '/' });
  const afterSeconds = (seconds: number): unknown => {
    service.recheckAccess();
    for (let i = 0; i <= seconds; i++) {
      service.checkTimeouts();
      clock.advance(1_000);
    }
    return [guest.cancelled, guest.closedReason];
  };
  const all = { configure: '.*', write: '.*', read: '.*' };
  for (let i = 0; i < 2; i++) {
    clear();
    expect(afterSeconds(20)).toEqual([[], undefined]);
    expect(await guest.declare('other')).toMatchObject({ ok: false, error: { code: 'access-refused' } });
    expect(guest.connection.mayReadFrom('amq.topic', 'subscribed')).toBe(true);
    gateway.access.apply({ kind: 'set-permissions', user: 'guest', vhost: '/', ...all });
    expect(afterSeconds(1)).toEqual([[], undefined]);
  }
  gateway.access.apply({ kind: 'set-permissions', user: 'guest', vhost: '/', ...all, read: '^q$' });
  expect(guest.connection.mayReadFrom('amq.topic', 'subscribed')).toBe(false);
  clear();
  expect(afterSeconds(30)).toEqual([[], "access to vhost '/' refused for user 'guest'"]);
});

it.each([
  ['with acknowledgements', {}],
  ['with a prefetch', { window: 10 }],
  ['without acknowledgements', { autoAck: true }],
])('gives a consumer %s no message while its permissions are cleared, not even one in flight', async (_, options) => {
  const all = { vhost: '/', configure: '.*', write: '.*', read: '.*' };
  gateway.access.apply({ kind: 'put-user', user: 'leaver', mustBeNew: false, password: undefined, tags: [] });
  gateway.access.apply({ kind: 'set-permissions', user: 'leaver', ...all });
  const guest = await Client.connect();
  const leaver = await Client.connect(service, new StoredIdentity('leaver', gateway.access));
  await guest.declare('q');
  await leaver.consume('q', 1, options);
  guest.publish('q', 'in flight');
  gateway.access.apply({ kind: 'clear-permissions', user: 'leaver', vhost: '/' });
  service.recheckAccess();
  guest.publish('q', 'later');
  await leaver.flush();
  expect([leaver.taken, await countOf('q')]).toEqual([[], '2/1']);

  gateway.access.apply({ kind: 'set-permissions', user: 'leaver', ...all });
  service.recheckAccess();
  await leaver.flush();
  expect(leaver.taken).toMatchObject(['in flight', 'later'].map(body => ({ body, redelivered: false })));
  expect([leaver.cancelled, leaver.closedReason]).toEqual([[], undefined]);
});

it('admits the renewal of a lease to a node with its maximum of connections', async () => {
  const { identity } = (await Promise.all(Array.from({ length: 10 }, () => Client.connect())))[0]!;
  const request = { identity, vhost: '/', protocol: 'gRPC', peerAddress: '', clientName: undefined };
  const answers = [false, true].map(isRenewal => service.connect({ ...request, isRenewal }, NO_EVENTS));
  expect((await Promise.all(answers)).map(({ ok }) => ok)).toEqual([false, true]);
});

it('leaves no consumer behind whose user loses the permission while its queue moves', async () => {
  const guest = await Client.connect();
  await guest.declare('q');
  const home = gateway.home(gateway.topology.queue('/', 'q')!.home)!;
  const consume = home.consume.bind(home);
  home.consume = (_id, _command, _receiver, onOutcome) => {
    home.consume = consume;
    gateway.access.apply({
      kind: 'set-permissions',
      user: 'guest',
      vhost: '/',
      configure: '.*',
      write: '.*',
      read: '',
    });
    service.recheckAccess();
    onOutcome({ kind: 'moving' });
  };
  await guest.consume('q', 1);
  await gateway.settle();
  expect([guest.cancelled, await countOf('q')]).toEqual([[1], '0/0']);
});

it('ends a connection whose login no longer permits its virtual host', async () => {
  let permission: Permission | undefined = { allows: () => true };
  const login = { ...NO_IDENTITY, name: 'dora', permission: () => permission };
  const dora = await Client.connect(service, login);
  service.checkTimeouts();
  expect(dora.closedReason).toBeUndefined();
  permission = undefined;
  login.version++;
  for (let i = 0; i < 2; i++) {
    clock.advance(30_000);
    service.checkTimeouts();
  }
  expect(dora.closedReason).toBe("access to vhost '/' refused for user 'dora'");
});

describe('a source that keeps logins waiting', () => {
  const proven = { code: 'login-refused', text: 'carla is in no group', isProven: true } as const;
  const away = { code: 'unavailable', text: 'no answer' } as const;
  let answer: (result: Result<Identity>) => void;
  const slow: IdentitySource = {
    identify: () => new Promise(resolve => (answer = resolve)),
    late: () => Promise.resolve(),
  };

  it('does not keep users of a later one waiting', async () => {
    expect(await identify([slow, passes], { user: 'carla', proof: 'p1' })).toMatchObject({ ok: true });
  });

  it.each([
    [{ ok: true, value: NO_IDENTITY }, { ok: true }],
    [
      { ok: false, error: proven },
      { ok: false, error: proven },
    ],
    [
      { ok: false, error: away },
      { ok: false, error: away },
    ],
  ] as const)('decides about others: %j', async (result, expected) => {
    const found = identify([slow, passes], { user: 'carla', proof: 'p2' });
    answer(result);
    expect(await found).toMatchObject(expected);
  });
});
