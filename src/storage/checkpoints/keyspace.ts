import { assert } from '../../lib/assert.ts';
import { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import { type GroupId, groupId, type LogIndex } from '../../lib/ids.ts';
import type { PageKey } from '../../raft/checkpoint.ts';
import type { KeyRange } from './key-value-store.ts';

/**
 * The only definition of keys in the key-value store. A key begins with one of these bytes. Numbers are big-endian, so keys are in the
 * order of their numbers. An unused prefix stays here as a comment, and is never reused. Every value begins with a CRC-32 of the key and
 * the rest (R16).
 */
export const Prefix = {
  /** u32 group, u32 generation -> the group's latest complete checkpoint: number, entry, count and sum of its pages. */
  manifest: 1,
  /** u32 group, u32 generation, u48 space, u8 kind, u32 number, u48 checkpoint -> the page as of that checkpoint. */
  page: 2,
  /** u32 group, u48 index, u32 position -> a message moved out of a cleaned segment (R13). */
  straggler: 3,
  /** u48 time -> a recovery point to which a standby can return. */
  moment: 4,
  /** One key -> what a standby has decided about promotions. */
  decision: 5,
  /** One key -> the stamps of this node's starts and of other nodes (R38). */
  stamps: 6,
  /** One key -> the term histories of this node's replicas (R38). */
  termHistories: 7,
} as const;

export const manifestKey = (group: GroupId, generation: number): Uint8Array =>
  generationPrefix(Prefix.manifest, group, generation);

export const pageKey = (group: GroupId, generation: number, page: PageKey, checkpoint: number): Uint8Array => {
  const out = new ByteWriter(26);
  out.u8(Prefix.page);
  out.u32(group);
  out.u32(generation);
  out.u48(page.space);
  out.u8(page.kind);
  out.u32(page.number);
  out.u48(checkpoint);
  return out.view();
};

export const readPageKey = (key: Uint8Array): { readonly page: PageKey; readonly checkpoint: number } => {
  const reader = new ByteReader(key, 9);
  const page = { space: reader.u48(), kind: reader.u8(), number: reader.u32() };
  return { page, checkpoint: reader.u48() };
};

/** All pages of one generation of a group. */
export const pagesOf = (group: GroupId, generation: number): KeyRange => ({
  from: generationPrefix(Prefix.page, group, generation),
  to: generationPrefix(Prefix.page, group, generation + 1),
});

/** Manifests and pages of all groups. */
export const ALL_CHECKPOINTS: KeyRange = { from: Uint8Array.of(Prefix.manifest), to: Uint8Array.of(Prefix.page + 1) };

/** The checkpoints of all generations of a group except this one. Manifests come first, because pages without one do not count. */
export const otherCheckpoints = (group: GroupId, generation: number | undefined): readonly KeyRange[] =>
  [Prefix.manifest, Prefix.page].flatMap(prefix => {
    const from = generationPrefix(prefix, group, 0);
    const to = generationPrefix(prefix, group, 0xffff_ffff);
    if (generation === undefined) return [{ from, to }];
    return [
      { from, to: generationPrefix(prefix, group, generation) },
      { from: generationPrefix(prefix, group, generation + 1), to },
    ];
  });

export const stragglerKey = (group: GroupId, index: LogIndex, position: number): Uint8Array => {
  const out = new ByteWriter(15);
  out.u8(Prefix.straggler);
  out.u32(group);
  out.u48(index);
  out.u32(position);
  return out.view();
};

/** The group of a straggler's key, its entry and position. */
export const readStragglerKey = (key: Uint8Array): { group: GroupId; index: LogIndex; position: number } => {
  const reader = new ByteReader(key);
  assert(reader.u8() === Prefix.straggler, 'not the key of a straggler');
  return { group: groupId(reader.u32()), index: reader.u48(), position: reader.u32() };
};

/** The messages of a group that were moved out of the journal, from this one on. */
export const stragglersFrom = (
  group: GroupId,
  from: { readonly entry: LogIndex; readonly position: number },
): KeyRange => ({
  from: stragglerKey(group, from.entry, from.position),
  to: stragglerKey(groupId(group + 1), 0, 0),
});

export const recoveryPointKey = (atMs: number): Uint8Array => {
  const out = new ByteWriter(7);
  out.u8(Prefix.moment);
  out.u48(atMs);
  return out.view();
};

export const DECISION_KEY = Uint8Array.of(Prefix.decision);

export const STAMPS_KEY = Uint8Array.of(Prefix.stamps);

export const TERM_HISTORIES_KEY = Uint8Array.of(Prefix.termHistories);

export const ALL_RECOVERY_POINTS: KeyRange = {
  from: Uint8Array.of(Prefix.moment),
  to: Uint8Array.of(Prefix.moment + 1),
};

function generationPrefix(prefix: number, group: GroupId, generation: number): Uint8Array {
  const out = new ByteWriter(9);
  out.u8(prefix);
  out.u32(group);
  out.u32(generation);
  return out.view();
}
