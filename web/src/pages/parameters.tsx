import { useState } from 'preact/hooks';
import type { Parameter } from '../../../src/http-api/settings.ts';
import { api, at, putNew } from '../lib/api.ts';
import { type Polled, usePolled } from '../lib/polled.ts';
import { FormDialog } from '../parts/dialog.tsx';
import { AreaField, ChoiceField, jsonOf, NameField } from '../parts/fields.tsx';
import { say } from '../parts/notices.tsx';
import { ParameterRemoval } from '../parts/removal.tsx';
import { ActionsTitle, Heading, Outdated, Page, Waiting } from '../parts/small.tsx';
import { useChosenVhost, usePickedVhost, useVhosts, VhostChoice } from '../parts/vhosts.tsx';

/** Components whose changes can delete data. Their own pages show a dry run first. */
const WITH_DRY_RUN = ['operator_policy', 'additive_policy', 'job-settings'];
/** Components that have pages of their own. */
const ELSEWHERE = [...WITH_DRY_RUN, 'vhost-limits', 'schedule', 'shovel'];

/** A global parameter that cannot be changed. */
const CLUSTER_ID = 'internal_cluster_id';

const pathOf = ({ vhost, component = '', name }: Omit<Parameter, 'value'>) =>
  vhost === undefined
    ? at('global-parameters/:name', name)
    : at('parameters/:component/:vhost/:name', component, vhost, name);

/** Hides the logins in URIs. Only the dialog that changes a value shows them. */
const withoutLogins = (text: string): string => text.replace(/:\/\/[^"@]*@/g, '://');

const put = (parameter: Parameter) => api('PUT', pathOf(parameter), { value: parameter.value });

export function ParametersPage() {
  const vhost = useChosenVhost();
  const ofVhosts = usePolled('parameters');
  const ofCluster = usePolled('global-parameters');
  const shown = ofVhosts.data?.filter(
    one => !ELSEWHERE.includes(one.component ?? '') && (vhost === '' || one.vhost === vhost),
  );
  return (
    <Page>
      <Heading title="Parameters" note="Settings for tools and plugins of RabbitMQ">
        <VhostChoice />
      </Heading>
      <ParameterList
        title="Virtual host parameters"
        note="Upstreams of federation, and other settings of virtual hosts"
        polled={{ ...ofVhosts, data: shown }}
      />
      <ParameterList title="Global parameters" polled={ofCluster} isOfCluster />
    </Page>
  );
}

interface ListProps {
  readonly title: string;
  readonly note?: string;
  readonly polled: Polled<readonly Parameter[]>;
  readonly isOfCluster?: boolean;
}

function ParameterList({ title, note, polled: { data, error, reload }, isOfCluster = false }: ListProps) {
  const [edited, setEdited] = useState<Parameter | 'new' | undefined>();
  const [removed, setRemoved] = useState<Parameter | undefined>();
  return (
    <section class="panel">
      <h2>
        {title}
        <button type="button" class="quiet" onClick={() => setEdited('new')}>
          New…
        </button>
      </h2>
      {note !== undefined && <p class="note">{note}</p>}
      {data === undefined ? <Waiting error={error} /> : <Outdated error={error} />}
      {data?.length === 0 && <p class="empty">None yet.</p>}
      {data !== undefined && data.length > 0 && (
        <table class="plain stacks">
          <thead>
            <tr>
              {!isOfCluster && <th>Component</th>}
              <th>Name</th>
              <th>Value</th>
              <ActionsTitle />
            </tr>
          </thead>
          <tbody>
            {data.map(parameter => (
              <tr key={pathOf(parameter)}>
                {!isOfCluster && <td>{parameter.component}</td>}
                <td>
                  {parameter.name} {(parameter.vhost ?? '/') !== '/' && <small>{parameter.vhost}</small>}
                </td>
                <td class="value">{withoutLogins(JSON.stringify(parameter.value))}</td>
                <td class="number">
                  {parameter.name !== CLUSTER_ID && (
                    <>
                      <button type="button" class="quiet" onClick={() => setEdited(parameter)}>
                        Change…
                      </button>
                      <button type="button" class="quiet" onClick={() => setRemoved(parameter)}>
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
        <ParameterRemoval
          path={pathOf(removed)}
          what={`parameter ${removed.name}`}
          onClose={() => setRemoved(undefined)}
          onDone={reload}
        >
          <p>Tools that read it find nothing from then on.</p>
        </ParameterRemoval>
      )}
      {edited !== undefined && (
        <EditParameter
          parameter={edited === 'new' ? undefined : edited}
          isOfCluster={isOfCluster}
          onClose={() => setEdited(undefined)}
          onDone={reload}
        />
      )}
    </section>
  );
}

interface EditProps {
  readonly parameter: Parameter | undefined;
  readonly isOfCluster: boolean;
  readonly onClose: () => void;
  readonly onDone: () => void;
}

function EditParameter({ parameter, isOfCluster, onClose, onDone }: EditProps) {
  const chosen = useChosenVhost();
  const vhosts = useVhosts();
  const [vhost, setVhost] = usePickedVhost(chosen);
  const [component, setComponent] = useState('');
  const [name, setName] = useState('');
  const [text, setText] = useState(parameter === undefined ? '' : JSON.stringify(parameter.value, null, 2));
  const run = async (): Promise<void> => {
    if (WITH_DRY_RUN.includes(component))
      throw new Error('Set this on the page Policies, which shows its effect first.');
    const value = jsonOf(text, 'Value');
    const key = parameter ?? (isOfCluster ? { name } : { vhost, component, name });
    if (parameter === undefined) await putNew(`a parameter called ${name}`, pathOf(key), { value });
    else await put({ ...parameter, value });
    onDone();
    say(`${key.name} is set.`);
  };
  return (
    <FormDialog
      title={parameter === undefined ? 'New parameter' : `Change ${parameter.name}`}
      action={parameter === undefined ? 'Create' : 'Save'}
      run={run}
      onClose={onClose}
    >
      {parameter === undefined && !isOfCluster && (
        <>
          {vhosts.length > 1 && (
            <ChoiceField
              label="Virtual host"
              value={vhost}
              onChange={setVhost}
              options={vhosts.map(one => [one, one])}
            />
          )}
          <NameField
            label="Component"
            value={component}
            onChange={setComponent}
            suggestions={['federation-upstream', 'federation-upstream-set']}
            isRequired
            hasFocus
          />
        </>
      )}
      {parameter === undefined && (
        <NameField label="Name" value={name} onChange={setName} isRequired hasFocus={isOfCluster} />
      )}
      <AreaField label="Value" value={text} onChange={setText} hint='Any JSON, such as {"a": 1} or "text"' />
    </FormDialog>
  );
}
