import { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import { crc32 } from '../../lib/crc32.ts';
import type { GroupId } from '../../lib/ids.ts';
import { decoded, encoded, type Layout, number, record } from '../../lib/layout.ts';
import type { PageKey } from '../../raft/checkpoint.ts';
import type { EntryId } from '../../raft/messages.ts';
import type { KeyValueOperation } from './key-value-store.ts';
import { manifestKey, pageKey, readPageKey } from './keyspace.ts';

/**
 * The layout of checkpoints in the key-value store. Each checkpoint has a number. Its pages are written in synced batches, next to the
 * older versions of the same pages, and count when the manifest with that number exists. The batch of the manifest also deletes the
 * replaced versions. So exactly one version of each page counts, an incomplete checkpoint leaves its predecessor intact, and the loss of an
 * unsynced batch cannot mix two (R14, R16).
 */
export interface Manifest {
  readonly number: number;
  readonly predecessor: number;
  readonly at: EntryId;
  /** The number of pages of this checkpoint, and the sum of their checksums modulo 2^32, which reveal missing and foreign pages. */
  readonly pageCount: number;
  readonly pageSum: number;
}

const manifestLayout: Layout<Manifest> = record({
  number: number('u48'),
  predecessor: number('u48'),
  at: record({ term: number('u48'), index: number('u48') }),
  pageCount: number('u32'),
  pageSum: number('u32'),
});

const CRC_BYTES = 4;

/** A value with its checksum, which also covers the key: a value under another key is damage. */
export function sealValue(key: Uint8Array, value: Uint8Array): Uint8Array {
  const out = new ByteWriter(CRC_BYTES + value.length);
  out.u32(crc32(value, crc32(key)));
  out.bytes(value);
  return out.view();
}

/** The value without its checksum. Undefined if it is damaged. */
export function openValue(key: Uint8Array, sealed: Uint8Array): Uint8Array | undefined {
  if (sealed.length < CRC_BYTES) return undefined;
  const value = sealed.subarray(CRC_BYTES);
  return new ByteReader(sealed).u32() === crc32(value, crc32(key)) ? value : undefined;
}

/** A page of the latest checkpoint. */
interface StoredPage {
  readonly key: PageKey;
  readonly bytes: Uint8Array;
}

/** The contribution of a page to the sum in a manifest. It does not depend on the checkpoint that wrote the page. */
export function pageChecksum({ key, bytes }: StoredPage): number {
  const out = new ByteWriter(11);
  out.u48(key.space);
  out.u8(key.kind);
  out.u32(key.number);
  return crc32(bytes, crc32(out.view()));
}

export function pageOperation(
  group: GroupId,
  generation: number,
  checkpoint: number,
  page: StoredPage,
): KeyValueOperation {
  const key = pageKey(group, generation, page.key, checkpoint);
  return { type: 'put', key, value: sealValue(key, page.bytes) };
}

export function manifestOperation(group: GroupId, generation: number, manifest: Manifest): KeyValueOperation {
  const key = manifestKey(group, generation);
  return { type: 'put', key, value: sealValue(key, encoded(manifestLayout, manifest)) };
}

export function readManifest(key: Uint8Array, sealed: Uint8Array): Manifest | undefined {
  const value = openValue(key, sealed);
  return value && decoded(manifestLayout, value);
}

/** Where the version of a page that counts is stored, and its part of the sum in the manifest. */
export interface KnownPage {
  readonly checkpoint: number;
  readonly checksum: number;
}

export const pageName = ({ space, kind, number }: PageKey): string => `${space}/${kind}/${number}`;

/** Checks the stored pages of a checkpoint one by one, and passes on those that are intact. */
export class CheckpointReader {
  /** By `pageName`. */
  readonly pages = new Map<string, KnownPage>();
  /** Keys of pages that belong to a later, incomplete checkpoint. */
  readonly leftovers: Uint8Array[] = [];
  readonly #manifest: Manifest;
  readonly #take: (page: StoredPage) => void;
  #sum = 0;

  constructor(manifest: Manifest, take: (page: StoredPage) => void) {
    this.#manifest = manifest;
    this.#take = take;
  }

  /** Returns false if the page is damaged, or is the second version of a page. */
  read(key: Uint8Array, sealed: Uint8Array): boolean {
    const { page, checkpoint } = readPageKey(key);
    if (checkpoint > this.#manifest.number) {
      this.leftovers.push(key);
      return true;
    }
    const bytes = openValue(key, sealed);
    if (bytes === undefined || this.pages.has(pageName(page))) return false;
    const checksum = pageChecksum({ key: page, bytes });
    this.pages.set(pageName(page), { checkpoint, checksum });
    this.#sum = (this.#sum + checksum) >>> 0;
    this.#take({ key: page, bytes });
    return true;
  }

  /** Whether the pages that were read are exactly those of the manifest. */
  get isWhole(): boolean {
    return this.pages.size === this.#manifest.pageCount && this.#sum === this.#manifest.pageSum;
  }
}
