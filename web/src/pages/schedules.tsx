import { useState } from 'preact/hooks';
import type { Schedule } from '../../../src/http-api/services.ts';
import { api, at } from '../lib/api.ts';
import type { CsvColumn } from '../lib/csv.ts';
import { dateTime, withDates } from '../lib/format.ts';
import { usePolled } from '../lib/polled.ts';
import { mayWritePolicies, useUser } from '../lib/user.ts';
import { CsvButton } from '../parts/csv-button.tsx';
import { complain, say } from '../parts/notices.tsx';
import { ParameterRemoval } from '../parts/removal.tsx';
import { ActionsTitle, Heading, Outdated, Page, Waiting } from '../parts/small.tsx';
import { useChosenVhost, VhostChoice } from '../parts/vhosts.tsx';
import { EditSchedule } from './schedules/edit-schedule.tsx';
import { definitionPath, type Place } from './schedules/schedule.ts';

/** Definitions change rarely, and there can be thousands. */
const BODIES_EVERY_MS = 60_000;
const BODY_SHOWN_MAX = 200;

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

const keyOf = ({ vhost, name }: { readonly vhost?: string; readonly name: string }) => JSON.stringify([vhost, name]);

export function SchedulesPage() {
  const mayChange = mayWritePolicies(useUser());
  const vhost = useChosenVhost();
  const list = usePolled(vhost === '' ? 'schedules' : at('schedules/:vhost', vhost));
  const { data, error } = list;
  const definitions = usePolled(mayChange ? at('parameters/:component', 'schedule') : undefined, BODIES_EVERY_MS);
  const bodies = new Map(definitions.data?.map(one => [keyOf(one), String(Object(one.value).body ?? '')]));
  const reload = (): void => {
    list.reload();
    definitions.reload();
  };
  const [edited, setEdited] = useState<Place | 'new' | undefined>();
  return (
    <Page>
      <Heading title="Schedules" note="Messages that are published at set times">
        <VhostChoice />
        {data !== undefined && data.length > 0 && <CsvButton name="schedules" columns={COLUMNS} rows={() => data} />}
        {mayChange && (
          <button type="button" class="primary" onClick={() => setEdited('new')}>
            New schedule…
          </button>
        )}
      </Heading>
      {data === undefined ? <Waiting error={error} /> : <Outdated error={error} />}
      {data?.length === 0 && <p class="empty">None yet.</p>}
      {data !== undefined && data.length > 0 && (
        <table class="plain stacks schedules">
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
              <tr key={keyOf(schedule)}>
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
                <td class="value">
                  {whereTo(schedule)}
                  <Body of={bodies.get(keyOf(schedule))} />
                </td>
                <td data-title="Last">{local(schedule.last)}</td>
                <td data-title="Next">
                  <NextTimes times={schedule.next} />
                </td>
                <td class="number whole">
                  {mayChange && <Buttons schedule={schedule} reload={reload} onEdit={() => setEdited(schedule)} />}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {edited !== undefined && (
        <EditSchedule
          schedule={edited === 'new' ? undefined : edited}
          onClose={() => setEdited(undefined)}
          onDone={reload}
        />
      )}
    </Page>
  );
}

/** An interval is the same in every time zone. */
function Times({ of: { times = '', zone } }: { readonly of: Schedule }) {
  if (times !== '' && !/ |^@/.test(times)) return <>every {times}</>;
  return (
    <>
      {times} {zone !== undefined && <small class="below">{zone}</small>}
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

/** The beginning of the body. The form has all of it. */
const Body = ({ of: body }: { readonly of: string | undefined }) =>
  body ? <small class="below">{body.slice(0, BODY_SHOWN_MAX)}</small> : null;

interface ButtonsProps {
  readonly schedule: Schedule;
  readonly reload: () => void;
  readonly onEdit: () => void;
}

function Buttons({ schedule, reload, onEdit }: ButtonsProps) {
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
      <button type="button" class="quiet" onClick={onEdit}>
        Change…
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
