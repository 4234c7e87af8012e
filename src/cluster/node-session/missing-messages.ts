import type { GroupId } from '../../lib/ids.ts';
import { runToEnd } from '../../lib/steps.ts';
import { ShardMachine } from '../../queue/shard-machine.ts';
import { type Entry, EntryKind } from '../../raft/messages.ts';
import { lacksBodies } from '../../replication/replica/missing-bodies.ts';
import type { ReplicaDependencies } from '../../replication/replica/replica.ts';

/**
 * Whether the journal lacks messages that a shard still needs. `restored` has the state of the checkpoint. A snapshot has no bodies of
 * messages that were removed while it was sent, so a message is not needed if the committed entries after the checkpoint remove it.
 */
export async function lacksMessages(
  group: GroupId,
  restored: ShardMachine,
  { store, nextTurn }: Pick<ReplicaDependencies, 'store' | 'nextTurn'>,
): Promise<boolean> {
  const lacks = (machine: ShardMachine): Promise<boolean> =>
    lacksBodies(group, restored.applied, (first, last) => machine.liveReferences(first, last), store, nextTurn);
  if (!(await lacks(restored))) return false;
  const restoring = ShardMachine.restoring();
  const loaded = await store.loadCheckpoint(group, store.generationOf(group), restoring.take);
  if (loaded === 'none' || loaded === 'damaged') return true;
  const later = runToEnd(restoring.finish(loaded));
  const { log, hardState } = store.recovered.get(group)!;
  for (const { term, first, last } of log) {
    for (let index = Math.max(first, loaded.index + 1); index <= Math.min(last, hardState.commit); index++) {
      const entry = await new Promise<Entry | 'damaged' | 'missing'>(done =>
        store.findEntry({ group, index, term }, done),
      );
      if (entry === 'damaged') return lacks(later);
      // An empty entry is reported as missing.
      if (entry !== 'missing' && entry.kind === EntryKind.command) later.apply(entry, entry.payload);
    }
  }
  return lacks(later);
}
