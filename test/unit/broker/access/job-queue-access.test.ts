import { beforeEach, describe, expect, it } from 'vitest';
import { isWritable } from '../../../../src/broker/access/job-queue-routes.ts';
import { SessionAccess } from '../../../../src/broker/access/session-access.ts';
import { StoredIdentity } from '../../../../src/broker/access/stored-users.ts';
import { redriveTarget } from '../../../../src/broker/operators/redrive-target.ts';
import { JOB_SETTINGS } from '../../../../src/broker/policies/parameter-records.ts';
import { VERSIONS } from '../../../../src/lib/versions.ts';
import { localManagement } from '../../../harness/broker/management.ts';
import { table, text } from '../../../harness/broker/metadata.ts';
import { begin, Client, gateway } from '../../../harness/broker/session-client.ts';

let guest: Client;
let mailer: Client;

const REFUSED = { code: 'access-refused' };

const permit = (write: string): unknown =>
  gateway.access.apply({ kind: 'set-permissions', user: 'mailer', vhost: '/', configure: '', write, read: '' });
const makeJobQueue = (name: string): unknown =>
  gateway.parameters.apply({ kind: 'set-parameter', vhost: '/', component: JOB_SETTINGS, name, value: '{}' });
const deadLettersTo = (key: string) => ({
  arguments: table({ 'x-dead-letter-exchange': text(''), 'x-dead-letter-routing-key': text(key) }),
});

beforeEach(async () => {
  begin();
  gateway.access.apply({ kind: 'put-user', user: 'mailer', mustBeNew: true, password: 'none', tags: [] });
  permit('^amq\\.default$');
  guest = await Client.connect();
  mailer = await Client.connect(undefined, new StoredIdentity('mailer', gateway.access));
  await guest.declare('payments');
  makeJobQueue('payments');
});

it('notes the user before the upgrade is finished, and refuses the same connection afterwards', async () => {
  gateway.version = VERSIONS.v1_1_0;
  await guest.declare('delay', deadLettersTo('payments'));
  expect(guest.publish('payments', 'x')).toBe('routed');
  expect(gateway.unpermittedPublishers.list()).toEqual([]);
  for (const queue of ['delay', 'payments']) expect(mailer.publish(queue, 'x')).toBe('routed');
  expect(gateway.unpermittedPublishers.list()).toEqual([{ user: 'mailer', vhost: '/', queues: ['payments'] }]);
  gateway.version = VERSIONS.v2_0_0;
  for (const queue of ['payments', 'delay']) expect(mailer.publish(queue, 'x')).toMatchObject(REFUSED);
});

it('forgets a user who has got the permission', () => {
  gateway.version = VERSIONS.v1_1_0;
  mailer.publish('payments', 'x');
  permit('^(payments|amq\\.default)$');
  expect(gateway.unpermittedPublishers.list()).toEqual([]);
});

it('refuses the next publish when the permission is withdrawn', async () => {
  await guest.declare('delay', deadLettersTo('payments'));
  for (const queue of ['payments', 'delay']) {
    permit('^(payments|amq\\.default)$');
    expect(mailer.publish(queue, 'x')).toBe('routed');
    permit('^amq\\.default$');
    expect(mailer.publish(queue, 'x')).toMatchObject(REFUSED);
  }
});

it('refuses the next publish when a new queue completes a chain of dead letters', async () => {
  await guest.declare('first', deadLettersTo('second'));
  expect(mailer.publish('first', 'x')).toBe('routed');
  await guest.declare('second', deadLettersTo('payments'));
  expect(mailer.publish('first', 'x')).toMatchObject(REFUSED);
});

it('follows a cycle of dead letters once, and takes a very long chain for a way to every job queue', async () => {
  await guest.declare('a', deadLettersTo('b'));
  await guest.declare('b', deadLettersTo('a'));
  expect(mailer.publish('a', 'x')).toBe('routed');
  for (let i = 0; i < 110; i++) await guest.declare(`q${i}`, deadLettersTo(`q${i + 1}`));
  expect(mailer.publish('q20', 'x')).toBe('routed');
  expect(mailer.publish('q0', 'x')).toMatchObject(REFUSED);
});

it.each([
  ['^mails$', { only: ['mails'] }],
  ['^(mails|reports)$', { except: ['payments'] }],
])('gives a redrive the shorter list of job queues for the permission %s', (write, expected) => {
  for (const name of ['mails', 'reports']) makeJobQueue(name);
  permit(write);
  const writable = new SessionAccess({ identity: mailer.identity, vhost: '/' }, gateway).jobQueues.writable()!;
  expect(writable).toEqual(expected);
  expect(['mails', 'payments'].map(name => isWritable(writable, name))).toEqual([true, false]);
});

describe('dead letters that pass a named exchange', () => {
  const exchange = (name: string, type = 'fanout', more = {}) => {
    const flags = { durable: true, autoDelete: false, internal: false };
    expect(gateway.topology.declareExchange({ vhost: '/', name, type, ...flags, arguments: table(more) }).ok).toBe(
      true,
    );
  };
  const bind = (source: string, name: string, routingKey = '', kind: 'queue' | 'exchange' = 'queue') => {
    const ends = { vhost: '/', source, destination: { kind, name }, owner: { ...gateway.self, connection: 0 } };
    expect(gateway.topology.bind({ ...ends, routingKey, arguments: table({}) }).ok).toBe(true);
  };
  const queue = (name: string, to: string, key?: string) =>
    guest.declare(name, {
      arguments: table({ 'x-dead-letter-exchange': text(to), ...(key && { 'x-dead-letter-routing-key': text(key) }) }),
    });

  beforeEach(async () => {
    const patterns = { configure: '^mails', write: '^(mails|work|amq\\.default$)', read: '^mails' };
    gateway.access.apply({ kind: 'set-permissions', user: 'mailer', vhost: '/', ...patterns });
    await queue('mails.old', '', 'payments');
    await queue('mails.hop', 'mails.x');
  });

  it.each(['fanout', 'direct', 'topic', 'headers', 'x-random'])(
    "are refused from the moment that a %s exchange leads them to the user's own queue",
    type => {
      exchange('mails.x', type);
      expect(mailer.publish('mails.hop', 'x')).toBe('routed');
      bind('mails.x', 'mails.old', 'mails.hop');
      expect(mailer.publish('mails.hop', 'x')).toMatchObject(REFUSED);
      expect(guest.publish('mails.hop', 'x')).toBe('routed');
    },
  );

  it('are refused for each declaration that would complete the route of a message that waits already', () => {
    for (const name of ['mails.x', 'mails.y']) exchange(name);
    bind('mails.y', 'mails.old');
    expect(mailer.publish('mails.hop', 'x')).toBe('routed');
    const access = new SessionAccess({ identity: mailer.identity, vhost: '/' }, gateway);
    const plain = { routingKey: '', arguments: table({}) };
    const flags = { passive: false, durable: true, autoDelete: false, internal: false, exclusive: false };
    const toQueue = { ...plain, exchange: 'mails.x', queue: 'mails.old' };
    const toExchange = { ...plain, source: 'mails.x', destination: 'mails.y' };
    const withY = (argument: string) => ({
      ...flags,
      name: 'mails.new',
      arguments: table({ [argument]: text('mails.y') }),
    });
    const declarations = () => [
      access.bindQueue(toQueue),
      access.bindExchange(toExchange),
      access.declareExchange({ ...withY('alternate-exchange'), type: 'direct' }),
      access.declareQueue(withY('x-dead-letter-exchange')),
    ];
    expect(declarations()).toMatchObject([REFUSED, REFUSED, REFUSED, REFUSED]);
    const existing = access.bindQueue({ ...toQueue, exchange: 'mails.y' });
    const harmless = access.bindQueue({ ...toQueue, queue: 'mails.hop' });
    expect(
      [existing, harmless, access.unbindQueue(toQueue), access.unbindExchange(toExchange)].filter(Boolean),
    ).toEqual([]);
    gateway.access.apply({
      kind: 'set-permissions',
      user: 'mailer',
      vhost: '/',
      configure: '.',
      write: '.',
      read: '.',
    });
    expect(declarations().filter(Boolean)).toEqual([]);
  });

  it("are refused for the binding of another's queue, because its owner has not chosen the exchange", async () => {
    exchange('mails.x');
    await queue('work.delay', '', 'payments');
    const access = new SessionAccess({ identity: mailer.identity, vhost: '/' }, gateway);
    const request = { exchange: 'mails.x', queue: 'work.delay', routingKey: '', arguments: table({}) };
    expect([mailer.publish('work.delay', 'x'), access.bindQueue(request)]).toMatchObject([REFUSED, REFUSED]);
  });

  describe('by a policy', () => {
    const flags = { passive: false, durable: true, autoDelete: false, internal: false, exclusive: false };
    const plain = (name: string) => ({ ...flags, name, type: 'direct', arguments: table({}) });
    const accessOf = ({ identity }: Client) => new SessionAccess({ identity, vhost: '/' }, gateway);
    const setPolicy = ({ identity }: Client, pattern: string, definition: Record<string, string>) =>
      localManagement({}, gateway).management.parameters.setPolicy(
        'policy',
        { vhost: '/', name: 'routes' },
        { pattern, definition },
        { isAdministrator: false, identity },
      );
    const TO_PAYMENTS = { 'dead-letter-exchange': '', 'dead-letter-routing-key': 'payments' };
    const DEFINITIONS = [TO_PAYMENTS, { 'dead-letter-exchange': 'mails.y' }, { 'alternate-exchange': 'mails.y' }];

    beforeEach(() => {
      exchange('mails.y');
      bind('mails.y', 'mails.old');
    });

    it.each(DEFINITIONS)('%j are refused when a user without the permission sets it', async definition => {
      expect(await setPolicy(mailer, '^mails', definition)).toMatchObject({ error: REFUSED });
      expect(await setPolicy(guest, '^mails', definition)).toMatchObject({ ok: true });
    });

    it.each(DEFINITIONS)(
      '%j are refused for a declaration to which it applies, and at the publish',
      async definition => {
        await setPolicy(guest, '^mails.new', definition);
        const isAlternate = 'alternate-exchange' in definition;
        const declared = (client: Client, name: string) =>
          accessOf(client)[isAlternate ? 'declareExchange' : 'declareQueue'](plain(name));
        expect(declared(mailer, 'mails.new')).toMatchObject(REFUSED);
        expect([declared(mailer, 'mails.other'), declared(guest, 'mails.new')]).toEqual([undefined, undefined]);
        if (isAlternate) exchange('mails.new');
        else await guest.declare('mails.new');
        expect(declared(mailer, 'mails.new')).toBeUndefined();
        expect(mailer.publish('mails.new', 'x', { exchange: isAlternate ? 'mails.new' : '' })).toMatchObject(REFUSED);
      },
    );

    it('do not keep a user from declaring a job queue, or a queue with a generated name', async () => {
      await setPolicy(guest, '', TO_PAYMENTS);
      makeJobQueue('mails');
      const patterns = { configure: '.', write: '', read: '.' };
      gateway.access.apply({ kind: 'set-permissions', user: 'mailer', vhost: '/', ...patterns });
      for (const name of ['', 'mails', 'mails.failed'])
        expect(accessOf(mailer).declareQueue(plain(name))).toBeUndefined();
    });
  });

  it('are followed through an alternate, a bound exchange and a cycle', async () => {
    exchange('mails.x', 'direct', { 'alternate-exchange': text('mails.y') });
    for (const name of ['mails.y', 'mails.z']) exchange(name);
    bind('mails.y', 'mails.z', '', 'exchange');
    bind('mails.z', 'mails.hop');
    expect(mailer.publish('mails.hop', 'x')).toBe('routed');
    bind('mails.z', 'mails.old');
    expect(mailer.publish('mails.hop', 'x')).toMatchObject(REFUSED);
  });

  it('are followed for a move, a redrive and a new dead-letter target', () => {
    exchange('mails.x');
    bind('mails.x', 'mails.old');
    const { jobQueues } = new SessionAccess({ identity: mailer.identity, vhost: '/' }, gateway);
    expect(jobQueues.target('mails.hop')).toMatchObject(REFUSED);
    expect(jobQueues.deadLetterRoute({ exchange: '', routingKey: 'mails.hop' })).toMatchObject(REFUSED);
    const death = table({ queue: text('mails.hop'), exchange: text(''), reason: text('rejected') });
    const headers = table({ 'x-death': { type: 'array', value: [{ type: 'table', value: death }] } });
    const move = { vhost: '/', from: 0, writable: jobQueues.writable() };
    expect(redriveTarget(gateway, move, { headers }, { exchange: '', routingKey: 'x' })).toMatch(/'payments' needs/);
  });

  it('are refused only for the keys that lead to the job queue', async () => {
    for (const name of ['work', 'mails.x']) exchange(name);
    bind('work', 'mails.hop');
    await queue('wait', '');
    bind('mails.x', 'wait');
    for (let i = 0; i < 2; i++) {
      expect(mailer.publish('mails.hop', 'x', { exchange: 'work' })).toBe('routed');
      expect(mailer.publish('payments', 'x', { exchange: 'work' })).toMatchObject(REFUSED);
    }
  });

  it.each([
    ['a binding', [undefined, 'back', undefined]],
    ['the key of the waiting queue', [undefined, '', 'payments']],
    ['the key of the first queue', ['payments', '', undefined]],
  ] as const)('reach a job queue by %s, which its owner has chosen', async (_, [firstKey, to, key]) => {
    for (const name of ['retry', 'back']) exchange(name);
    await queue('first', 'retry', firstKey);
    await queue('wait', to, key);
    bind('retry', 'wait');
    bind('back', 'payments');
    expect(mailer.publish('first', 'x')).toBe('routed');
  });

  it('may go to many queues', async () => {
    exchange('mails.x');
    for (let i = 0; i < 150; i++) {
      await queue(`wait${i}`, '', 'mails.hop');
      bind('mails.x', `wait${i}`);
    }
    expect(mailer.publish('mails.hop', 'x')).toBe('routed');
  });

  it('do not let a user name a queue that is open only by its binding', async () => {
    exchange('work');
    await queue('wait', '', 'payments');
    bind('work', 'wait');
    expect(mailer.publish('', 'x', { exchange: 'work' })).toBe('routed');
    expect(mailer.publish('wait', 'x')).toMatchObject(REFUSED);
  });
});
