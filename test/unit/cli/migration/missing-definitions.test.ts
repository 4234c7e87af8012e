import { expect, it } from 'vitest';
import {
  byMark,
  missingDefinitions,
  type Past,
  sharedMarks,
} from '../../../../src/cli/migration/missing-definitions.ts';
import { entriesOf, movedDefinitions } from '../../../../src/cli/migration/moved-definitions.ts';
import type { Definitions } from '../../../../src/cli/migration/other-broker.ts';

const FIRST: Past = { broker: 'old', marks: new Set(), hasBegun: false, paused: [] };

const user = (name: string) => ({ name, password_hash: '', tags: [] });
const permission = (name: string, vhost = '/') => ({ user: name, vhost, configure: '', write: '', read: '.*' });
const queue = (name: string, vhost = '/') => ({ vhost, name });
const policy = (name: string, pattern: string, max = 10) => ({
  vhost: '/',
  name,
  pattern,
  definition: { 'max-length': max },
});
const binding = (destination: string, key: string) => ({
  vhost: '/',
  source: 'amq.topic',
  destination,
  destination_type: 'queue',
  routing_key: key,
});

const SHARED = {
  vhosts: [{ name: '/' }],
  users: [user('app'), user('former')],
  permissions: [permission('app'), permission('former')],
  policies: [policy('jobs', '^jobs$'), policy('mails', '^mails')],
  queues: [queue('jobs')],
  bindings: [binding('jobs', 'old')],
};
const marks = new Set(byMark(SHARED, FIRST).keys());
/** Operators have changed or deleted everything that they could. */
const CHANGED = {
  ...SHARED,
  users: [user('app')],
  permissions: [],
  policies: [policy('jobs', '^jobs$', 99)],
  bindings: [],
};

function begin(source: Definitions, there: Definitions, past: Partial<Past> = {}) {
  const wanted = movedDefinitions(source, { vhost: undefined, there });
  const { missing, differences } = missingDefinitions(wanted, there, { ...FIRST, ...past });
  const copied = Object.keys(missing)
    .filter(section => section !== 'queues')
    .flatMap(section =>
      entriesOf(missing, section).map(one => `${section} ${one.name ?? one.user ?? one.routing_key}`),
    );
  return { missing, copied: copied.sort(), listed: differences.map(({ item, why }) => `${item}: ${why}`) };
}

it('a first begin copies all that is missing, and overwrites nothing', () => {
  const { copied, listed } = begin(SHARED, CHANGED);
  expect(copied).toEqual(['bindings old', 'permissions app', 'permissions former', 'policies mails', 'users former']);
  expect(listed).toEqual([expect.stringMatching(/^policy 'jobs' in vhost '\/': it differs/)]);
});

it.each([true, false])('nothing comes back that was deleted; a begin has completed: %s', hasBegun => {
  const { copied, listed } = begin({ ...SHARED, queues: [queue('jobs'), queue('mails')] }, CHANGED, {
    marks,
    hasBegun,
  });
  expect(copied).toEqual([]);
  expect(listed.filter(line => line.endsWith('it was deleted'))).toHaveLength(5);
});

it('the record of another broker does not count', () => {
  expect(begin(SHARED, CHANGED, { marks, broker: 'third' }).copied).toContain('users former');
});

it('a rollback copies new users, but no new permission of a deleted one', () => {
  const source = {
    ...SHARED,
    vhosts: [{ name: '/' }, { name: 'shop' }],
    users: [...SHARED.users, user('new')],
    permissions: [permission('new'), permission('former', 'shop')],
  };
  expect(begin(source, CHANGED, { marks }).copied).toEqual(['permissions new', 'users new', 'vhosts shop']);
});

it('a later begin copies new queues with what they need, but no policy that changes other queues', () => {
  const source = {
    vhosts: [{ name: '/' }, { name: 'shop' }, { name: 'empty' }],
    users: [user('new')],
    policies: [policy('for-new', '^new'), policy('for-all', ''), policy('for-none', '^none')],
    parameters: [
      { vhost: '/', component: 'operator_policy', name: 'cap', value: { pattern: '^new', definition: { expires: 9 } } },
    ],
    queues: [queue('jobs'), queue('new'), queue('orders', 'shop')],
    bindings: [binding('jobs', 'more'), binding('new', 'new')],
  };
  const { copied, listed } = begin(source, SHARED, { marks, hasBegun: true });
  expect(copied).toEqual(['bindings more', 'bindings new', 'parameters cap', 'policies for-new', 'vhosts shop']);
  expect(listed.map(line => /'(.*?)'/.exec(line)![1])).toEqual(['empty', 'new', 'for-all', 'for-none']);
});

it('a queue that is created again gets its bindings', () => {
  expect(begin(SHARED, { ...SHARED, queues: [], bindings: [] }, { marks, hasBegun: true }).copied).toEqual([
    'bindings old',
  ]);
});

it('the default user, the name of the cluster and paused work are never copied', () => {
  const shovel = (name: string) => ({ vhost: '/', component: 'shovel', name, value: {} });
  const source = {
    users: [user('guest')],
    permissions: [permission('guest')],
    parameters: [shovel('paused'), shovel('running')],
    global_parameters: ['cluster_name', 'internal_cluster_id', 'warren-migration', 'warren-copied-0', 'own'].map(
      name => ({ name, value: 'x' }),
    ),
  };
  expect(begin(source, {}, { paused: [['/', 'shovel', 'paused']] }).copied).toEqual([
    'global_parameters own',
    'parameters running',
  ]);
});

it('an existing virtual host gets only the settings that it lacks', () => {
  const source = { vhosts: [{ name: '/', description: 'old', default_queue_type: 'quorum' }] };
  const there = { product_name: 'Warren', vhosts: [{ name: '/', description: 'mine', limits: [] }] };
  expect(begin(source, there).missing.vhosts).toEqual([
    { name: '/', description: 'mine', default_queue_type: 'quorum' },
  ]);
  expect(begin(source, there, { marks }).missing.vhosts).toEqual([]);
});

it('a virtual host that is created again gets its policies, but no withdrawn permissions', () => {
  const { copied } = begin(SHARED, { users: SHARED.users }, { marks });
  expect(copied).toEqual(['bindings old', 'policies jobs', 'policies mails', 'vhosts /']);
});

it.each([
  ['release 0.5.0', true, []],
  ['no release', false, ['permissions app', 'permissions former', 'users former']],
])('users and permissions that only this side has, after a begin of %s', (_, hasBegun, expected) => {
  const recorded = new Set(sharedMarks(SHARED, CHANGED, { ...FIRST, hasBegun }));
  const { copied } = begin(SHARED, CHANGED, { marks: recorded });
  expect(copied).toEqual(['bindings old', ...expected, 'policies mails'].sort());
});

it('copies job settings at a later begin, unless they were deleted and their queue was not', () => {
  const jobs = { ...SHARED, parameters: [{ vhost: '/', component: 'job-settings', name: 'jobs', value: {} }] };
  const copied = (there: Definitions, shared: Definitions) =>
    missingDefinitions(jobs, there, { ...FIRST, hasBegun: true, marks: new Set(byMark(shared, FIRST).keys()) }).missing
      .parameters;
  expect(copied(SHARED, SHARED)).toEqual(jobs.parameters);
  expect(copied({ ...SHARED, queues: [] }, jobs)).toEqual(jobs.parameters);
  expect(copied(SHARED, jobs)).toEqual([]);
});
