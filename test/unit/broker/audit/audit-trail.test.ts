import { beforeEach, expect, it } from 'vitest';
import { AuditTrail, WAITING_MAX } from '../../../../src/broker/audit/audit-trail.ts';
import type { AuditEvent } from '../../../../src/broker/audit/events.ts';
import { LoginAudit } from '../../../../src/broker/audit/login-notes.ts';
import { NO_IDENTITY } from '../../../../src/broker/port/identity.ts';
import { succeeded } from '../../../../src/lib/result.ts';
import { ManualClock } from '../../../harness/manual-clock.ts';

let clock: ManualClock;
let trail: AuditTrail;
let logged: AuditEvent[];

beforeEach(() => {
  clock = new ManualClock();
  logged = [];
  trail = new AuditTrail({ node: 'n', isStored: true }, { clock, log: event => logged.push(event) });
});

const taken = (max = 100) => trail.take(max).map(({ text }) => JSON.parse(text) as AuditEvent);
const refused = (user: string, address = '10.0.0.1:5000') =>
  trail.actor(user, address, 'AMQP 0-9-1')?.did({ event: 'user.authentication.failure', reason: 'wrong' });

it('makes one event of a thousand wrong passwords in a second', () => {
  for (let i = 0; i < 1_000; i++) refused('ada', `10.0.0.1:${i}`);
  expect(taken()).toEqual([]);
  clock.advance(1_000);
  const common = { time: '1970-01-01T00:00:00.000Z', event: 'user.authentication.failure', node: 'n' };
  const event = { ...common, user: 'ada', address: '10.0.0.1', protocol: 'AMQP', reason: 'wrong', count: 1_000 };
  expect(taken()).toEqual([event]);
  expect(logged).toEqual([event]);
});

it('makes one event a minute of a refusal that repeats', () => {
  const heartbeat = () =>
    trail.actor('jobs', '10.0.0.1:1', 'AMQP 0-9-1')!.did({ event: 'access.refused', reason: 'no' });
  for (let i = 0; i < 90; i++) {
    heartbeat();
    clock.advance(2_000);
  }
  expect(taken().map(({ time, count = 1 }) => `${time.slice(14, 19)} ${count}`)).toEqual([
    '00:00 1',
    '00:02 30',
    '01:02 30',
  ]);
  clock.advance(60_000);
  expect(taken()).toMatchObject([{ count: 29 }]);
  clock.advance(60_000);
  heartbeat();
  clock.advance(1_000);
  expect(taken()).toHaveLength(1);
  heartbeat();
  trail.flush();
  expect(taken()).toHaveLength(1);
});

it('keeps a bounded number of refusals that may repeat', () => {
  for (let second = 0; second < 20; second++) {
    for (let i = 0; i < 100; i++) refused(`user-${second}-${i}`);
    clock.advance(1_000);
  }
  refused('user-0-0');
  refused('user-19-0');
  clock.advance(1_000);
  expect(taken(3_000).slice(2_000)).toMatchObject([{ user: 'user-0-0' }]);
  clock.advance(60_000);
  expect(taken()).toMatchObject([{ user: 'user-19-0' }]);
});

it('keeps a bounded number of events when each of many refusals names another user', () => {
  for (let i = 0; i < 10_000; i++) refused(`user-${i}`);
  clock.advance(1_000);
  const events = taken(1_000);
  expect(events).toHaveLength(201);
  expect(events.reduce((sum, { count = 1 }) => sum + count, 0)).toBe(10_000);
  expect(events.at(-1)).toMatchObject({ protocol: 'AMQP', count: 9_800 });
  expect(events.at(-1)).not.toHaveProperty('user');
});

it('counts events that find no room, and the number is an event', () => {
  const by = trail.actor('ada')!;
  for (let i = 0; i < WAITING_MAX + 5; i++) by.did({ event: 'queue.created', vhost: '/', object: `q${i}` });
  expect(taken(WAITING_MAX)).toHaveLength(WAITING_MAX);
  const [lost, ...others] = trail.take(10);
  expect([JSON.parse(lost!.text), lost!.weight, others]).toMatchObject([{ event: 'audit.lost', count: 5 }, 5, []]);
  trail.lose(lost!.weight + 1);
  expect(taken()).toMatchObject([{ event: 'audit.lost', count: 6 }]);
  expect(taken()).toEqual([]);
});

it('leaves out settings that are too long', () => {
  trail.actor('ada')!.did({ event: 'parameter.created', object: 'p', after: { text: 'x'.repeat(10_000) } });
  expect(taken()).toMatchObject([{ after: '10011 characters' }]);
});

it('describes nothing while it is off', () => {
  const off = new AuditTrail({ node: 'n', isStored: false }, { clock, log: undefined });
  expect(off.actor('ada')).toBeUndefined();
});

const known = { ok: true, value: { ...NO_IDENTITY, name: 'ada' } } as const;

it('has one login of a client that logs in with each request, until it is silent', () => {
  const notes = new LoginAudit(trail, clock);
  const logIn = (protocol: string) => notes.note(protocol, succeeded({ user: 'ada', proof: 'x' }), '::1', known);
  for (let i = 0; i < 100; i++) {
    logIn('HTTP');
    clock.advance(60_000);
  }
  expect(taken()).toMatchObject([{ event: 'user.authentication.success', user: 'ada', address: '::1' }]);
  clock.advance(15 * 60_000);
  for (const protocol of ['HTTP', 'AMQP', 'AMQP']) logIn(protocol);
  clock.advance(1_000);
  expect(taken().map(({ protocol, count }) => [protocol, count])).toEqual([
    ['HTTP', undefined],
    ['AMQP', 2],
  ]);
});

it('hides tokens that clients send as their user name', () => {
  const token = 'eyJhbGciOiJSUzI1NiJ9.eyJzdWIiOiJhZGEifQ.c2lnbmF0dXJl';
  const text = `user '${token}' - invalid credentials`;
  const error = { code: 'login-refused', text } as const;
  new LoginAudit(trail, clock).note('MQTT', succeeded({ user: token, proof: '' }), '10.0.0.1:1', { ok: false, error });
  clock.advance(1_000);
  expect(taken()).toMatchObject([{ user: '(token)', reason: "user '(token)' - invalid credentials" }]);
});

it('stores only changes, without addresses, if the configuration does not ask for more', () => {
  trail = new AuditTrail({ node: 'n', isStored: true, areOnlyChanges: true }, { clock, log: e => logged.push(e) });
  refused('ada');
  trail.actor('ada', '10.0.0.1:5000', 'HTTP')!.did({ event: 'queue.deleted', vhost: '/', object: 'orders' });
  clock.advance(1_000);
  const stored = taken();
  expect(stored).toMatchObject([{ event: 'queue.deleted', user: 'ada', object: 'orders' }]);
  expect(stored[0]).not.toHaveProperty('address');
  expect(logged).toMatchObject([{ address: '10.0.0.1' }, { event: 'user.authentication.failure' }]);
});
