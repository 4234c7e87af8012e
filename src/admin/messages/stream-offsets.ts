/**
 * The offsets that readers have stored in a stream, in a backup. A restore numbers the messages of such a stream from 1, so that the offset
 * 0 is free for readers that are before all of them.
 */

import { ask } from '../../broker/gateway/ask-home.ts';
import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import type { Result } from '../../broker/port/broker.ts';
import { invalid } from '../../broker/port/broker-error.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import { attempt } from '../../lib/attempt.ts';
import { decoded, encoded, map, number, text } from '../../lib/layout.ts';
import { failed } from '../../lib/result.ts';
import { STREAM_NAME_LENGTH_MAX } from '../../queue/commands/limits.ts';
import { type AskingDependencies, queryLeader } from './query-leader.ts';
import { GONE, type StoredPiece, TRIES_MAX } from './stored-piece.ts';

const OFFSETS = map('u16', text(), number('u48'));

type Pages = AsyncIterable<Result<readonly StoredPiece[]>>;

/** Passes on the pages of a stream. A piece before them has all offsets at 0, and one after them each at the last saved message up to it. */
export async function* withOffsets(deps: AskingDependencies, stream: QueueRecord, pages: Pages): Pages {
  const stored = await queryLeader(deps, 'stored-offsets', stream, {}, TRIES_MAX);
  if (!stored.ok) return yield stored;
  if (stored.value.offsets.length === 0) return yield* pages;
  const ahead = stored.value.offsets.toSorted(([, a], [, b]) => b - a);
  const translated = new Map(ahead.map(([name]) => [name, 0]));
  const piece = () => ({ ok: true, value: [{ ...GONE, streamOffsets: encoded(OFFSETS, translated) }] }) as const;
  yield piece();
  let count = 0;
  for await (const page of pages) {
    yield page;
    if (!page.ok) return;
    for (const { continues, gone, position } of page.value) {
      if (continues || gone) continue;
      while (ahead.length > 0 && ahead.at(-1)![1] < position!) translated.set(ahead.pop()![0], count);
      count++;
    }
  }
  for (const [name] of ahead) translated.set(name, count);
  yield piece();
}

/** Restores a piece of `withOffsets`. */
export async function storeOffsets(
  gateway: Pick<ClusterGateway, 'home' | 'settings'>,
  stream: QueueRecord,
  bytes: Uint8Array,
): Promise<Result<void>> {
  const offsets = attempt(() => [...decoded(OFFSETS, bytes)]);
  if (offsets === undefined || offsets.some(([name]) => name.length > STREAM_NAME_LENGTH_MAX))
    return invalid('the request does not contain valid offsets');
  const home = gateway.home(stream.home);
  home?.introduce(stream.id, gateway.settings.of(stream));
  const command = { kind: 'store-offset', queue: stream.id, isRestored: true } as const;
  const outcomes =
    home && (await Promise.all(offsets.map(([name, offset]) => ask(home, { ...command, name, offset }))));
  return outcomes?.every(outcome => outcome === undefined)
    ? { ok: true, value: undefined }
    : failed({ code: 'unavailable', text: `stream '${stream.name}' has not stored its offsets` });
}
