import type { LogIndex, NodeId } from '../../lib/ids.ts';
import { list, number, optional, record, text, type ValueOf } from '../../lib/layout.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import type { MemberListView } from './member-list.ts';
import type { CommandOf } from './metadata-commands.ts';

/**
 * In a switchover, the standby must get every confirmed message, and the two sites must never both confirm
 * (R35). Any node, the standby or the line between them may fail at any step.
 *
 * 1. Prepared: the nodes stop deliveries and then publishes, in memory and for 10 s at a time
 *    (`cluster/standby/handed-clients.ts`). If the command ends here, clients continue.
 * 2. Begun: group 0 commits the switchover. Every node that has applied it answers and disconnects its clients, and
 *    refuses new ones. A node applies it before it gets an incarnation.
 * 3. Sealed: no node with an incarnation has clients, and a second entry says so. A recovery point with that entry has every
 *    confirmed message.
 * 4. Answered: the standby says yes when it has such a recovery point, or no when the offer is withdrawn
 *    (`cluster/standby/succession.ts`). It stores the answer first, and never changes it.
 * 5. Ended: a no ends the switchover, and a yes ends the nodes. Without an answer, only an operator can end it.
 *
 * Each start of a standby finishes a promotion that it has stored.
 */

const switchover = record({
  /** The standby that takes over. */
  to: number<NodeId>('u32'),
  /** The id that the cluster has after the promotion. */
  clusterId: text(),
  /** The index of the entry that began the switchover. */
  number: number('u48'),
  /** The index of an entry after the last answer to a client; 0 until there is one. The standby is not asked before. */
  sealedAt: number('u48'),
});
export type Switchover = ValueOf<typeof switchover>;

export const switchoversLayout = record({
  /** While there is one, no node serves clients (R35). */
  current: optional(switchover),
  /** The cluster ids of switchovers that were cancelled although the standby may have accepted them, the oldest first. */
  revoked: list('u8', text()),
});
export type Switchovers = ValueOf<typeof switchoversLayout>;

export const NO_SWITCHOVERS: Switchovers = { current: undefined, revoked: [] };

/** The maximum number of revoked switchovers that are remembered. Beyond it, the oldest one is forgotten. */
const REVOKED_MAX = 16;

export const switchoverText = (standby: string): string =>
  `the cluster is handed over to standby ${standby} in a switchover, and serves no clients`;

/** Returns the state after the step in the entry `index`, or the reason why the step is refused. */
export function afterStep(
  before: Switchovers,
  { step, node, clusterId }: CommandOf<'hand-over'>,
  index: LogIndex,
  members: MemberListView,
): Result<Switchovers, string> {
  const { current, revoked } = before;
  if (step === 'begin') {
    if (current !== undefined)
      return current.to === node ? succeeded(before) : failed(switchoverText(members.get(current.to)!.name));
    if (!members.standbys().includes(node)) return failed(`node ${node} is not a standby`);
    return succeeded({ current: { to: node, clusterId, number: index, sealedAt: 0 }, revoked });
  }
  if (current?.clusterId !== clusterId) return succeeded(before);
  if (step === 'seal') return succeeded({ current: { ...current, sealedAt: current.sealedAt || index }, revoked });
  const isInDoubt = step === 'revoke' && current.sealedAt > 0;
  return succeeded({ current: undefined, revoked: isInDoubt ? [...revoked, clusterId].slice(-REVOKED_MAX) : revoked });
}
