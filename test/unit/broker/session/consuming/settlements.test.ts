import { expect, it } from 'vitest';
import { Settlements } from '../../../../../src/broker/session/consuming/settlements.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import { NO_TERMS } from '../../../../../src/queue/commands/settle-terms.ts';

const FAILURE = { pauseMs: 5, reason: 'timeout' };

it('tells shards who failed with a message and why, and nothing about messages that are acknowledged without a reason', () => {
  const settlements = new Settlements('worker-7');
  expect(settlements.termsOf('fail', FAILURE)).toEqual({
    pauseMs: 5,
    attempt: { worker: 'worker-7', reason: 'timeout' },
  });
  expect(settlements.termsOf('discard', undefined)).toEqual({
    pauseMs: 0,
    attempt: { worker: 'worker-7', reason: '' },
  });
  expect(settlements.termsOf('settle', FAILURE).attempt).toEqual({ worker: 'worker-7', reason: 'timeout' });
  expect(settlements.termsOf('settle', undefined)).toBe(NO_TERMS);
  expect(settlements.termsOf('move', FAILURE)).toBe(NO_TERMS);
});

it('tells no attempt for messages that an operator has looked at', () => {
  expect(new Settlements('').termsOf('return', FAILURE)).toEqual({ pauseMs: 5, attempt: undefined });
});

it('releases messages without a failure', () => {
  const settlements = new Settlements('worker-7');
  expect([settlements.of('release'), settlements.of('release', 5)]).toEqual([Settlement.released, Settlement.released]);
  expect(settlements.termsOf('release', FAILURE).attempt).toBeUndefined();
});

it('releases a message that is spared with a delay, until all nodes read that delay', () => {
  const [before, after] = [false, true].map(isRead => new Settlements('worker', () => isRead));
  expect([before!.of('spare', 5), before!.of('spare'), after!.of('spare', 5)]).toEqual([
    Settlement.released,
    Settlement.spared,
    Settlement.spared,
  ]);
  expect(after!.termsOf('spare', { pauseMs: 5 })).toEqual({ pauseMs: 5 });
});
