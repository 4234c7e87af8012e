import { expect, it } from 'vitest';
import { whyIneffective } from '../../../src/broker/arguments/idle-arguments.ts';
import { idleOption, queueArguments } from '../../../src/client/queues/queue-declaration.ts';
import { ARGUMENT_OF_OPTION } from '../../../src/gen/queue-options.ts';

it.each(Object.entries(ARGUMENT_OF_OPTION))('refuses %s alone if a node says that it needs another', (option, name) => {
  const options = { [option]: 1 };
  const why = whyIneffective(new Map([[name, { type: 'int64', value: 1n }]]), name);
  expect(idleOption(options, queueArguments(options)) !== undefined).toBe(why?.startsWith('it needs') === true);
});

it('turns the options of a queue into arguments, and leaves those that it does not know as they are', () => {
  const asked = {
    type: 'quorum',
    messageTtlMs: 1,
    expiresMs: 2,
    maxMessages: 3,
    maxBytes: 4,
    whenFull: 'reject-publish',
    deadLetterExchange: 'failed',
    deadLetterRoutingKey: 'k',
    deliveryLimit: 5,
    maxPriority: 6,
    singleActiveConsumer: true,
    consumerTimeoutMs: 7,
    arguments: { 'x-max-length': 30, mine: 'x' },
  } as const;
  expect(queueArguments(asked)).toEqual({
    'x-queue-type': 'quorum',
    'x-message-ttl': 1,
    'x-expires': 2,
    'x-max-length': 30,
    'x-max-length-bytes': 4,
    'x-overflow': 'reject-publish',
    'x-dead-letter-exchange': 'failed',
    'x-dead-letter-routing-key': 'k',
    'x-delivery-limit': 5,
    'x-max-priority': 6,
    'x-single-active-consumer': true,
    'x-consumer-timeout': 7,
    mine: 'x',
  });
});
