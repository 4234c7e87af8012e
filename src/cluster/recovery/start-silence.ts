import type { GroupId } from '../../lib/ids.ts';
import type { RaftMessage } from '../../raft/messages.ts';

/**
 * The Raft messages of a node that does not know yet whether its disk is outdated (R38). Its replicas work as usual, but no other node
 * hears them, so nothing counts on their votes or acknowledgements. Raft allows for late and lost messages.
 */
export class StartSilence {
  /** The latest answer of each type to each replica. They are kept so that the start loses no time. Requests are repeated anyway. */
  readonly #answers = new Map<string, readonly [RaftMessage, GroupId]>();
  /** The time that the node has waited while its event loop ran. */
  waitedMs = 0;

  hold(message: RaftMessage, group: GroupId): void {
    if (message.type.endsWith('-response'))
      this.#answers.set(`${group} ${message.to} ${message.type}`, [message, group]);
  }

  /** Called when the disk is outdated: the answers must never leave. */
  discard(): void {
    this.#answers.clear();
  }

  answers(): Iterable<readonly [RaftMessage, GroupId]> {
    return this.#answers.values();
  }
}
