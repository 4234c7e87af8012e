import { describe, expect, it } from 'vitest';
import { isEffective } from '../../../../src/broker/arguments/argument.ts';
import { QUEUE_ARGUMENTS } from '../../../../src/broker/arguments/queue-arguments.ts';
import { queueOfHeaders } from '../../../../src/protocols/stomp/queue-headers.ts';
import { consumerOfHeaders } from '../../../../src/protocols/stomp/subscriptions.ts';

const destination = { kind: 'queue', name: 'q' } as const;

function argumentsOf(headers: Readonly<Record<string, string>>, command: 'SEND' | 'SUBSCRIBE' = 'SUBSCRIBE') {
  const queue = queueOfHeaders(command, destination, new Map(Object.entries(headers)));
  return !queue.ok ? queue.error.detail : Object.fromEntries(queue.value.arguments);
}

describe('the headers of SEND and SUBSCRIBE', () => {
  it('may hold every argument of a queue that does something', () => {
    const names = QUEUE_ARGUMENTS.filter(isEffective).map(({ name }) => name);
    expect(names).toContain('x-consumer-timeout');
    expect(Object.keys(argumentsOf(Object.fromEntries(names.map(name => [name, '1']))))).toEqual(
      expect.arrayContaining(names),
    );
  });

  it('become values of the argument', () => {
    expect(
      argumentsOf({
        'x-overflow': ' reject-publish ',
        'x-message-ttl': '5000',
        'x-single-active-consumer': 'true',
        'x-stream-max-segment-size-bytes': '7',
        'x-queue-mode': 'lazy',
        custom: 'x',
      }),
    ).toEqual({
      'x-overflow': { type: 'string', value: 'reject-publish' },
      'x-message-ttl': { type: 'int64', value: 5_000n },
      'x-single-active-consumer': { type: 'boolean', value: true },
      'x-stream-max-segment-size-bytes': { type: 'int64', value: 7n },
    });
    expect(argumentsOf({ 'x-max-length': 'many' })).toBe("header 'x-max-length' is not a number\n");
  });

  it('say of a message that is sent which id it has, and nothing of the queue by that', () => {
    const message = { 'x-deduplication-header': 'order-17', 'x-cache-ttl': 'soon' };
    expect(argumentsOf(message, 'SEND')).toEqual({});
    const ofQueue = { 'x-message-deduplication': 'true', 'x-cache-ttl': '5000' };
    const expected = {
      'x-message-deduplication': { type: 'boolean', value: true },
      'x-cache-ttl': { type: 'int64', value: 5_000n },
    };
    expect(argumentsOf({ ...message, ...ofQueue }, 'SEND')).toEqual(expected);
    expect(argumentsOf({ ...ofQueue, 'x-deduplication-header': 'order' })).toEqual({
      ...expected,
      'x-deduplication-header': { type: 'string', value: 'order' },
    });
  });

  it('say after how long a message of the consumer goes back', () => {
    const timeoutOf = (text: string) =>
      consumerOfHeaders(new Map([['x-consumer-timeout', text]])).consumerArguments.get('x-consumer-timeout');
    expect(timeoutOf('60000')).toEqual({ type: 'int64', value: 60_000n });
    expect(timeoutOf('soon')).toEqual({ type: 'string', value: 'soon' });
  });
});
