import { expect, it } from 'vitest';
import { ByteReader, ByteWriter } from '../../../../src/lib/bytes.ts';
import { queueId } from '../../../../src/lib/ids.ts';
import { StreamNames } from '../../../../src/queue/state/stream-names.ts';

it.each([0, 1_800_000_000_000])('keeps the time %d of a restore in a checkpoint', restoredMs => {
  const names = Object.assign(new StreamNames(queueId(7)), { restoredMs, offsets: new Map([['reader', 3]]) });
  const out = new ByteWriter(64);
  names.encode(out);
  const from = new ByteReader(out.finish());
  expect(StreamNames.decode(from)).toEqual(names);
  expect(from.remaining).toBe(0);
});
