import * as fc from 'fast-check';
import type { JournalOptions } from '../../../src/storage/journal/journal-work.ts';
import { type Ending, JournalModel } from './journal-model.ts';

const optionsOf = (scale: number): JournalOptions => ({
  segmentBytesMax: 2048 * scale,
  sparesMax: 2,
  sparesMin: 1,
  growthBytes: 300 * scale,
  deadBytesReserve: 4096 * scale,
});

export type Action =
  | { do: 'append'; group: number; sizes: number[]; replaced: number }
  | { do: 'apply'; group: number; count: number }
  | { do: 'checkpoint'; group: number; trailing: number }
  | { do: 'install'; group: number; ahead: number; bodies: number }
  | { do: 'limit-space'; bytes: number }
  | { do: 'next-sync'; outcome: 'full' | 'failed' }
  | { do: 'clean' | 'begin' | 'finish' | 'complete' | 'idle' | 'check' }
  | { do: 'restart'; loss: 'process' | 'power' }
  | { do: 'restart-with-read-errors'; loss: Ending };

export const endingArb = fc.constantFrom<Ending>('process', 'power', 'nothing');
const group = fc.integer({ min: 0, max: 2 });
const sizes = fc.array(fc.oneof(fc.integer({ min: 0, max: 200 }), fc.integer({ min: 900, max: 1500 })), {
  minLength: 1,
  maxLength: 5,
});
const actionArb: fc.Arbitrary<Action> = fc.oneof(
  { weight: 8, arbitrary: fc.record({ do: fc.constant('append' as const), group, sizes, replaced: fc.nat(3) }) },
  {
    weight: 5,
    arbitrary: fc.record({ do: fc.constant('apply' as const), group, count: fc.integer({ min: 1, max: 20 }) }),
  },
  { weight: 4, arbitrary: fc.record({ do: fc.constant('checkpoint' as const), group, trailing: fc.nat(4) }) },
  {
    weight: 1,
    arbitrary: fc.record({
      do: fc.constant('install' as const),
      group,
      ahead: fc.integer({ min: 1, max: 9 }),
      bodies: fc.nat(9),
    }),
  },
  {
    weight: 10,
    arbitrary: fc.record({ do: fc.constantFrom('clean', 'begin', 'finish', 'complete', 'complete', 'idle', 'check') }),
  },
  {
    weight: 3,
    arbitrary: fc.record({ do: fc.constant('restart' as const), loss: fc.constantFrom('process', 'power') }),
  },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('restart-with-read-errors' as const), loss: endingArb }) },
  {
    weight: 2,
    arbitrary: fc.record({ do: fc.constant('next-sync' as const), outcome: fc.constantFrom('full', 'failed') }),
  },
  {
    weight: 1,
    arbitrary: fc.record({ do: fc.constant('limit-space' as const), bytes: fc.nat(4_000) }),
  },
);

function perform(model: JournalModel, action: Action, scale: number): void {
  if (action.do === 'append')
    model.append(
      action.group,
      action.sizes.map(size => size * scale),
      action.replaced,
    );
  else if (action.do === 'apply') model.apply(action.group, action.count);
  else if (action.do === 'checkpoint') model.checkpoint(action.group, action.trailing);
  else if (action.do === 'install') model.install(action.group, action.ahead, action.bodies);
  else if (action.do === 'restart') model.restart(action.loss);
  else if (action.do === 'restart-with-read-errors') model.restartWithReadErrors(action.loss);
  else if (action.do === 'limit-space') model.limitSpace(action.bytes * scale);
  else if (action.do === 'next-sync') model.files.nextSync = action.outcome;
  else if (action.do === 'check') model.checkBodies();
  else model[action.do]();
}

/** `scale` multiplies the sizes of segments and entries. */
export interface JournalRun {
  readonly actions: readonly Action[];
  readonly seed: number;
  readonly scale: number;
}

/**
 * Writes are padded with zeros to whole pages of 4,096 bytes, so only segments of several pages keep old records after their end when their
 * files are recycled. In small segments, more of the records are heads and indexes.
 */
export const runArb: fc.Arbitrary<JournalRun> = fc.record({
  actions: fc.array(actionArb, { size: '+1' }),
  seed: fc.noShrink(fc.integer()),
  scale: fc.constantFrom(1, 8, 8, 12),
});

export function modelAfter({ actions, seed, scale }: JournalRun): JournalModel {
  const model = new JournalModel(seed, optionsOf(scale));
  for (const action of actions) model.survive(() => perform(model, action, scale));
  return model;
}

export interface JournalReport {
  readonly seed: number;
  readonly violation: string | undefined;
  readonly counts?: JournalModel['counts'];
}

/** One run of the model with all its faults. At the end, the disk fails to read. */
export async function runJournal(seed: number): Promise<JournalReport> {
  const [[run, ending]] = (await fc.sample(fc.tuple(runArb, endingArb), {
    seed,
    numRuns: 1,
    plugins: [fc.unbiased()],
  })) as [[JournalRun, Ending]];
  try {
    const model = modelAfter(run);
    model.files.nextSync = 'done';
    model.restartWithReadErrors(ending);
    return { seed, violation: undefined, counts: model.counts };
  } catch (error) {
    return { seed, violation: (error as Error).message.slice(0, 500) };
  }
}
