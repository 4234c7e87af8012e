import { useState } from 'preact/hooks';
import type { Member } from '../../../../src/http-api/cluster.ts';
import { api, at } from '../../lib/api.ts';
import { plural } from '../../lib/format.ts';
import { isAdministrator, useUser } from '../../lib/user.ts';
import { FormDialog } from '../../parts/dialog.tsx';
import { complain, say } from '../../parts/notices.tsx';

interface StandingProps {
  readonly member: Member;
  /** The number of nodes. The last one cannot leave. */
  readonly count: number;
  readonly onDone: () => void;
}

const change = (name: string, standing: 'staying' | 'leaving' | 'removed') =>
  api('PUT', at('warren/members/:node', name), { standing });

/** Whether a node stays in the cluster, and the actions that change it. */
export function Standing({ member, count, onDone }: StandingProps) {
  const user = useUser();
  const [opened, setOpened] = useState<'drain' | 'remove' | undefined>();
  const { name, shards, leaving } = member;
  const keep = async (): Promise<void> => {
    try {
      await change(name, 'staying');
      onDone();
      say(`${name} stays in the cluster.`);
    } catch (error) {
      complain(error);
    }
  };
  const button = (text: string, run: () => void) => (
    <button type="button" class="quiet" onClick={run}>
      {text}
    </button>
  );
  return (
    <footer>
      {leaving && (
        <p>
          {shards === 0
            ? 'It has no shards left: you can remove it from the cluster.'
            : `Its shards are moving to other nodes: ${plural(shards, 'shard')} left.`}
        </p>
      )}
      {isAdministrator(user) && count > 1 && (
        <div class="actions">
          {!leaving && button('Drain…', () => setOpened('drain'))}
          {leaving && button('Cancel the drain', () => void keep())}
          {leaving && shards === 0 && button('Remove…', () => setOpened('remove'))}
        </div>
      )}
      {opened === 'drain' && (
        <FormDialog
          title={`Drain ${name}?`}
          action="Drain it"
          run={async () => {
            await change(name, 'leaving');
            onDone();
            say(`The shards of ${name} are moving to other nodes.`, keep);
          }}
          onClose={() => setOpened(undefined)}
        >
          <p>
            Its shards move to other nodes. It continues to serve its clients, and queues keep all their replicas. You
            do not need to drain a node to restart it.
          </p>
        </FormDialog>
      )}
      {opened === 'remove' && (
        <FormDialog
          title={`Remove ${name} from the cluster?`}
          action="Remove it"
          isDangerous
          run={async () => {
            await change(name, 'removed');
            onDone();
            say(`${name} is being removed. Stop it when \`warren cluster members\` does not list it any more.`);
          }}
          onClose={() => setOpened(undefined)}
        >
          <p>It leaves the cluster permanently, and can join again only with an empty data directory.</p>
        </FormDialog>
      )}
    </footer>
  );
}
