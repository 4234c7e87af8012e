import { expect, it } from 'vitest';
import { problemsOf } from '../../../../src/admin/diagnostics/problems.ts';
import type { ClusterState } from '../../../../src/broker/operators/cluster-state.ts';
import type { QueueRecord } from '../../../../src/broker/records/topology-records.ts';
import * as commands from '../../../../src/cluster/metadata/metadata-commands.ts';
import { dependentsOf, isMoveAtRisk } from '../../../../src/cluster/recovery/shard-dependents.ts';
import { groupId } from '../../../../src/lib/ids.ts';
import type { FieldValue } from '../../../../src/message/field-table.ts';
import {
  binding,
  declareQueueIn,
  emptyTopology,
  exchangeNamed,
  formedCluster,
  link,
  queueNamed,
  table,
  text,
} from '../../../harness/broker/metadata.ts';

const LOST = groupId(1);
const OTHER = groupId(2);

function machineWithDependents() {
  const log = formedCluster();
  const queue = (name: string, preferredShard = OTHER, fields: Record<string, FieldValue> = {}) =>
    commands.declareQueue({ ...queueNamed(name, { arguments: table(fields) }), preferredShard });
  const exchange = (name: string, type = 'direct', fields: Record<string, FieldValue> = {}) =>
    commands.declareExchange(exchangeNamed(name, type, { arguments: table(fields) }));
  const parameter = (component: string, name: string, value: object) =>
    commands.changeParameter({ kind: 'set-parameter', vhost: '/', component, name, value: JSON.stringify(value) });
  const shovel = (name: string, ends: object) =>
    parameter('shovel', name, { 'src-uri': 'amqp://', 'dest-uri': 'amqp://', ...ends });
  const all = [
    queue('lost', LOST, { 'x-shared-limit': text('api') }),
    queue('healthy'),
    queue('sharing', OTHER, { 'x-shared-limit': text('api') }),
    queue('by key', OTHER, { 'x-dead-letter-exchange': text(''), 'x-dead-letter-routing-key': text('lost') }),
    queue('by exchange', OTHER, { 'x-dead-letter-exchange': text('outer') }),
    queue('spared', OTHER, { 'x-dead-letter-exchange': text('unrelated') }),
    ...['inner', 'outer', 'unrelated'].map(name => exchange(name)),
    exchange('first', 'direct', { 'alternate-exchange': text('inner') }),
    exchange('reminders', 'x-delayed-message', { 'x-delayed-type': text('fanout') }),
    ...[binding('inner', 'lost'), link('outer', 'inner'), link('inner', 'outer')].map(commands.bind),
    commands.bind(binding('unrelated', 'healthy')),
    shovel('from', { 'src-queue': 'lost', 'dest-queue': 'healthy' }),
    shovel('to', { 'src-queue': 'healthy', 'dest-exchange': 'outer' }),
    shovel('remote', { 'src-uri': 'amqp://other.example', 'src-queue': 'lost', 'dest-queue': 'healthy' }),
    parameter('schedule', 'nightly', { every: '1h', exchange: '', key: 'lost' }),
    parameter('schedule', 'hourly', { every: '1h', exchange: '', key: 'healthy' }),
  ];
  for (const command of all) expect(log.run(command).kind).not.toBe('refused');
  log.run(commands.join({ name: 'madrid', directoryId: 'of madrid', address: 'madrid:1', isStandby: true }));
  return log.machine;
}

it('names everything that waits for a lost shard in its problems', () => {
  const state = {
    nodes: [],
    shards: [{ id: LOST, problem: 'two nodes are down' }],
    lostShards: [dependentsOf(LOST, machineWithDependents())],
    upgrade: { version: 1, newestVersion: 1, waitsFor: [] },
    zoneLosses: [],
    standbys: [],
    brokenLinks: [],
    problems: [],
    stuckQueues: [],
    droppingQueues: [],
    shortHistories: [],
    fillingDisks: [],
  } as unknown as ClusterState;
  expect(problemsOf(state, []).map(problem => problem.text)).toEqual([
    'no leader for shard 1, which has lost its majority: two nodes are down',
    'the audit trail is not available, because it is in shard 1',
    'shard 1 holds up the recovery points of standbys, for all queues: madrid',
    'queues of shard 1 are not available: lost',
    'shard 1 holds up delayed exchanges that may keep messages in it: reminders',
    'shard 1 holds up exchanges that route messages to it: inner, outer, first',
    'shard 1 holds up queues whose dead letters may go to it: by key, by exchange',
    'shard 1 holds up queues that share a limit with its queues: sharing',
    'shard 1 holds up shovels, webhooks and outboxes that use it: from, to',
    'shard 1 holds up schedules that may publish to it: nightly',
  ]);
});

it('names only the delayed exchanges and the standbys for a shard without queues', () => {
  expect(dependentsOf(groupId(3), machineWithDependents())).toEqual({
    shard: 3,
    queues: [],
    dependents: [{ kind: 'delayed-exchange', vhost: '/', name: 'reminders' }],
    hasAuditTrail: false,
    standbys: ['madrid'],
  });
});

const here = declareQueueIn(emptyTopology().topology, 'q');
const elsewhere: QueueRecord = { ...here, home: { kind: 'shard', group: OTHER }, moves: 1 };

it.each<[string, boolean, QueueRecord, { moves?: number; isSealed?: true; isDeparting?: true }]>([
  ['it has never moved', false, here, {}],
  ['the replica has its arrival', false, { ...here, moves: 2 }, { moves: 2 }],
  ['the replica lacks its arrival', true, { ...here, moves: 2 }, {}],
  ['the replica lacks its return', true, { ...here, moves: 2 }, { moves: 0, isSealed: true }],
  ['it is leaving', true, here, { isDeparting: true }],
  ['it has left', false, elsewhere, {}],
  ['the replica lacks its departure', true, elsewhere, { moves: 0 }],
  ['its messages are left in the shard', false, { ...elsewhere, previous: here }, { moves: 0 }],
  ['the replica has its dead letters', false, { ...elsewhere, leftLetters: true }, { moves: 0, isSealed: true }],
  ['the replica may lack its dead letters', true, { ...elsewhere, leftLetters: true }, {}],
])('tells whether the move of a queue is at risk if %s', (_, isAtRisk, queue, { moves, isSealed, isDeparting }) => {
  const replica = { movesOf: () => moves, isSealed: () => isSealed === true, isDeparting: () => isDeparting === true };
  expect(isMoveAtRisk(queue, LOST, replica)).toBe(isAtRisk);
});
