import { expect, it } from 'vitest';
import { ConnectionSlots } from '../../../src/lib/connection-slots.ts';
import { ManualClock } from '../../harness/manual-clock.ts';

it('accepts a limited number, more of some kinds, and logs refusals in one line a minute', () => {
  const lines: object[] = [];
  const clock = new ManualClock();
  const logger = { info() {}, warn: (fields: object, text: string) => lines.push({ ...fields, text }), error() {} };
  const slots = new ConnectionSlots({ connectionsMax: 2, advice: 'raise it' }, { clock, logger });
  expect([slots.enter(), slots.enter(), slots.enter(), slots.enter(1), slots.enter(1)]).toEqual([
    ...[true, true, false, true, false],
  ]);
  clock.advance(59_000);
  for (let i = 0; i < 10; i++) expect(slots.enter()).toBe(false);
  clock.advance(1_000);
  expect(slots.enter()).toBe(false);
  const text = 'client connections are refused: raise it';
  expect(lines).toEqual([
    { connectionsMax: 2, refused: 1, text },
    { connectionsMax: 2, refused: 12, text },
  ]);
  slots.leave();
  slots.leave();
  expect([slots.enter(), slots.enter()]).toEqual([true, false]);
});

it('names its limit until no client has been refused for a minute', () => {
  const clock = new ManualClock();
  const logger = { info() {}, warn() {}, error() {} };
  const slots = new ConnectionSlots({ connectionsMax: 1, advice: 'raise it' }, { clock, logger });
  slots.enter();
  expect(slots.reachedLimit).toBeUndefined();
  slots.enter();
  expect(slots.reachedLimit).toBe('raise it');
  clock.advance(30_000);
  slots.countRefusal();
  slots.leave();
  clock.advance(59_000);
  expect(slots.reachedLimit).toBe('raise it');
  clock.advance(1_000);
  expect(slots.reachedLimit).toBeUndefined();
});
