import type { GroupId } from '../../../src/lib/ids.ts';
import type { Page } from '../../../src/raft/checkpoint.ts';
import type { EntryId } from '../../../src/raft/messages.ts';
import { CheckpointReader, type Manifest } from '../../../src/storage/checkpoints/checkpoint-codec.ts';
import type { CheckpointStore } from '../../../src/storage/checkpoints/checkpoint-store.ts';

export interface WholeCheckpoint {
  readonly at: EntryId;
  readonly pages: readonly Page[];
}

/** Combines a checkpoint from its manifest and all stored pages. Undefined: it is damaged. */
export function assembleCheckpoint(
  manifest: Manifest,
  stored: readonly (readonly [key: Uint8Array, value: Uint8Array])[],
): WholeCheckpoint | undefined {
  const pages: Page[] = [];
  const reader = new CheckpointReader(manifest, page => pages.push(page));
  const isWhole = stored.every(([key, value]) => reader.read(key, value)) && reader.isWhole;
  return isWhole ? { at: manifest.at, pages } : undefined;
}

export async function loadWhole(
  store: CheckpointStore,
  group: GroupId,
  generation: number,
): Promise<WholeCheckpoint | 'none' | 'damaged'> {
  const pages: Page[] = [];
  const at = await store.load(group, generation, page => pages.push(page));
  return typeof at === 'string' ? at : { at, pages };
}
