import type { QueuedMessageRow } from '../../broker/operators/queued-message.ts';
import type { QueueId } from '../../lib/ids.ts';
import { decodeMessageBlock } from '../../message/message-block.ts';
import { Bundle } from '../../queue/commands/bundle-format.ts';
import type { StreamOffsets } from '../../queue/views/browse.ts';
import type { ShardData } from './ask-leader.ts';

/** Reads the bundle with this message of a stream (R40). Undefined: the message is in none, or was dropped meanwhile. */
export async function readBundle(
  { machine, bodies }: ShardData,
  stream: QueueId,
  offset: number,
): Promise<Bundle | undefined> {
  const row = machine.streamView(stream)?.bundleAt(offset);
  const [bytes] = row === undefined ? [] : await bodies.read([row]);
  return row && bytes && new Bundle(row, bytes);
}

/** A message of a bundle, with the same piece of its block as in `readBlocks`. */
export function bundledRow(bundle: Bundle, position: number, skip: number, bytesMax: number): QueuedMessageRow {
  const whole = bundle.blockAt(position);
  const { length } = whole;
  const head = skip === 0 ? length - decodeMessageBlock(whole).body.length : 0;
  return {
    priority: 0,
    position,
    isReady: true,
    returns: 0,
    length,
    block: Buffer.from(whole.subarray(skip, skip + head + bytesMax)),
    cameMs: bundle.timeAt(position),
    restsUntilMs: undefined,
    failure: undefined,
    expiresMs: undefined,
  };
}

export async function streamOffsets(
  shard: ShardData,
  stream: QueueId,
  timesMs: readonly number[],
): Promise<StreamOffsets> {
  const offsets = shard.machine.browser.streamOffsets(stream, timesMs);
  if (offsets === undefined) return { first: 0, end: 0, since: timesMs.map(() => 0) };
  const since: number[] = [];
  for (const [i, offset] of offsets.since.entries())
    since.push((await readBundle(shard, stream, offset))?.firstSince(offset, timesMs[i]!) ?? offset);
  return { ...offsets, since };
}
