import { beforeEach, expect, it } from 'vitest';
import { isWritable } from '../../../../src/broker/access/job-queue-ways.ts';
import { SessionAccess } from '../../../../src/broker/access/session-access.ts';
import { StoredIdentity } from '../../../../src/broker/access/stored-users.ts';
import { JOB_SETTINGS } from '../../../../src/broker/policies/parameter-records.ts';
import { VERSIONS } from '../../../../src/lib/versions.ts';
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
