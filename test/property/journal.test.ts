import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { runs, runsAfter } from '../harness/runs.ts';
import { type Action, type JournalRun, modelAfter, runArb, runJournal } from '../harness/storage/journal-runs.ts';

/** The index of a segment gets lost together with what its head states of a group that goes on in it. */
const ENTRY_WITHOUT_STATEMENT: Action[] = [
  { do: 'append', group: 0, sizes: [900, 900], replaced: 0 },
  { do: 'append', group: 0, sizes: [0, 0], replaced: 1 },
  { do: 'append', group: 1, sizes: [900], replaced: 0 },
  { do: 'append', group: 0, sizes: [900, 1269], replaced: 3 },
  { do: 'check' },
  { do: 'restart', loss: 'process' },
];

/** The index is lost together with a record behind the last entry of a group that is no longer written to. */
const RECORD_OF_OTHERS: Action[] = [
  { do: 'append', group: 0, sizes: [900], replaced: 0 },
  { do: 'append', group: 0, sizes: [0], replaced: 0 },
  { do: 'append', group: 1, sizes: [0, 900], replaced: 0 },
];

/** Both records of a group get lost, and with them all that told of it. */
const GROUP_WITHOUT_RECORDS: Action[] = [
  { do: 'install', group: 0, ahead: 1, bodies: 0 },
  { do: 'append', group: 0, sizes: [900, 0, 900], replaced: 0 },
  { do: 'restart', loss: 'process' },
];

describe('the journal', () => {
  it('has after any crash and any read error everything that was acknowledged, in a state that it once was in', async () => {
    const met = { refusedStarts: 0, startsBeforeOldRecords: 0 };
    await fc.assert(
      fc.property(runArb, run => {
        const model = modelAfter(run);
        model.survive(() => model.restart('power'));
        model.checkBodies();
        met.refusedStarts += model.counts.refusedStarts;
        met.startsBeforeOldRecords += model.counts.startsBeforeOldRecords;
      }),
      { numRuns: runs(400) },
    );
    expect(met.refusedStarts).toBeGreaterThan(0);
    expect(met.startsBeforeOldRecords).toBeGreaterThan(0);
  });

  it('never takes damage of what was acknowledged for a torn tail, nor passes over it', async () => {
    await fc.assert(
      fc.property(runArb, run => modelAfter(run).checkDamage()),
      runsAfter<[JournalRun]>(
        [
          [{ actions: ENTRY_WITHOUT_STATEMENT, seed: 533_454_050, scale: 1 }],
          [{ actions: RECORD_OF_OTHERS, seed: -1_050_627_227, scale: 1 }],
          [{ actions: GROUP_WITHOUT_RECORDS, seed: 29, scale: 1 }],
        ],
        400,
      ),
    );
  });

  it.each([839_060_461, 839_063_728, 839_082_109, 839_087_707])(
    'survives a power failure after it has found an unsynced head: %i',
    async seed => {
      expect((await runJournal(seed)).violation).toBeUndefined();
    },
  );
});
