import { describe, expect, it } from 'vitest';
import { argumentSettings } from '../../../../src/broker/arguments/asked-settings.ts';
import { checkConsumerArguments } from '../../../../src/broker/arguments/consumer-arguments.ts';
import {
  checkQueueArguments,
  checkQueueArgumentsEquivalent,
} from '../../../../src/broker/arguments/queue-argument-checks.ts';
import { checkTable } from '../../../../src/broker/records/field-table-codec.ts';
import { VERSIONS } from '../../../../src/lib/versions.ts';
import type { FieldTable, FieldValue } from '../../../../src/message/field-table.ts';
import { int, table, text } from '../../../harness/broker/metadata.ts';

const q = { kind: 'queue', vhost: '/', name: 'q' } as const;

describe('the arguments of a new queue', () => {
  it.each(['quorum', 'classic'])('may ask for the type %s', type => {
    expect(checkQueueArguments(q, table({ 'x-queue-type': text(type) }))).toBeUndefined();
  });

  it('may hold anything that does not begin with x-', () => {
    expect(checkQueueArguments(q, table({ note: text('ours'), ttl: int(1) }))).toBeUndefined();
  });

  it('may ask for what every queue does anyway', () => {
    const wanted = table({
      'x-queue-mode': text('default'),
      'x-single-active-consumer': { type: 'boolean', value: false },
    });
    expect(checkQueueArguments(q, wanted)).toBeUndefined();
    expect(checkQueueArguments(q, wanted, VERSIONS.first)).toBeUndefined();
  });

  it('may ask for nothing, once the cluster knows that it does', () => {
    const spring = table({ 'x-queue-master-locator': text('client-local') });
    const lazy = table({ 'x-queue-mode': text('lazy'), 'x-queue-version': int(2), 'x-ha-policy': text('all') });
    for (const wanted of [spring, lazy]) {
      expect(checkQueueArguments(q, wanted)).toBeUndefined();
      expect(checkQueueArguments(q, wanted, VERSIONS.first)?.code).toBe('not-implemented');
    }
    // The first release did not look at the value.
    const odd = table({ 'x-queue-master-locator': text('odd') });
    expect(checkQueueArguments(q, odd, VERSIONS.first)?.code).toBe('not-implemented');
  });

  it.each<readonly [string, FieldValue, string]>([
    ['x-expires', int(0), '{value_zero,0}'],
    ['x-expires', int(-1), '{value_negative,-1}'],
    ['x-expires', text('1'), '"expected integer, got longstr"'],
    ['x-expires', { type: 'int64', value: 315_360_000_001n }, '{value_too_large,315360000001}'],
    ['x-expires', { type: 'double', value: 5 }, '"expected integer, got double"'],
    ['x-expires', { type: 'timestamp', value: 5n }, '"expected integer, got timestamp"'],
    ['x-message-ttl', int(-1), '{value_negative,-1}'],
    ['x-dead-letter-routing-key', text('k'), 'routing_key_but_no_dlx_defined'],
    ['x-dead-letter-routing-key', int(1), '{unacceptable_type,signedint}'],
    ['x-dead-letter-strategy', text('odd'), 'invalid_dlx_strategy'],
    ['x-max-length', { type: 'boolean', value: true }, '"expected integer, got bool"'],
    ['x-max-length-bytes', int(-7), '{value_negative,-7}'],
    ['x-max-in-memory-length', int(-3), '{value_negative,-3}'],
    ['x-max-priority', int(256), '{max_value_exceeded,256}'],
    ['x-deduplication-header', text(''), '"the name of the header is missing"'],
    ['x-overflow', text('odd'), 'invalid_overflow'],
    ['x-overflow', int(3), '{unacceptable_type,signedint}'],
    ['x-queue-mode', text('odd'), `"unsupported queue mode 'odd'"`],
    ['x-queue-version', int(3), `"unsupported queue version '3'"`],
    ['x-single-active-consumer', text('true'), '{unacceptable_type,longstr}'],
    ['x-quorum-initial-group-size', int(0), '{value_zero,0}'],
    ['x-queue-leader-locator', text('odd'), 'invalid_queue_locator_arg'],
  ])('are refused in the words of RabbitMQ when a value is wrong: %s', (key, value, fault) => {
    expect(checkQueueArguments(q, table({ [key]: value }))).toEqual({
      code: 'invalid',
      text: `invalid arg '${key}' for queue 'q' in vhost '/': ${fault}`,
    });
  });

  it('are refused when they are those of a stream, or name no exchange', () => {
    expect(checkQueueArguments(q, table({ 'x-max-age': text('1h') }))).toEqual({
      code: 'invalid',
      text: "invalid arg 'x-max-age' for queue 'q' in vhost '/' of queue type rabbit_classic_queue",
    });
    expect(checkQueueArguments(q, table({ 'x-dead-letter-exchange': int(1) }))).toEqual({
      code: 'invalid',
      text: "invalid type 'signedint' for arg 'x-dead-letter-exchange' in queue 'q' in vhost '/'",
    });
  });

  it('may limit the time of messages and of the queue without use, up to ten years', () => {
    const limits = table({ 'x-message-ttl': int(0), 'x-expires': { type: 'int64', value: 315_360_000_000n } });
    expect(checkQueueArguments(q, limits)).toBeUndefined();
    expect(argumentSettings(limits)).toMatchObject({ messageTtlMs: 0, expiresMs: 315_360_000_000 });
    expect(argumentSettings(table({})).messageTtlMs).toBeUndefined();
  });

  it('are refused when they name an exchange or a key that no message can have', () => {
    const deadLetters = { 'x-dead-letter-exchange': text(''), 'x-dead-letter-routing-key': text('é'.repeat(128)) };
    expect(checkQueueArguments(q, table(deadLetters))).toEqual({
      code: 'invalid',
      text: "invalid arg 'x-dead-letter-routing-key' for queue 'q' in vhost '/': name_too_long",
    });
  });

  it('ask for limits and dead letters only where the whole cluster knows them', () => {
    const limits = table({ 'x-max-length': int(1), 'x-dead-letter-exchange': text('') });
    expect(checkQueueArguments(q, limits, VERSIONS.first)).toEqual({
      code: 'not-implemented',
      text:
        "argument 'x-dead-letter-exchange' for queue 'q' in vhost '/' is not supported before the upgrade of the cluster is " +
        'finished: warren cluster finish-upgrade',
    });
    expect(checkQueueArguments(q, limits, VERSIONS.deadLetters)).toBeUndefined();
  });

  it('ask for priorities only where the whole cluster knows them', () => {
    const priorities = table({ 'x-max-priority': int(9) });
    expect(checkQueueArguments(q, priorities, VERSIONS.liveSettings - 1)).toMatchObject({ code: 'not-implemented' });
    expect(checkQueueArguments(q, priorities, VERSIONS.liveSettings)).toBeUndefined();
  });

  it.each(['x-quorum-target-group-size', 'x-stream-filter-size-bytes'])(
    'may ask for nothing in the words of newer releases of RabbitMQ, where the whole cluster knows them: %s',
    name => {
      const given = table({ [name]: int(3) });
      expect(checkQueueArguments(q, given, VERSIONS.leavingMembers)).toMatchObject({
        code: 'not-implemented',
        text: expect.stringContaining('finish-upgrade'),
      });
      expect(checkQueueArguments(q, given, VERSIONS.newerArguments)).toBeUndefined();
      expect(checkQueueArguments(q, table({ [name]: text('3') }), VERSIONS.v71)?.code).toBe('invalid');
    },
  );

  it('say after how long a message has to be acknowledged', () => {
    const timeout = (value: FieldValue) => table({ 'x-consumer-timeout': value });
    expect(checkQueueArguments(q, timeout(int(0)))).toBeUndefined();
    expect(checkQueueArguments(q, timeout(int(1)), VERSIONS.liveSettings - 1)?.code).toBe('not-implemented');
    expect(checkQueueArguments(q, timeout(int(-1)), VERSIONS.v71)).toMatchObject({
      text: "invalid arg 'x-consumer-timeout' for queue 'q' in vhost '/': {value_negative,-1}",
    });
  });

  it('are refused by name beside nodes of 0.4.0 when they would have no effect', () => {
    expect(checkQueueArguments(q, table({ 'x-unheard-of': int(1) }), VERSIONS.v71)).toEqual({
      code: 'not-implemented',
      text: "argument 'x-unheard-of' for queue 'q' in vhost '/' is not supported",
    });
  });

  it('are refused when the queue type is none', () => {
    expect(checkQueueArguments(q, table({ 'x-queue-type': text('odd') }))).toEqual({
      code: 'invalid',
      text: `invalid arg 'x-queue-type' for queue 'q' in vhost '/': "unsupported queue type 'odd'"`,
    });
    expect(checkQueueArguments(q, table({ 'x-queue-type': int(1) }))).toEqual({
      code: 'invalid',
      text: `invalid arg 'x-queue-type' for queue 'q' in vhost '/': {unacceptable_type,signedint}`,
    });
  });
});

describe('the arguments of a queue that is declared again', () => {
  const ttl = (value: FieldValue): FieldTable => table({ 'x-message-ttl': value });

  it('are equal by value, whatever the width of an integer', () => {
    expect(checkQueueArgumentsEquivalent(q, ttl({ type: 'int64', value: 60n }), ttl(int(60)))).toBeUndefined();
    expect(checkQueueArgumentsEquivalent(q, ttl({ type: 'uint8', value: 60 }), ttl(int(60)))).toBeUndefined();
  });

  it.each([
    ['classic', 'x-delivery-limit'],
    ['quorum', 'x-max-priority'],
    ['stream', 'x-message-ttl'],
  ])('may differ where RabbitMQ does not compare them: %s, %s', (type, name) => {
    const current = table({ 'x-queue-type': text(type) });
    const received = new Map(current).set(name, int(5));
    expect(checkQueueArgumentsEquivalent(q, received, current)).toBeUndefined();
    expect(checkQueueArgumentsEquivalent(q, received, current, VERSIONS.v71)).toMatchObject({ argument: name });
  });

  it('are told apart in the words of RabbitMQ', () => {
    expect(checkQueueArgumentsEquivalent(q, ttl(int(5)), ttl(int(6)))).toMatchObject({
      received: "'5'",
      current: "'6'",
    });
    expect(checkQueueArgumentsEquivalent(q, table({}), ttl(int(6)))).toMatchObject({
      argument: 'x-message-ttl',
      received: 'none',
      current: "the value '6' of type 'signedint'",
    });
    expect(checkQueueArgumentsEquivalent(q, ttl(text('6')), ttl(int(6)))?.code).toBe('inequivalent');
    expect(checkQueueArgumentsEquivalent(q, ttl({ type: 'double', value: 6 }), ttl(int(6)))).toMatchObject({
      received: "'6.0'",
      current: "'6'",
    });
  });
});

describe('an argument that asks for nothing', () => {
  const quorum = table({ 'x-queue-type': text('quorum') });
  const balanced = table({ 'x-queue-leader-locator': text('balanced') });

  it('is compared where RabbitMQ has it for the type of the queue', () => {
    const mode = table({ 'x-queue-mode': text('lazy') });
    expect(checkQueueArgumentsEquivalent(q, mode, table({}))).toMatchObject({ argument: 'x-queue-mode' });
    expect(checkQueueArgumentsEquivalent(q, mode, quorum)).toBeUndefined();
    expect(checkQueueArgumentsEquivalent(q, balanced, quorum)).toMatchObject({ argument: 'x-queue-leader-locator' });
    expect(checkQueueArgumentsEquivalent(q, balanced, table({}))).toBeUndefined();
  });

  it('is compared everywhere as long as the cluster behaves as the first release', () => {
    expect(checkQueueArgumentsEquivalent(q, balanced, table({}), VERSIONS.first)?.code).toBe('inequivalent');
  });
});

describe('the arguments of a consumer', () => {
  const check = (consumerArguments: FieldTable) => checkConsumerArguments(q, consumerArguments, table({}));

  it('are checked in the words of RabbitMQ', () => {
    expect(check(table({ 'x-priority': { type: 'int8', value: -5 }, 'x-odd': int(1) }))).toBeUndefined();
    expect(check(table({ 'x-priority': text('x') }))).toMatchObject({
      text: `invalid arg 'x-priority' for queue 'q' in vhost '/': "expected integer, got longstr"`,
    });
    expect(check(table({ 'x-cancel-on-ha-failover': text('x') }))).toBeUndefined();
    expect(check(table({ 'x-stream-offset': text('first') }))).toMatchObject({
      text: "invalid arg 'x-stream-offset' for queue 'q' in vhost '/' of queue type rabbit_classic_queue",
    });
  });
});

describe('tables of arguments', () => {
  it('are refused when nested too deep, too large, or with names that are too long', () => {
    let nested: FieldValue = int(1);
    for (let depth = 0; depth < 40; depth++) nested = { type: 'array', value: [nested] };
    expect(checkTable(table({ nested }))?.code).toBe('invalid');
    expect(checkTable(table({ large: text('x'.repeat(70_000)) }))?.code).toBe('invalid');
    expect(checkTable(table({ ['k'.repeat(256)]: int(1) }))?.code).toBe('invalid');
    expect(checkTable(table({ fine: { type: 'array', value: [int(1)] } }))).toBeUndefined();
  });
});
