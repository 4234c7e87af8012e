import { describe, expect, it } from 'vitest';
import type { JsonObject } from '../../../../src/broker/policies/json-value.ts';
import { queueSettingsFault } from '../../../../src/broker/policies/queue-settings.ts';
import {
  bind,
  changeParameter,
  declareExchange,
  declareQueue,
  deleteExchange,
  raiseVersion,
  removeQueue,
  unbind,
} from '../../../../src/cluster/metadata/metadata-commands.ts';
import { VERSIONS } from '../../../../src/lib/versions.ts';
import {
  binding,
  exchangeNamed,
  formedCluster,
  int,
  link,
  MetadataLog,
  queueNamed,
  restoredFrom,
  stateOf,
  table,
  text,
} from '../../../harness/broker/metadata.ts';
import { policySet } from '../../../harness/broker/policy-commands.ts';

const KINDS = ['policy', 'additive_policy', 'operator_policy'] as const;
const REMOVING = { 'max-length': 10, overflow: 'drop-head', 'message-ttl': 1, expires: 1, 'delivery-limit': 0 };

/** The job queue `reports`, its `reports.failed`, and two plain queues with similar names. */
function cluster(version: number = VERSIONS.v2_0_0, ofFailed = table({})) {
  const log = formedCluster(3, version);
  for (const name of ['reports', 'reports.failed', 'reports.plain', 'reports.plain.failed']) {
    const queue = queueNamed(name, { durable: true, arguments: name === 'reports.failed' ? ofFailed : table({}) });
    log.run(declareQueue({ ...queue, preferredShard: undefined }));
  }
  log.run(
    changeParameter({ kind: 'set-parameter', vhost: '/', component: 'job-settings', name: 'reports', value: '{}' }),
  );
  const queue = (name: string) => log.machine.topology.queue('/', name)!;
  return {
    log,
    queue,
    configOf: (name: string) => log.machine.settings.of(queue(name)),
    set: (pattern: string, definition: JsonObject, component: string = 'policy') =>
      log.run(changeParameter({ ...policySet(pattern, definition, { pattern }), component })),
  };
}

describe('a length limit', () => {
  it.each(KINDS)('in a %s refuses new jobs, and drops the head of plain queues', kind => {
    const { set, configOf } = cluster();
    set('^reports', { 'max-length': 10 }, kind);
    const overflows = ['reports', 'reports.plain', 'reports.plain.failed'].map(name => configOf(name).length?.overflow);
    expect(overflows).toEqual(['reject-publish', 'drop-head', 'drop-head']);
  });

  it('drops jobs if it says so', () => {
    const { set, configOf } = cluster();
    set('^reports$', { 'max-length': 10, overflow: 'drop-head' });
    expect(configOf('reports').length?.overflow).toBe('drop-head');
  });

  it('of NAME.failed refuses, too', () => {
    const { configOf } = cluster(VERSIONS.v2_0_0, table({ 'x-max-length-bytes': int(5) }));
    expect(configOf('reports.failed').length).toEqual({ maxBytes: 5, overflow: 'reject-publish' });
  });

  it('changes with the version, in settings that the shards take for newer', () => {
    const { log, set, configOf } = cluster(VERSIONS.v1_1_0);
    set('^reports', { 'max-length': 10 });
    const [jobs, failed] = [configOf('reports'), configOf('reports.failed')];
    expect([jobs.length?.overflow, failed.length?.overflow]).toEqual(['drop-head', 'drop-head']);
    expect(log.apply({ id: undefined, command: raiseVersion(VERSIONS.v2_0_0) }).policiesChanged).toBe(true);
    expect([configOf('reports').length?.overflow, configOf('reports.failed').length]).toEqual([
      'reject-publish',
      undefined,
    ]);
    expect(configOf('reports').revision).toBeGreaterThan(jobs.revision!);
  });
});

describe('a pattern that matches a job queue', () => {
  const NOTHING = { length: undefined, messageTtlMs: undefined, expiresMs: undefined, deliveryLimit: undefined };

  it.each(['policy', 'additive_policy'])('removes nothing from NAME.failed in a %s, whose other keys apply', kind => {
    const { set, configOf } = cluster();
    set('^reports', { ...REMOVING, 'rate-limit': 5 }, kind);
    expect(configOf('reports.failed')).toMatchObject({ ...NOTHING, rate: { perSecond: 5 } });
  });

  it("leaves an operator's quota in force, if it only refuses", () => {
    const refusing = cluster();
    refusing.set('.*', REMOVING, 'operator_policy');
    expect(refusing.configOf('reports.failed')).toMatchObject({
      ...NOTHING,
      length: { maxMessages: 10, overflow: 'reject-publish' },
    });
    const dropping = cluster(VERSIONS.v2_0_0, table({ 'x-max-length': int(50), 'x-overflow': text('drop-head') }));
    dropping.set('.*', REMOVING, 'operator_policy');
    expect(dropping.configOf('reports.failed').length).toEqual({ maxMessages: 50, overflow: 'drop-head' });
  });

  it('leaves a pattern for NAME.failed alone its effect', () => {
    const { set, configOf } = cluster();
    set('^reports', { 'max-length': 1, overflow: 'reject-publish' });
    set('\\.failed$', REMOVING, 'additive_policy');
    expect(configOf('reports.failed')).toMatchObject({
      length: { maxMessages: 10, overflow: 'drop-head' },
      messageTtlMs: 1,
    });
  });

  it('removes nothing after the job queue was deleted, until NAME.failed is deleted, too', () => {
    const { log, set, queue, configOf } = cluster();
    set('^reports', REMOVING);
    log.run(removeQueue(queue('reports').id));
    expect(queue('reports')).toBeUndefined();
    expect(configOf('reports.failed')).toMatchObject(NOTHING);
    expect(restoredFrom(log.machine).settings.of(queue('reports.failed'))).toMatchObject(NOTHING);
    const marks = () => log.machine.parameters.list().filter(({ component }) => component === 'queue-settings');
    expect(marks().map(queueSettingsFault)).toEqual([undefined]);
    log.run(removeQueue(queue('reports.failed').id));
    expect(marks()).toEqual([]);
  });
});

describe('a queue to which a policy sends the failed jobs', () => {
  const TO_PLAIN = { 'dead-letter-exchange': '', 'dead-letter-routing-key': 'reports.plain' };
  const KEPT = { length: undefined, messageTtlMs: undefined, expiresMs: undefined };

  it('is spared like NAME.failed, also after the job queue was deleted', () => {
    const { log, set, queue, configOf } = cluster();
    set('^reports', REMOVING);
    set('^reports$', TO_PLAIN, 'additive_policy');
    expect(configOf('reports.plain')).toMatchObject(KEPT);
    log.run(removeQueue(queue('reports').id));
    expect(restoredFrom(log.machine).settings.of(queue('reports.plain'))).toMatchObject(KEPT);
    const marks = log.machine.parameters.list().filter(({ component }) => component === 'queue-settings');
    expect(marks.map(queueSettingsFault)).toEqual([undefined, undefined]);
    set('plain$', { 'message-ttl': 5 }, 'additive_policy');
    expect(configOf('reports.plain').messageTtlMs).toBe(5);
  });

  it('is spared from the moment at which the source becomes a job queue, in settings that the shards take for newer', () => {
    const { log, set, configOf } = cluster();
    set('^reports\\.', { ...REMOVING, ...TO_PLAIN }, 'additive_policy');
    const before = configOf('reports.plain');
    expect(before.messageTtlMs).toBe(1);
    log.run(declareQueue({ ...queueNamed('reports.daily', { durable: true }), preferredShard: undefined }));
    const key = { vhost: '/', component: 'job-settings', name: 'reports.daily' };
    log.run(changeParameter({ kind: 'set-parameter', ...key, value: '{}' }));
    expect(configOf('reports.plain')).toMatchObject(KEPT);
    expect(configOf('reports.plain').revision).toBeGreaterThan(before.revision!);
  });
});

describe('another queue that gets the failed jobs', () => {
  const KEPT = { length: undefined, messageTtlMs: undefined, expiresMs: undefined };
  const JOBS = changeParameter({
    kind: 'set-parameter',
    vhost: '/',
    component: 'job-settings',
    name: 'mails',
    value: '{}',
  });
  const mailsTo = (exchange: string, key: string) => {
    const own = table({ 'x-dead-letter-exchange': text(exchange), 'x-dead-letter-routing-key': text(key) });
    return declareQueue({ ...queueNamed('mails', { arguments: own }), preferredShard: undefined });
  };
  const [FIRST, SECOND] = [link('first', 'second', 'dead'), binding('second', 'reports.plain', 'dead')];
  const EXCHANGES = [declareExchange(exchangeNamed('first')), declareExchange(exchangeNamed('second'))];
  const ALTERNATE = declareExchange(
    exchangeNamed('first', 'direct', { arguments: table({ 'alternate-exchange': text('second') }) }),
  );

  it.each([
    ['job settings for a queue whose argument names it', [mailsTo('', 'reports.plain')], JOBS],
    ['the declaration of a job queue with such an argument', [JOBS], mailsTo('', 'reports.plain')],
    ['its binding', [mailsTo('first', 'dead'), JOBS, ...EXCHANGES, bind(FIRST)], bind(SECOND)],
    ['a binding of exchanges', [mailsTo('first', 'dead'), JOBS, ...EXCHANGES, bind(SECOND)], bind(FIRST)],
    ['an alternate exchange', [mailsTo('first', 'dead'), JOBS, EXCHANGES[1]!, bind(SECOND)], ALTERNATE],
  ])('is spared after %s, in newer settings, and on a restored replica', (_, earlier, last) => {
    const { log, set, configOf } = cluster();
    set('.*', REMOVING);
    for (const command of earlier) log.run(command);
    const before = configOf('reports.plain');
    expect(before.messageTtlMs).toBe(1);
    const restored = restoredFrom(log.machine);
    log.run(last);
    new MetadataLog(restored).run(last);
    expect(configOf('reports.plain')).toMatchObject(KEPT);
    expect(configOf('reports.plain').revision).toBeGreaterThan(before.revision!);
    expect(configOf('reports.plain.failed').messageTtlMs).toBe(1);
    expect(stateOf(restored)).toEqual(stateOf(log.machine));
  });

  it.each([
    ['its binding', unbind(SECOND)],
    ['the exchange', deleteExchange({ vhost: '/', name: 'first', ifUnused: false })],
  ])('stays spared without %s', (_, removal) => {
    const { log, set, queue } = cluster();
    for (const command of [mailsTo('first', 'dead'), JOBS, ...EXCHANGES, bind(FIRST), bind(SECOND), removal])
      log.run(command);
    set('.*', REMOVING);
    expect(restoredFrom(log.machine).settings.of(queue('reports.plain'))).toMatchObject(KEPT);
  });

  it.each([
    ['one binding', [unbind(binding('first', 'reports.plain', 'reports'))]],
    ['the exchange', [deleteExchange({ vhost: '/', name: 'first', ifUnused: false })]],
  ])('is spared from the policies of each of its job queues without %s', (_, removals) => {
    const { log, set, queue } = cluster();
    set('^reports$', { 'dead-letter-exchange': 'first', 'dead-letter-routing-key': 'reports' });
    const bindings = ['dead', 'reports'].map(key => bind(binding('first', 'reports.plain', key)));
    for (const command of [mailsTo('first', 'dead'), JOBS, ...EXCHANGES, ...bindings, ...removals]) log.run(command);
    set('^reports', REMOVING, 'additive_policy');
    expect(restoredFrom(log.machine).settings.of(queue('reports.plain'))).toMatchObject(KEPT);
  });

  it('is not one with another key, or a temporary one, whose bindings change no settings', () => {
    const { log, set, configOf } = cluster();
    set('.*', REMOVING);
    const watcher = declareQueue({ ...queueNamed('watcher', { durable: false }), preferredShard: undefined });
    for (const command of [mailsTo('first', 'dead'), JOBS, ...EXCHANGES, watcher]) log.run(command);
    const before = configOf('reports.plain');
    log.run(bind(binding('first', 'reports.plain', 'other')));
    log.run(bind(binding('first', 'watcher', 'dead')));
    expect(configOf('reports.plain')).toEqual(before);
    expect(configOf('watcher').messageTtlMs).toBe(1);
  });
});
