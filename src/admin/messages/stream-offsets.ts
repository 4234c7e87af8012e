/** The offsets that readers have stored in a stream, in a backup. A restore numbers the messages of the backup from 0. */
import { ask } from '../../broker/gateway/ask-home.ts';
import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import type { Result } from '../../broker/port/broker.ts';
import { failed, invalid } from '../../broker/port/broker-error.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import { attempt } from '../../lib/attempt.ts';
import { decoded, encoded, map, number, text } from '../../lib/layout.ts';
import { VERSIONS } from '../../lib/versions.ts';
import { STREAM_NAME_LENGTH_MAX } from '../../queue/commands/limits.ts';
import { type AskingDependencies, leaderAnswer } from './leader-answer.ts';
import { GONE, type StoredPiece, TRIES_MAX } from './stored-piece.ts';

const OFFSETS = map('u16', text(), number('u48'));

type Pages = AsyncIterable<Result<readonly StoredPiece[]>>;

/**
 * Passes on the pages of a stream, and adds a piece with the new offsets: each becomes that of the last saved message up to it. An offset
 * before all saved messages is dropped, as RabbitMQ drops it when the stream is truncated.
 */
export async function* withOffsets(deps: AskingDependencies, stream: QueueRecord, pages: Pages): Pages {
  const stored = await leaderAnswer(deps, 'stored-offsets', stream, {}, TRIES_MAX);
  if (!stored.ok) {
    yield stored;
    return;
  }
  const ahead = stored.value.offsets.toSorted(([, a], [, b]) => b - a);
  const translated = new Map<string, number>();
  let count = 0;
  const pass = (position: number): void => {
    while (ahead.length > 0 && ahead.at(-1)![1] < position) {
      const [name] = ahead.pop()!;
      if (count > 0) translated.set(name, count - 1);
    }
  };
  for await (const page of pages) {
    yield page;
    if (!page.ok) return;
    for (const { continues, gone, position } of page.value) {
      if (continues || gone) continue;
      pass(position!);
      count++;
    }
  }
  pass(Number.POSITIVE_INFINITY);
  if (translated.size > 0) yield { ok: true, value: [{ ...GONE, streamOffsets: encoded(OFFSETS, translated) }] };
}

/** Restores the offsets, after the messages. */
export async function storeOffsets(
  gateway: Pick<ClusterGateway, 'home' | 'version'>,
  { id, home: place, name: stream }: QueueRecord,
  bytes: Uint8Array,
): Promise<Result<void>> {
  const offsets = attempt(() => [...decoded(OFFSETS, bytes)]);
  if (offsets === undefined || offsets.some(([name]) => name.length > STREAM_NAME_LENGTH_MAX))
    return invalid('the request does not contain valid offsets');
  if (gateway.version < VERSIONS.v0_6_0) return invalid(`the offsets of stream '${stream}' need a finished upgrade`);
  const home = gateway.home(place);
  const outcomes =
    home &&
    (await Promise.all(offsets.map(([name, offset]) => ask(home, { kind: 'store-offset', queue: id, name, offset }))));
  return outcomes?.every(outcome => outcome === undefined)
    ? { ok: true, value: undefined }
    : failed({ code: 'unavailable', text: `stream '${stream}' has not stored its offsets` });
}
