import type { MemberStanding } from '../../../broker/operators/member-row.ts';
import { at } from '../../../http-api/paths.ts';
import { type AdminClient, CONNECTION_FLAGS, withAdmin } from '../../lib/admin-client.ts';
import type { FlagSpec } from '../../lib/arguments.ts';
import { type Command, EXIT_OK } from '../../lib/command.ts';
import { nameInPath } from '../../lib/topology-names.ts';
import { listedMembers } from './members.ts';
import { PROGRESS_FLAG, Progress, pause, shardsText } from './progress.ts';

const UNDO_FLAG: FlagSpec = { name: 'undo', help: 'cancel the drain: the node gets its share of shards again' };

export const setStanding = (client: AdminClient, name: string, standing: MemberStanding) =>
  client.api('PUT', at('warren/members/:node', nameInPath('NODE', name)), { standing });

/** Removes all replicas from a node, and waits until others have them. */
export async function emptied(client: AdminClient, name: string, progress: Progress): Promise<void> {
  await setStanding(client, name, 'leaving');
  for (;;) {
    const members = await listedMembers(client);
    const node = members.find(member => member.name === name);
    const filling = members.reduce((sum, member) => sum + member.filling, 0);
    const shards = node?.shards ?? 0;
    progress.say(
      { node: name, shards, filling },
      `${name} holds ${shardsText(shards)}; ${filling === 1 ? '1 replica is' : `${filling} replicas are`} being copied to other nodes`,
    );
    if (shards === 0 && filling === 0) return;
    await pause();
  }
}

export const DRAIN_COMMAND: Command = {
  name: 'cluster drain',
  positionals: [{ name: 'NODE', count: 'one' }],
  help: 'Move all shards of a node to other nodes',
  details:
    'The node continues to serve clients, and queues keep all their replicas, so you can interrupt the command. It is refused if too few nodes would be left. To restart a node, do not drain it: stop it with SIGTERM.',
  flags: [UNDO_FLAG, PROGRESS_FLAG, ...CONNECTION_FLAGS],
  run: ({ positionals, flags }) =>
    withAdmin(flags, async client => {
      const [name] = positionals as [string];
      if (flags.has('undo')) {
        await setStanding(client, name, 'staying');
        return EXIT_OK;
      }
      const progress = new Progress(flags);
      await emptied(client, name, progress);
      progress.say(
        { node: name, done: true },
        `${name} is empty; warren cluster remove ${name} removes it from the cluster`,
      );
      return EXIT_OK;
    }),
};
