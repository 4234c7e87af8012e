import { beforeEach, expect, it } from 'vitest';
import { SeededRandom } from '../../../../src/lib/random.ts';
import {
  SLOW_MS,
  SMALL_BYTES,
  STALLED_MS,
  UploadBudget,
  uploadLimits,
} from '../../../../src/protocols/socket/upload-budget.ts';
import { ManualClock } from '../../../harness/manual-clock.ts';

const MIB = 1024 * 1024;

let clock: ManualClock;
let budget: UploadBudget;
let node: { backlogBytes: number; hasAlarm: boolean };

beforeEach(() => {
  clock = new ManualClock();
  node = { backlogBytes: 0, hasAlarm: false };
  budget = new UploadBudget(100 * MIB, { clock, backlogBytes: () => node.backlogBytes, hasAlarm: () => node.hasAlarm });
});

/** A client that has sent the beginning of a message. */
function begin(wholeMib: number, isSizeKnown = true) {
  const state = { heldBytes: isSizeKnown ? 100 : SMALL_BYTES + 1, wholeBytes: wholeMib * MIB, isSizeKnown };
  const client = {
    refusal: '',
    unfinished: () => state,
    isExcused: () => false,
    roomMade() {},
    refuse(text: string) {
      client.refusal = text;
    },
    mayRead: (): boolean => budget.mayRead(client),
    reach(mib: number): boolean {
      state.heldBytes = mib * MIB;
      return client.mayRead();
    },
    finish: (): void => budget.leave(client),
  };
  client.mayRead();
  return client;
}

it('follows from the memory', () => {
  expect(uploadLimits(512 * MIB)).toEqual({ messageBytesMax: 32 * MIB, budgetBytes: 48 * MIB });
});

it('lets a message wait for room, and smaller ones pass only while it would wait anyway', () => {
  const [first, second, third] = [begin(50), begin(90), begin(20)];
  expect([first, second, third].map(client => client.mayRead())).toEqual([true, false, true]);
  first.finish();
  expect([second, begin(20), begin(0.25)].map(client => client.mayRead())).toEqual([false, false, true]);
  third.finish();
  expect(second.mayRead()).toBe(true);
});

it('counts messages that wait for their shards', () => {
  node.backlogBytes = 60 * MIB;
  const client = begin(50);
  expect(client.mayRead()).toBe(false);
  node.backlogBytes = 0;
  clock.advance(SLOW_MS / 2);
  expect(budget.hasBegun(client)).toBe(true);
});

it('begins no message during an alarm, but gives more room to one that has begun', () => {
  const begun = begin(50, false);
  node.hasAlarm = true;
  expect([begin(1).mayRead(), begun.reach(10)]).toEqual([false, true]);
});

it('keeps enough room for the end of a message of unknown size', () => {
  const [first, second] = [begin(80, false), begin(80, false)];
  expect([first.reach(40), second.reach(25), first.reach(79)]).toEqual([true, false, true]);
  first.finish();
  expect(second.mayRead()).toBe(true);
});

it('gives the unused room of a client that stalls to others', () => {
  const stalled = begin(90);
  stalled.reach(5);
  const other = begin(90);
  clock.advance(2 * SLOW_MS);
  expect([other.mayRead(), stalled.refusal]).toEqual([true, '']);
});

it('disconnects a client that stalls, but only while others wait', () => {
  const stalled = begin(90);
  stalled.reach(80);
  clock.advance(2 * STALLED_MS);
  expect(stalled.refusal).toBe('');
  const other = begin(90);
  clock.advance(SLOW_MS / 2);
  expect([other.mayRead(), stalled.refusal]).toEqual([true, expect.stringContaining('no progress for 40 s')]);
});

it('gives the whole budget to a connection that announces more, and refuses it when it holds too much', () => {
  const client = begin(300);
  expect([client.reach(100), begin(1).mayRead(), client.refusal]).toEqual([true, false, '']);
  client.reach(101);
  expect(client.refusal).toContain(`at most ${100 * MIB}`);
});

it('lets one connection hold more than the budget, up to its own limit', () => {
  const deps = { clock, backlogBytes: () => 0, hasAlarm: () => false, connectionBytesMax: 200 * MIB };
  budget = new UploadBudget(100 * MIB, deps);
  const client = begin(300);
  expect([client.reach(200), client.refusal]).toEqual([true, '']);
  client.reach(201);
  expect(client.refusal).toContain(`at most ${200 * MIB}`);
});

it('grows with a size that the operator has given', () => {
  expect(uploadLimits(512 * MIB, 64 * MIB)).toEqual({ messageBytesMax: 64 * MIB, budgetBytes: 96 * MIB });
  expect(uploadLimits(512 * MIB, MIB)).toEqual(uploadLimits(512 * MIB));
});

it.each(Array.from({ length: 30 }, (_, seed) => seed))('lets all messages end in any order of reads, seed %i', seed => {
  const random = new SeededRandom(seed);
  let open = Array.from({ length: 8 }, () => {
    const mib = random.integer(1, 66);
    return { mib, sentMib: 0.5, client: random.next() < 0.5 ? begin(mib) : begin(66, false) };
  });
  const clients = open.map(({ client }) => client);
  for (let step = 0; step < 100_000 && open.length > 0; step++) {
    clock.advance(random.next() < 0.02 ? SLOW_MS : 5);
    const one = open[random.integer(0, open.length - 1)]!;
    if (!one.client.mayRead()) continue;
    if (one.sentMib < one.mib) {
      one.sentMib += 0.5;
      one.client.reach(one.sentMib);
    } else {
      one.client.finish();
      open = open.filter(other => other !== one);
    }
  }
  expect([open.length, clients.map(({ refusal }) => refusal).join('')]).toEqual([0, '']);
});
