import { useState } from 'preact/hooks';
import type { Shovel } from '../../../src/http-api/services.ts';
import { putNew } from '../lib/api.ts';
import type { CsvColumn } from '../lib/csv.ts';
import { count, plural } from '../lib/format.ts';
import { mayWritePolicies, useUser } from '../lib/user.ts';
import { CsvButton } from '../parts/csv-button.tsx';
import { FormDialog } from '../parts/dialog.tsx';
import { AreaField, ChoiceField, NameField, objectOf } from '../parts/fields.tsx';
import { say } from '../parts/notices.tsx';
import { ActionsTitle, Count, Heading, Outdated, Page, Waiting } from '../parts/small.tsx';
import { useChosenVhost, usePickedVhost, useVhosts, VhostChoice } from '../parts/vhosts.tsx';
import { ShovelButtons } from './shovels/buttons.tsx';
import { definitionPath, isWebhook, useShovels, webhookHref } from './shovels/shovel.ts';

/** One end of a shovel as text. */
function endOf(uri = '', queue: string | undefined, exchange: string | undefined): string {
  const what = queue === undefined ? `exchange ${exchange || 'of each message'}` : `queue ${queue}`;
  return uri === '' ? '' : `${what} at ${uri.replace(/^amqps?:\/\/(?=\/|$)/, 'this cluster ')}`.trim();
}

function sourceOf({ src_uri, src_table, src_queue, src_exchange }: Shovel): string {
  return src_table === undefined ? endOf(src_uri, src_queue, src_exchange) : `table ${src_table} at ${src_uri}`;
}

const targetOf = ({ dest_protocol, dest_uri = '', dest_queue, dest_exchange }: Shovel): string =>
  dest_protocol === 'http' ? dest_uri : endOf(dest_uri, dest_queue, dest_exchange);

const COLUMNS: readonly CsvColumn<Shovel>[] = [
  { title: 'Name', value: ({ name }) => name },
  { title: 'Virtual host', value: ({ vhost }) => vhost },
  { title: 'State', value: ({ exact_state }) => exact_state },
  { title: 'Reason', value: ({ reason }) => reason },
  { title: 'From', value: sourceOf },
  { title: 'To', value: targetOf },
  { title: 'Forwarded', value: ({ forwarded }) => forwarded },
];

export function ShovelsPage() {
  const mayChange = mayWritePolicies(useUser());
  const { data, error, reload } = useShovels();
  const [isAdding, setAdding] = useState(false);
  return (
    <Page>
      <Heading title="Shovels" note="They move messages between queues, here or on other brokers">
        <VhostChoice />
      </Heading>
      <section class="panel">
        <h2>
          Shovels
          {mayChange && (
            <button type="button" class="quiet" onClick={() => setAdding(true)}>
              New…
            </button>
          )}
          {data !== undefined && data.length > 0 && (
            <CsvButton name="shovels" columns={COLUMNS} rows={() => data} isQuiet />
          )}
        </h2>
        {data === undefined ? <Waiting error={error} /> : <Outdated error={error} />}
        {data?.length === 0 && <p class="empty">There are no shovels.</p>}
        {data !== undefined && data.length > 0 && (
          <table class="plain stacks">
            <thead>
              <tr>
                <th>Name</th>
                <th>State</th>
                <th>From</th>
                <th>To</th>
                <th class="number">Forwarded</th>
                <ActionsTitle />
              </tr>
            </thead>
            <tbody>
              {data.map(shovel => (
                <tr key={`${shovel.vhost} ${shovel.name}`}>
                  <td>
                    <span class="whole">{shovel.name}</span> {shovel.vhost !== '/' && <small>{shovel.vhost}</small>}
                  </td>
                  <td>
                    {shovel.exact_state}
                    {shovel.reason !== undefined && <div class="value">{shovel.reason}</div>}
                  </td>
                  <td class="value" data-title="From">
                    {sourceOf(shovel)}
                    {shovel.rows_waiting !== undefined && (
                      <div>
                        {plural(shovel.rows_waiting, 'row')} to publish
                        {shovel.rows_set_aside! > 0 && `, ${count(shovel.rows_set_aside!)} set aside`}
                      </div>
                    )}
                  </td>
                  <td class="value" data-title="To">
                    {targetOf(shovel)}
                    {isWebhook(shovel) && (
                      <div>
                        <a class="link" href={webhookHref(shovel)}>
                          Endpoints of this webhook
                        </a>
                      </div>
                    )}
                  </td>
                  <td class="number" data-title="Forwarded">
                    <Count of={shovel.forwarded} />
                  </td>
                  <td class="number">{mayChange && <ShovelButtons shovel={shovel} reload={reload} />}</td>
                </tr>
              ))}
            </tbody>
          </table>
        )}
        {isAdding && <AddShovel onClose={() => setAdding(false)} onDone={reload} />}
      </section>
    </Page>
  );
}

const EXAMPLE = {
  'src-uri': 'amqp://USER:PASSWORD@HOST',
  'src-queue': 'orders',
  'dest-uri': 'amqp://',
  'dest-queue': 'orders',
};

function AddShovel({ onClose, onDone }: { readonly onClose: () => void; readonly onDone: () => void }) {
  const chosen = useChosenVhost();
  const vhosts = useVhosts();
  const [vhost, setVhost] = usePickedVhost(chosen);
  const [name, setName] = useState('');
  const [definition, setDefinition] = useState(JSON.stringify(EXAMPLE, null, 2));
  const run = async (): Promise<void> => {
    const value = objectOf(definition, 'Definition');
    await putNew(`a shovel called ${name}`, definitionPath({ vhost, name }), { value });
    onDone();
    say(`Created the shovel ${name}.`);
  };
  return (
    <FormDialog title="New shovel" action="Create" run={run} onClose={onClose}>
      {vhosts.length > 1 && (
        <ChoiceField label="Virtual host" value={vhost} onChange={setVhost} options={vhosts.map(one => [one, one])} />
      )}
      <NameField label="Name" value={name} onChange={setName} isRequired hasFocus />
      <AreaField
        label="Definition"
        value={definition}
        onChange={setDefinition}
        hint="RabbitMQ's fields, as JSON. amqp:// is this cluster."
      />
    </FormDialog>
  );
}
