import { useState } from 'preact/hooks';
import type { Policy } from '../../../src/http-api/settings.ts';
import { api, at, putNew } from '../lib/api.ts';
import type { CsvColumn } from '../lib/csv.ts';
import { plural } from '../lib/format.ts';
import { type Polled, usePolled } from '../lib/polled.ts';
import { refine, useRoute } from '../lib/route.ts';
import { isAdministrator, mayWritePolicies, useUser } from '../lib/user.ts';
import { BoundedDialog, useLook } from '../parts/bounded.tsx';
import { CsvButton } from '../parts/csv-button.tsx';
import { say } from '../parts/notices.tsx';
import { ActionsTitle, Heading, Outdated, Page, Waiting } from '../parts/small.tsx';
import { useChosenVhost, VhostChoice } from '../parts/vhosts.tsx';
import { EditPolicy } from './policies/edit-policy.tsx';
import { type Kind, listOf, pathOf } from './policies/policy.ts';
import { askPreview, Warnings } from './policies/preview.tsx';
import { givenText } from './policies/setting-text.ts';
import { SharedLimits } from './policies/shared-limits.tsx';
import { usePolicySettings } from './queues/argument-fields.tsx';

/** The queues may have grown since the removal, so a policy that would delete messages now is not put back. */
async function putBack(kind: Kind, { vhost, name, ...body }: Policy): Promise<void> {
  const { messages, shown } = await askPreview(kind, vhost, name, body);
  if (messages > 0)
    throw new Error(`The policy ${name} was not put back: it would delete ${plural(messages, 'message')} now.`);
  await putNew(`another policy called ${name}`, `${pathOf(kind, { vhost, name })}?shown=${shown}`, body);
}

interface RemoveProps {
  readonly kind: Kind;
  readonly policy: Policy;
  readonly onClose: () => void;
  readonly onDone: () => void;
}

function RemovePolicy({ kind, policy, onClose, onDone }: RemoveProps) {
  const { vhost, name } = policy;
  const look = useLook([vhost, name], signal =>
    api('GET', `warren/${kind}${at('/:vhost/:name/removal', vhost, name)}`, undefined, signal),
  );
  const { answer: preview } = look;
  return (
    <BoundedDialog
      title={`Remove the policy ${name}?`}
      action="Remove"
      isDangerous
      isWhole
      look={look}
      losses={preview && <Warnings of={preview} />}
      run={async (answer, bound) => {
        await api('DELETE', `${pathOf(kind, policy)}?${bound(answer).query}`);
        onDone();
        say(`Removed the policy ${name}.`, () => putBack(kind, policy).then(onDone));
      }}
      onClose={onClose}
    >
      {preview !== undefined && (
        <p>
          It applies to {plural(preview.queues, 'queue')}
          {preview.exchanges > 0 && ` and ${plural(preview.exchanges, 'exchange')}`} now.
        </p>
      )}
      <p>If you undo this, messages that were dropped or dead-lettered in the meantime do not return.</p>
    </BoundedDialog>
  );
}

export function PoliciesPage() {
  const user = useUser();
  const vhost = useChosenVhost();
  const suffix = vhost === '' ? '' : at('/:vhost', vhost);
  const policies = usePolled(`policies${suffix}`);
  const additive = usePolled(`${listOf('additive-policies')}${suffix}`);
  const operators = usePolled(`operator-policies${suffix}`);
  // The form for a new policy can create both kinds.
  const reload = (): void => {
    policies.reload();
    additive.reload();
  };
  return (
    <Page>
      <Heading title="Policies" note="Settings for all queues and exchanges whose names match">
        <VhostChoice />
      </Heading>
      <PolicyList
        title="Policies"
        note="If several of these match, only the one with the highest priority applies."
        kind="policies"
        polled={policies}
        mayChange={mayWritePolicies(user)}
        onChange={reload}
      />
      <PolicyList
        title="Additive policies"
        note="All that match apply in addition. For the same setting, the highest priority wins, then the policy above, then the first name."
        kind="additive-policies"
        polled={additive}
        mayChange={mayWritePolicies(user)}
        onChange={reload}
      />
      <PolicyList
        title="Operator policies"
        note="Limits that policies and arguments cannot exceed."
        kind="operator-policies"
        polled={operators}
        mayChange={isAdministrator(user)}
        onChange={operators.reload}
      />
      <SharedLimits />
    </Page>
  );
}

interface PolicyListProps {
  readonly title: string;
  readonly note: string;
  readonly kind: Kind;
  readonly polled: Polled<readonly Policy[]>;
  readonly mayChange: boolean;
  readonly onChange: () => void;
}

const COLUMNS: readonly CsvColumn<Policy>[] = [
  { title: 'Name', value: ({ name }) => name },
  { title: 'Virtual host', value: ({ vhost }) => vhost },
  { title: 'Pattern', value: ({ pattern }) => pattern },
  { title: 'For', value: policy => policy['apply-to'] },
  { title: 'Priority', value: ({ priority }) => priority },
  { title: 'Definition', value: ({ definition }) => JSON.stringify(definition) },
];

function PolicyList({ title, note, kind, polled: { data, error }, mayChange, onChange }: PolicyListProps) {
  // The list of queues links to this page with a pattern.
  const { limit } = useRoute().query;
  const limited = kind === 'policies' && mayChange ? limit : undefined;
  const [chosen, setEdited] = useState<Policy | 'new' | undefined>();
  const edited = chosen ?? (limited === undefined ? undefined : 'new');
  const [removed, setRemoved] = useState<Policy | undefined>();
  const known = usePolicySettings() ?? [];
  return (
    <section class="panel">
      <h2>
        {title}
        {mayChange && (
          <button type="button" class="quiet" onClick={() => setEdited('new')}>
            New…
          </button>
        )}
        {data !== undefined && data.length > 0 && <CsvButton name={kind} columns={COLUMNS} rows={() => data} isQuiet />}
      </h2>
      <p class="note">{note}</p>
      {data === undefined ? <Waiting error={error} /> : <Outdated error={error} />}
      {data?.length === 0 && <p class="empty">None yet.</p>}
      {data !== undefined && data.length > 0 && (
        <table class="plain stacks">
          <thead>
            <tr>
              <th>Name</th>
              <th>Pattern</th>
              <th>Apply to</th>
              <th class="number">Priority</th>
              <th>Definition</th>
              <ActionsTitle />
            </tr>
          </thead>
          <tbody>
            {data.map(policy => (
              <tr key={`${policy.vhost} ${policy.name}`}>
                <td>
                  {policy.name} {policy.vhost !== '/' && <small>{policy.vhost}</small>}
                </td>
                <td class="value">{policy.pattern}</td>
                <td>{policy['apply-to']}</td>
                <td class="number" data-title="Priority">
                  {policy.priority}
                </td>
                <td class="value">
                  {Object.entries(policy.definition).map(([name, value]) => (
                    <div key={name}>
                      {name}: {givenText(known, name, value)}
                    </div>
                  ))}
                </td>
                <td class="number">
                  {mayChange && (
                    <>
                      <button type="button" class="quiet" onClick={() => setEdited(policy)}>
                        Change…
                      </button>
                      <button type="button" class="quiet" onClick={() => setRemoved(policy)}>
                        Remove…
                      </button>
                    </>
                  )}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {removed !== undefined && (
        <RemovePolicy kind={kind} policy={removed} onClose={() => setRemoved(undefined)} onDone={onChange} />
      )}
      {edited !== undefined && (
        <EditPolicy
          kind={kind}
          policy={edited === 'new' ? undefined : edited}
          limited={chosen === undefined ? limited : undefined}
          onClose={() => {
            setEdited(undefined);
            if (limited !== undefined) refine({ limit: '', limit_in: '' });
          }}
          onDone={onChange}
        />
      )}
    </section>
  );
}
