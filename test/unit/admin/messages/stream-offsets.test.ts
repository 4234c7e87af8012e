import { expect, it } from 'vitest';
import type { AskingDependencies } from '../../../../src/admin/messages/query-leader.ts';
import { GONE, type StoredPiece } from '../../../../src/admin/messages/stored-piece.ts';
import { withOffsets } from '../../../../src/admin/messages/stream-offsets.ts';
import type { QueueRecord } from '../../../../src/broker/records/topology-records.ts';
import { decoded, map, number, text } from '../../../../src/lib/layout.ts';
import { ManualClock } from '../../../harness/manual-clock.ts';

const at = (position: number, continues = false): StoredPiece => ({ ...GONE, gone: false, position, continues });

it('translates each offset to the last saved message up to it, also if retention overtakes the backup', async () => {
  const offsets = Object.entries({ truncated: 9, first: 10, lost: 12, skipped: 15, large: 20, beyond: 99 });
  const deps = {
    queries: { ask: async () => ({ offsets }) },
    clock: new ManualClock(),
  } as unknown as AskingDependencies;
  async function* pages() {
    for (const value of [[at(10), at(11)], [at(12, true)], [GONE], [at(20, true)], [at(20), at(21)]])
      yield { ok: true, value } as const;
  }
  const pieces: StoredPiece[] = [];
  for await (const page of withOffsets(deps, {} as QueueRecord, pages())) if (page.ok) pieces.push(...page.value);
  const offsetsAt = (at: number) =>
    Object.fromEntries(decoded(map('u16', text(), number('u48')), pieces.at(at)!.streamOffsets!));
  expect(offsetsAt(0)).toEqual({ truncated: 0, first: 0, lost: 0, skipped: 0, large: 0, beyond: 0 });
  expect(offsetsAt(-1)).toEqual({ truncated: 0, first: 1, lost: 2, skipped: 2, large: 3, beyond: 4 });
});
