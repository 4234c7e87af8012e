import { useState } from 'preact/hooks';
import type { Schedule } from '../../../src/http-api/services.ts';
import { api, at, putNew } from '../lib/api.ts';
import type { CsvColumn } from '../lib/csv.ts';
import { dateTime, withDates } from '../lib/format.ts';
import { usePolled } from '../lib/polled.ts';
import { mayWritePolicies, useUser } from '../lib/user.ts';
import { CsvButton } from '../parts/csv-button.tsx';
import { FormDialog } from '../parts/dialog.tsx';
import { AreaField, ChoiceField, objectOf, TextField } from '../parts/fields.tsx';
import { complain, say } from '../parts/notices.tsx';
import { ParameterRemoval } from '../parts/removal.tsx';
import { ActionsTitle, Heading, Outdated, Page, Waiting } from '../parts/small.tsx';
import { useChosenVhost, useVhosts, VhostChoice } from '../parts/vhosts.tsx';

type Place = Pick<Schedule, 'vhost' | 'name'>;

const definitionPath = ({ vhost, name }: Place) => at('parameters/:component/:vhost/:name', 'schedule', vhost, name);
const schedulePath = ({ vhost, name }: Place) => at('schedules/vhost/:vhost/:name', vhost, name);

const local = (instant: string | undefined): string => (instant === undefined ? '' : dateTime(Date.parse(instant)));

const whereTo = ({ exchange, routing_key: key }: Schedule): string =>
  exchange === undefined ? '' : exchange === '' ? `queue ${key}` : `exchange ${exchange}${key ? ` with ${key}` : ''}`;

async function change(schedule: Place, word: 'pause' | 'resume', reload: () => void): Promise<void> {
  try {
    await api('PUT', `${schedulePath(schedule)}/${word}`);
    reload();
  } catch (error) {
    complain(error);
  }
}

async function runNow(schedule: Place): Promise<void> {
  try {
    const { routed } = await api('POST', `${schedulePath(schedule)}/run`, {});
    say(routed ? `Published the message of ${schedule.name}.` : `No queue gets the message of ${schedule.name}.`);
  } catch (error) {
    complain(error);
  }
}

const COLUMNS: readonly CsvColumn<Schedule>[] = [
  { title: 'Name', value: ({ name }) => name },
  { title: 'Virtual host', value: ({ vhost }) => vhost },
  { title: 'State', value: ({ state }) => state },
  { title: 'Reason', value: ({ reason }) => reason },
  { title: 'Times', value: ({ times }) => times },
  { title: 'Time zone', value: ({ zone }) => zone },
  { title: 'To', value: whereTo },
  { title: 'Last', value: ({ last }) => last },
  { title: 'Next', value: ({ next }) => next.join(' ') },
];

export function SchedulesPage() {
  const mayChange = mayWritePolicies(useUser());
  const vhost = useChosenVhost();
  const { data, error, reload } = usePolled(vhost === '' ? 'schedules' : at('schedules/:vhost', vhost));
  const [isAdding, setAdding] = useState(false);
  return (
    <Page>
      <Heading title="Schedules" note="Messages that are published at set times">
        <VhostChoice />
      </Heading>
      <section class="panel">
        <h2>
          Schedules
          {mayChange && (
            <button type="button" class="quiet" onClick={() => setAdding(true)}>
              New…
            </button>
          )}
          {data !== undefined && data.length > 0 && (
            <CsvButton name="schedules" columns={COLUMNS} rows={() => data} isQuiet />
          )}
        </h2>
        {data === undefined ? <Waiting error={error} /> : <Outdated error={error} />}
        {data?.length === 0 && <p class="empty">None yet.</p>}
        {data !== undefined && data.length > 0 && (
          <table class="plain stacks">
            <thead>
              <tr>
                <th>Name</th>
                <th>State</th>
                <th>Times</th>
                <th>To</th>
                <th>Last</th>
                <th>Next</th>
                <ActionsTitle />
              </tr>
            </thead>
            <tbody>
              {data.map(schedule => (
                <tr key={`${schedule.vhost} ${schedule.name}`}>
                  <td>
                    {schedule.name} {schedule.vhost !== '/' && <small>{schedule.vhost}</small>}
                  </td>
                  <td>
                    <span class="whole">{schedule.state}</span>
                    {schedule.reason !== undefined && <div class="value">{withDates(schedule.reason)}</div>}
                  </td>
                  <td class="value">
                    <Times of={schedule} />
                  </td>
                  <td class="value">{whereTo(schedule)}</td>
                  <td data-title="Last">{local(schedule.last)}</td>
                  <td data-title="Next">
                    <NextTimes times={schedule.next} />
                  </td>
                  <td class="number">{mayChange && <Buttons schedule={schedule} reload={reload} />}</td>
                </tr>
              ))}
            </tbody>
          </table>
        )}
        {isAdding && <AddSchedule onClose={() => setAdding(false)} onDone={reload} />}
      </section>
    </Page>
  );
}

/** An interval is the same in every time zone. */
function Times({ of: { times = '', zone } }: { readonly of: Schedule }) {
  if (times !== '' && !times.includes(' ')) return <>every {times}</>;
  return (
    <>
      {times} {zone !== undefined && <small>{zone}</small>}
    </>
  );
}

function NextTimes({ times: [first, ...later] }: { readonly times: readonly string[] }) {
  if (later.length === 0) return <>{local(first)}</>;
  return (
    <details>
      <summary>{local(first)}</summary>
      {later.map(time => (
        <div key={time}>{local(time)}</div>
      ))}
    </details>
  );
}

function Buttons({ schedule, reload }: { readonly schedule: Schedule; readonly reload: () => void }) {
  const [isRemoving, setRemoving] = useState(false);
  const word = schedule.state === 'paused' ? 'resume' : 'pause';
  return (
    <>
      <button type="button" class="quiet" onClick={() => void runNow(schedule)}>
        Run now
      </button>
      <button type="button" class="quiet" onClick={() => void change(schedule, word, reload)}>
        {word === 'resume' ? 'Resume' : 'Pause'}
      </button>
      <button type="button" class="quiet" onClick={() => setRemoving(true)}>
        Remove…
      </button>
      {isRemoving && <RemoveSchedule schedule={schedule} onClose={() => setRemoving(false)} onDone={reload} />}
    </>
  );
}

interface RemoveProps {
  readonly schedule: Schedule;
  readonly onClose: () => void;
  readonly onDone: () => void;
}

function RemoveSchedule({ schedule, ...dialog }: RemoveProps) {
  return (
    <ParameterRemoval path={definitionPath(schedule)} what={`schedule ${schedule.name}`} {...dialog}>
      <p>It publishes no more messages. Messages that it has already published stay in their queues.</p>
    </ParameterRemoval>
  );
}

const EXAMPLE = { cron: '0 3 * * *', zone: 'UTC', key: 'jobs', body: 'nightly' };

function AddSchedule({ onClose, onDone }: { readonly onClose: () => void; readonly onDone: () => void }) {
  const chosen = useChosenVhost();
  const vhosts = useVhosts();
  const [vhost, setVhost] = useState(chosen || vhosts[0]!);
  const [name, setName] = useState('');
  const [definition, setDefinition] = useState(JSON.stringify(EXAMPLE, null, 2));
  const run = async (): Promise<void> => {
    const value = objectOf(definition, 'Definition');
    await putNew(`a schedule called ${name}`, definitionPath({ vhost, name }), { value });
    onDone();
    say(`Created ${name}.`);
  };
  return (
    <FormDialog title="New schedule" action="Create" run={run} onClose={onClose}>
      {vhosts.length > 1 && (
        <ChoiceField label="Virtual host" value={vhost} onChange={setVhost} options={vhosts.map(one => [one, one])} />
      )}
      <TextField label="Name" value={name} onChange={setName} isRequired hasFocus />
      <AreaField
        label="Definition"
        value={definition}
        onChange={setDefinition}
        hint="As JSON: cron or every, an exchange (none: the queue that key names), key, body."
      />
    </FormDialog>
  );
}
