import { expect, it } from 'vitest';
import { ByteReader, ByteWriter } from '../../../../src/lib/bytes.ts';
import { queueId } from '../../../../src/lib/ids.ts';
import { VERSIONS } from '../../../../src/lib/versions.ts';
import { END_TEXTS_MAX } from '../../../../src/queue/commands/limits.ts';
import { type Ended, EndPage } from '../../../../src/queue/pages/end-page.ts';

it('knows which ends are published retries, also after it was copied or decoded', () => {
  const ended = (more: Partial<Ended>): Ended => ({ how: 'rejected', attempts: 1, reason: 'retried after 1', ...more });
  const others = [{ exchange: '' }, { how: 'expired' }, { reason: 'timeout' }, { reason: undefined }] as const;
  // The last reasons do not fit among the shared texts.
  const retries = Array.from({ length: END_TEXTS_MAX }, (_, i) => ({ reason: `retried after ${i}` }));
  const ends = [...others, ...retries].map(ended);
  const page = new EndPage(queueId(1), 0);
  for (const [i, end] of ends.entries()) {
    page.append([i, 1, 1], 1_000);
    page.describe(end, VERSIONS.v2_0_0);
  }
  const out = new ByteWriter();
  page.encode(out);
  for (const one of [page, page.copy(), EndPage.decode(new ByteReader(out.view()))]) {
    expect(ends.map((_, slot) => one.isRetriedAt(slot))).toEqual(ends.map((_, slot) => slot >= others.length));
    expect(ends.map((_, slot) => one.howAt(slot))).toEqual(ends.map(({ how }) => how));
  }
});
