import { expect, it } from 'vitest';
import { Silence } from '../../../../../src/broker/session/listing/silence.ts';

it('begins when a client gets messages, and again whenever it returns some', () => {
  const silence = new Silence();
  silence.check(0, 0, 10);
  silence.check(5, 0, 20);
  expect([silence.held, silence.sinceMs]).toEqual([5, 20]);
  silence.check(9, 0, 30);
  expect([silence.held, silence.sinceMs]).toEqual([9, 20]);
  // Acknowledged, and as many new ones.
  silence.check(9, 3, 40);
  expect(silence.sinceMs).toBe(40);
  // Rejected.
  silence.check(8, 3, 50);
  expect(silence.sinceMs).toBe(50);
  silence.check(8, 3, 60);
  expect(silence.sinceMs).toBe(50);
});
