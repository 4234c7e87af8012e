import { assert } from '../../lib/assert.ts';
import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import type { Digest } from '../../lib/digest.ts';
import { digest } from '../../lib/layout.ts';
import { isUuid } from '../../lib/uuid.ts';
import { type JobOrigin, PUBLISHED } from '../../message/job-origin.ts';
import { STAGES } from '../../message/job-stage.ts';
import type { JobFields, PublishId } from '../../message/message-block.ts';
import { PUBLISH_IDS_MAX } from './limits.ts';

/**
 * The bytes of an enqueue's `JobFields`: a list of entries, each with a name and three words. An id has the name of its header. Each other
 * field has a name that begins with a control character, and is left out if it has its default.
 */

const STAGE = '\0';
const ORIGIN = '\x01';
const DELAYED_RETRY = '\x02';
/** The job's id follows these two in the name. */
const KEY = '\x03';
const REPLAY_OF = '\x04';

/** The bits of the entry `ORIGIN`, from the lowest on. */
const ORIGIN_BITS = [
  'isUnique',
  'isFixedRun',
  'isDeadLetter',
  'isShovelled',
  'isStep',
  'mayBeRetry',
  'isScheduled',
  'sharesId',
] as const satisfies (keyof JobOrigin)[];
const KEYED = 1 << ORIGIN_BITS.length;
const KEEPS_LAST = KEYED << 1;

/** By their bits, so that reading one allocates nothing. */
const ORIGINS: readonly JobOrigin[] = Array.from({ length: KEYED }, (_, bits) =>
  bits === 0 ? PUBLISHED : Object.fromEntries(ORIGIN_BITS.map((name, i) => [name, (bits & (1 << i)) !== 0])),
);

const BIT_OF = new Map<string, number>(ORIGIN_BITS.map((name, i) => [name, 1 << i]));

function bitsOf(origin: JobOrigin): number {
  let bits = 0;
  for (const name in origin) if (origin[name as keyof JobOrigin]) bits |= BIT_OF.get(name)!;
  return bits;
}

/** The entries of a message. Undefined: it has none. */
export function jobEntriesOf(fields: JobFields): readonly PublishId[] | undefined {
  const { ids, origin = PUBLISHED, stage, key, replayOf, isKeyed, keepsLast, isDelayedRetry } = fields;
  const bits = bitsOf(origin) | (isKeyed ? KEYED : 0) | (keepsLast ? KEEPS_LAST : 0);
  if (bits === 0 && (stage ?? key ?? replayOf) === undefined && !isDelayedRetry) return ids;
  const entries = [...(ids ?? [])];
  if (stage !== undefined)
    entries.push({ header: STAGE, digest: [STAGES.indexOf(stage.kind) + 1, stage.retry, stage.cancellation] });
  if (bits !== 0) entries.push({ header: ORIGIN, digest: [bits, 0, 0] });
  if (isDelayedRetry) entries.push({ header: DELAYED_RETRY, digest: [0, 0, 0] });
  if (key !== undefined) entries.push({ header: KEY + key.jobId, digest: key.digest });
  if (replayOf !== undefined) entries.push({ header: REPLAY_OF + replayOf.jobId, digest: replayOf.digest });
  return entries;
}

export function writeJobEntries(out: ByteWriter, entries: readonly PublishId[]): void {
  assert(entries.length >= 1 && entries.length <= PUBLISH_IDS_MAX, () => `${entries.length} ids of one message`);
  out.u8(entries.length);
  for (const entry of entries) {
    out.string(entry.header);
    digest.write(out, entry.digest);
  }
}

const isAlias = (name: string, kind: string): boolean => name[0] === kind && isUuid(name.slice(1));

type Fields = { -readonly [Name in keyof JobFields]: JobFields[Name] };

/** Sets `ids`, and those other fields that the message has. */
export function readJobFields<Into extends Fields>(from: ByteReader, into: Into): Into {
  const ids: PublishId[] = [];
  for (let count = from.u8(); count > 0; count--) {
    const header = from.string();
    const words: Digest = digest.read(from);
    if (header === STAGE)
      into.stage = { kind: STAGES[words[0] - 1] ?? 'holds', retry: words[1], cancellation: words[2] };
    else if (header === ORIGIN) {
      into.origin = ORIGINS[words[0] % KEYED]!;
      into.isKeyed = (words[0] & KEYED) !== 0;
      if ((words[0] & KEEPS_LAST) !== 0) into.keepsLast = true;
    } else if (header === DELAYED_RETRY) into.isDelayedRetry = true;
    else if (isAlias(header, KEY)) into.key = { digest: words, jobId: header.slice(1) };
    else if (isAlias(header, REPLAY_OF)) into.replayOf = { digest: words, jobId: header.slice(1) };
    else ids.push({ header, digest: words });
  }
  into.ids = ids;
  return into;
}

const DIGEST_BYTES = 12;

/** Returns the number of entries. */
export function skipJobFields(from: ByteReader): number {
  const count = from.u8();
  for (let i = 0; i < count; i++) {
    from.skip(from.u16());
    from.skip(DIGEST_BYTES);
  }
  return count;
}
