import { expect, it } from 'vitest';
import { Blocks } from '../../../src/client/link/event-loop.ts';
import { reasonOf, reportOf, stacksOf } from '../../../src/client/values/causes.ts';
import { PermanentError } from '../../../src/client/values/permanent-error.ts';

const caused = (text: string, cause: unknown): Error => new Error(text, { cause });
const cyclic = new Error('inner');
cyclic.cause = caused('outer', cyclic);

it.each([
  [new PermanentError('CARD_DECLINED', { cause: new Error('card 4111 is blocked') }), 'CARD_DECLINED'],
  [caused('no mail', caused('fetch failed', new AggregateError([new Error('refused')]))), 'no mail: refused'],
  [caused('no mail: refused', 'refused'), 'no mail: refused'],
  [caused('no mail', { code: 'EPIPE', password: 'secret' }), 'no mail: EPIPE'],
  [caused('é'.repeat(600), 'full'), `${'é'.repeat(509)}: full`],
  [cyclic.cause, 'outer: inner'],
  [Object.defineProperty(new Error('odd'), 'cause', { get: expect.unreachable }), 'odd'],
  [undefined, ''],
])('adds the innermost cause to a reason (%#)', (thrown, reason) => {
  expect(reasonOf(thrown)).toBe(reason);
});

it.each([
  { status: 402, token: 'secret' },
  { config: { headers: { Authorization: 'secret' } } },
  Object.assign(Object.create(null), { token: 'secret' }),
  ['secret'],
  new URL('https://example.com/?token=secret'),
  Buffer.from('secret'),
  new Map([['token', 'secret']]),
  () => 'secret',
])('tells no property of a thrown object (%#)', thrown => {
  const wrapped = caused('no payment', thrown);
  const texts = [thrown, wrapped].flatMap(one => [reasonOf(one), stacksOf(one), reportOf(one)]);
  expect([texts[0], texts.join().includes('secret')]).toEqual(['an object without a message', false]);
});

it('reports each cause with its stack, and escapes control characters', () => {
  const renderGreeting = (): Error => new TypeError('no\nname', { cause: 'empty' });
  const lines = reportOf(caused('job 17\x1b[2K', renderGreeting())).split('\n');
  expect([...lines.slice(0, 3), lines.at(-1)]).toEqual([
    'job 17\\x1b[2K',
    '  caused by TypeError: no\\x0aname',
    expect.stringContaining('at renderGreeting'),
    '  caused by empty',
  ]);
});

it('blames the event loop for a lost connection only just after a long block', () => {
  let nowMs = 100_000;
  const blocks = new Blocks({ monotonicMs: () => nowMs });
  const named = [0, 2_000, 55_000, 6_000, 6_000].map(gapMs => {
    nowMs += gapMs;
    return blocks.warning()?.match(/\d+ s/)?.[0];
  });
  expect(named).toEqual([undefined, undefined, '55 s', '55 s', undefined]);
});
