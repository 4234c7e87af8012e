import { useState } from 'preact/hooks';
import { api } from '../lib/api.ts';
import { usePolled } from '../lib/polled.ts';
import { isAdministrator, useUser } from '../lib/user.ts';
import { FormDialog } from '../parts/dialog.tsx';
import { say } from '../parts/notices.tsx';
import { Heading, Mark, Outdated, Page, Waiting } from '../parts/small.tsx';

export function FeatureFlagsPage() {
  const { data, error } = usePolled('feature-flags', 60_000);
  return (
    <Page>
      <Heading title="Feature flags" note="Features that all nodes of the cluster support" />
      <Upgrade />
      <section class="panel">
        <h2>RabbitMQ feature flags</h2>
        <p class="note">Tools ask for these flags. Their features are always available.</p>
        {data === undefined ? <Waiting error={error} /> : <Outdated error={error} />}
        <table class="plain stacks">
          <tbody>
            {data?.map(({ name, desc, state }) => (
              <tr key={name}>
                <td>{name}</td>
                <td>{desc}</td>
                <td class="number">
                  <Mark>{state}</Mark>
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      </section>
    </Page>
  );
}

function Upgrade() {
  const user = useUser();
  const [isFinishing, setFinishing] = useState(false);
  const { data, error, reload } = usePolled('warren/cluster');
  if (data === undefined) return <Waiting error={error} />;
  const { version, newestVersion, waitsFor } = data.upgrade;
  const finish = async (): Promise<void> => {
    const answer = await api('POST', 'warren/finish-upgrade');
    say(`The cluster now uses version ${answer.version}.`);
    reload();
  };
  return (
    <section class="panel">
      <h2>Cluster version</h2>
      {version === newestVersion ? (
        <p>The cluster uses version {version}, the newest that this release supports.</p>
      ) : (
        <p>
          The cluster uses version {version}; this release supports {newestVersion}.{' '}
          {waitsFor.length > 0
            ? `${waitsFor.join(', ')} must be upgraded before you can finish the upgrade.`
            : 'All nodes run this release. After you finish the upgrade, no node can go back to the earlier release.'}
        </p>
      )}
      {version < newestVersion && waitsFor.length === 0 && isAdministrator(user) && (
        <button type="button" class="primary" onClick={() => setFinishing(true)}>
          Finish the upgrade…
        </button>
      )}
      {isFinishing && (
        <FormDialog
          title="Finish the upgrade?"
          action="Finish the upgrade"
          isDangerous
          run={finish}
          onClose={() => setFinishing(false)}
        >
          <p>
            All nodes begin to use the new features, and none can go back to the earlier release. This cannot be undone.
          </p>
        </FormDialog>
      )}
    </section>
  );
}
