import type { GroupId } from '../../lib/ids.ts';
import { decoded, encoded, list, map, number, record } from '../../lib/layout.ts';
import type { TermHistory } from '../../raft/term-history.ts';
import type { NodeStore } from '../../replication/replica/node-store.ts';
import type { Replicas } from '../node-session/replicas.ts';
import { driversOf } from './outdated-replicas.ts';

const run = record({ term: number('u48'), first: number('u48'), last: number('u48') });
const layout = map('u32', number<GroupId>('u32'), list('u8', run));

/** Keeps the term histories of this node's replicas over restarts (R38). A write that is lost only leaves a gap in them. */
export class StoredHistories {
  readonly #store: NodeStore['termHistories'];
  #histories = new Map<GroupId, TermHistory>();
  #isWriting = false;

  constructor(store: NodeStore) {
    this.#store = store.termHistories;
  }

  async load(): Promise<void> {
    const stored = await this.#store.load();
    if (stored !== undefined) this.#histories = new Map(decoded(layout, stored));
  }

  of(group: GroupId): TermHistory | undefined {
    return this.#histories.get(group);
  }

  /** Writes only when a replica has committed entries of a new term. The log has the end of the latest run. */
  save(replicas: Replicas): void {
    if (this.#isWriting) return;
    const changed = driversOf(replicas).filter(
      ({ group, raft }) => raft.termAt(raft.commit) !== (this.of(group)?.at(-1)?.term ?? 0),
    );
    if (changed.length === 0) return;
    for (const { group, raft } of changed) this.#histories.set(group, raft.historyTo(raft.commit));
    this.#isWriting = true;
    void this.#store.save(encoded(layout, this.#histories), { sync: false }).then(() => {
      this.#isWriting = false;
    });
  }
}
