import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import { UUID_WORDS, uuidOfWords, wordsOfUuid } from '../../lib/uuid.ts';
import { type ChunkStorage, ReferenceState } from './chunk-storage.ts';

/** The columns `keys` and `keyedIds` of a chunk: 28 bytes for each message. */

const KEY_WORDS = 3;

/** The id of the job that holds a key. Empty: its id is the key. */
export function keyedIdAt({ keyedIds }: ChunkStorage, slot: number): string {
  const words = keyedIds?.subarray(slot * UUID_WORDS, (slot + 1) * UUID_WORDS);
  return words?.some(Boolean) ? uuidOfWords(words) : '';
}

export function setKeyedId(storage: ChunkStorage, slot: number, jobId: string): void {
  storage.keyedIdColumn().set(jobId === '' ? new Uint32Array(UUID_WORDS) : wordsOfUuid(jobId), slot * UUID_WORDS);
}

/** Writes the keys at the end of a chunk's page. A chunk without keys adds nothing. `pageSlotOf` returns the number of a slot on the page. */
export function writeKeys(
  out: ByteWriter,
  storage: ChunkStorage,
  slots: number,
  pageSlotOf: (slot: number) => number,
): void {
  if (storage.keys === undefined) return;
  for (let slot = 0; slot < slots; slot++) {
    const key = storage.states[slot] === ReferenceState.gone ? undefined : storage.idOf(slot, 'keys');
    if (key === undefined) continue;
    out.u16(pageSlotOf(slot));
    for (const word of key) out.u32(word);
    for (let i = 0; i < UUID_WORDS; i++) out.u32(storage.keyedIds![slot * UUID_WORDS + i]!);
  }
}

export function readKeys(from: ByteReader, storage: ChunkStorage): void {
  while (from.remaining > 0) {
    const slot = from.u16();
    for (let i = 0; i < KEY_WORDS; i++) storage.idColumn('keys')[slot * KEY_WORDS + i] = from.u32();
    for (let i = 0; i < UUID_WORDS; i++) storage.keyedIdColumn()[slot * UUID_WORDS + i] = from.u32();
  }
}
