import { ByteWriter } from '../../lib/bytes.ts';
import { VERSIONS } from '../../lib/versions.ts';
import { BEHIND_LATE, PAYLOAD_HEADER_BYTES_MAX, writePayloadHeader } from '../../queue/commands/entry-codec.ts';
import type { DayOffset } from '../../queue/commands/shard-time.ts';

const head = new ByteWriter(PAYLOAD_HEADER_BYTES_MAX);

/**
 * Returns the header of a shard's entry, which is valid until the next call. `version`: that of the cluster. `isBehindLate`: earlier entries
 * are late.
 */
export function payloadHead(version: number, timeMs: number, offset: DayOffset, isBehindLate = false): Uint8Array {
  head.reset();
  writePayloadHeader(head, timeMs, isBehindLate ? BEHIND_LATE : 0, version >= VERSIONS.v75 ? offset : undefined);
  return head.view();
}
