import type { Member } from '../../../gen/warren/v1/admin_pb.ts';
import { CONNECTION_FLAGS, withAdmin } from '../../lib/admin-client.ts';
import { type Command, complain, EXIT_OK } from '../../lib/command.ts';
import { PROGRESS_FLAG, Progress, pause } from './progress.ts';

/** After this number of checks without a change, the cluster has finished moving shards. */
const STILL_CHECKS = 15;

type Share = Pick<Member, 'name' | 'up' | 'leaving' | 'filling' | 'shards' | 'leads'>;

const spread = (members: readonly Share[], of: (member: Share) => number): number => {
  const counts = members.filter(({ up, leaving }) => up && !leaving).map(of);
  return Math.max(...counts) - Math.min(...counts);
};

const sharesText = (members: readonly Share[]): string =>
  members.map(({ name, shards, leads }) => `${name} ${shards}/${leads}`).join(', ');

/** Detects when the cluster has finished moving shards between its nodes. `isReached` is called once per second. */
export class Balance {
  #before: string | undefined;
  #still = 0;

  /**
   * Whether the moves have ended: the load is even at the first check, or has not changed for `STILL_CHECKS` checks. The second case
   * ignores `isInZones`, which is never true in a cluster with only two zones.
   */
  isReached(members: readonly Share[], isInZones: boolean): boolean {
    const isFirst = this.#before === undefined;
    const text = sharesText(members);
    const isFilling = members.some(({ filling }) => filling > 0);
    this.#still = text === this.#before && !isFilling ? this.#still + 1 : 0;
    this.#before = text;
    const isEven = spread(members, ({ shards }) => shards) < 2 && spread(members, ({ leads }) => leads) < 2;
    // A cluster that is moving shards can look even for a moment, so even numbers end the wait only at the first check.
    return (isFirst && isEven && isInZones && !isFilling) || this.#still >= STILL_CHECKS;
  }
}

export const REBALANCE_COMMAND: Command = {
  name: 'cluster rebalance',
  help: 'Wait until the load is spread evenly over the nodes',
  details:
    'The cluster moves shards by itself after nodes have joined, left or restarted; this command shows the progress. Busy shards count more, so the numbers of shards can differ at the end. The command returns when nothing has moved for a while.',
  flags: [PROGRESS_FLAG, ...CONNECTION_FLAGS],
  run: ({ flags }) =>
    withAdmin(flags, async client => {
      const progress = new Progress(flags);
      for (const balance = new Balance(); ;) {
        const { members, zoneLosses } = await client.call('listMembers', {});
        if (members.every(({ up }) => !up)) return complain('no node is up');
        const filling = members.reduce((sum, member) => sum + member.filling, 0);
        const nodes = members.map(({ name, shards, leads }) => ({ name, shards, leads }));
        const isDone = balance.isReached(members, zoneLosses.length === 0);
        progress.say(
          { nodes, filling, done: isDone },
          `shards held/led: ${sharesText(members)}${isDone ? ': even' : ''}`,
        );
        if (isDone) return EXIT_OK;
        await pause();
      }
    }),
};
