import { expect, it } from 'vitest';
import type { AskingDependencies } from '../../../../src/admin/messages/leader-answer.ts';
import { GONE, type StoredPiece } from '../../../../src/admin/messages/stored-piece.ts';
import { withOffsets } from '../../../../src/admin/messages/stream-offsets.ts';
import type { QueueRecord } from '../../../../src/broker/records/topology-records.ts';
import { decoded, map, number, text } from '../../../../src/lib/layout.ts';

const at = (position: number, continues = false): StoredPiece => ({ ...GONE, gone: false, position, continues });

it('translates each offset to the last saved message up to it, also if retention overtakes the backup', async () => {
  const offsets = Object.entries({ truncated: 9, first: 10, lost: 12, skipped: 15, large: 20, beyond: 99 });
  const deps = { questions: { ask: async () => ({ offsets }) } } as unknown as AskingDependencies;
  async function* pages() {
    for (const value of [[at(10), at(11)], [at(12, true)], [GONE], [at(20, true)], [at(20), at(21)]])
      yield { ok: true, value } as const;
  }
  let last: StoredPiece | undefined;
  for await (const page of withOffsets(deps, {} as QueueRecord, pages())) if (page.ok) last = page.value.at(-1);
  const translated = Object.fromEntries(decoded(map('u16', text(), number('u48')), last!.streamOffsets!));
  expect(translated).toEqual({ first: 0, lost: 1, skipped: 1, large: 2, beyond: 3 });
});
