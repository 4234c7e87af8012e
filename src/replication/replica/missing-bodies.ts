import type { GroupId, LogIndex } from '../../lib/ids.ts';
import { gatherLivingBodies, type LivingBodiesSource } from './living-bodies.ts';
import type { NodeStore, StragglerId } from './node-store.ts';

const LISTED_AT_ONCE = 1_000;

const nameOf = ({ entry, position }: StragglerId): string => `${entry}.${position}`;

/**
 * Whether a file of the journal is missing that has bodies of living messages. Without this check, the loss would be noticed when the messages
 * are delivered, perhaps while the nodes that have them are down. Most missing files were only deleted after the journal had last listed them.
 */
export async function lacksBodies(
  group: GroupId,
  through: LogIndex,
  liveReferences: LivingBodiesSource['liveReferences'],
  store: Pick<NodeStore, 'lacksSegments' | 'hasRecord' | 'listStragglers'>,
  pause: () => Promise<void>,
): Promise<boolean> {
  if (!store.lacksSegments) return false;
  const isInJournal = (entry: LogIndex): boolean => store.hasRecord(group, entry);
  for await (const bodies of await gatherLivingBodies(through, { liveReferences, isInJournal, pause })) {
    const moved = bodies.flatMap(({ stragglers = [] }) => stragglers);
    const missing = new Set(moved.map(nameOf));
    let next: StragglerId | undefined = moved[0] && { entry: moved[0].entry, position: 0 };
    while (next !== undefined && next.entry <= moved.at(-1)!.entry) {
      const listed: readonly StragglerId[] = await store.listStragglers(group, next, LISTED_AT_ONCE);
      for (const straggler of listed) missing.delete(nameOf(straggler));
      const last = listed.at(-1);
      next = last && { entry: last.entry, position: last.position + 1 };
    }
    if (missing.size > 0) return true;
  }
  return false;
}
