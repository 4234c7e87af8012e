import { useState } from 'preact/hooks';
import type { AuditPage as AuditAnswer, AuditEvent } from '../../../src/http-api/access.ts';
import { api } from '../lib/api.ts';
import { dateTime, localTime, valueText } from '../lib/format.ts';
import { usePolled } from '../lib/polled.ts';
import { refine, useRoute } from '../lib/route.ts';
import { ColumnChoice } from '../parts/column-choice.tsx';
import { CsvButton } from '../parts/csv-button.tsx';
import { Dialog } from '../parts/dialog.tsx';
import { TextField } from '../parts/fields.tsx';
import { Heading, Outdated, Page, Waiting } from '../parts/small.tsx';
import { type Column, listed, Table } from '../parts/table.tsx';
import { useChosenVhost, VhostChoice } from '../parts/vhosts.tsx';

const COUNT = 100;
/** The maximum that the HTTP API returns at once. */
const COUNT_MAX = 1_000;

/** The fields that only some events have, such as the settings before and after a change. */
function detailsOf({ time: _, event: __, node: ___, user, address, protocol, vhost, object, ...details }: AuditEvent) {
  const texts = Object.entries(details).map(([name, value]) => `${name}: ${valueText(value)}`);
  return texts.join(', ');
}

const columnsFor = (open: (event: AuditEvent) => void): readonly Column<AuditEvent>[] => [
  { title: 'Time', width: 214, from: 500, value: ({ time }) => new Date(time) },
  {
    title: 'Event',
    widthMin: 136,
    value: ({ event }) => event,
    cell: row => (
      <button type="button" class="in-cell" aria-haspopup="dialog" onClick={() => open(row)}>
        {row.event}
      </button>
    ),
  },
  { title: 'User', widthMin: 68, value: ({ user }) => user },
  { title: 'Address', width: 130, from: 1_000, value: ({ address }) => address },
  { title: 'Protocol', width: 80, from: 1_100, value: ({ protocol }) => protocol },
  { title: 'Virtual host', width: 110, from: 1_200, value: ({ vhost }) => vhost },
  { title: 'Object', widthMin: 100, value: ({ object }) => object },
  { title: 'Details', widthMin: 200, from: 700, value: detailsOf },
  { title: 'Node', width: 110, isExtra: true, value: ({ node }) => node },
];

const FILTERS = [
  ['user', 'User', 'alice'],
  ['object', 'Object', 'a queue, a user, …'],
  ['event', 'Event', 'queue.*'],
] as const;

const TIMES = [
  ['since', 'Since'],
  ['until', 'Until'],
] as const;

/** Requests all events that match the filters, page by page. */
async function everyEvent(search: URLSearchParams): Promise<readonly AuditEvent[]> {
  const events: AuditEvent[] = [];
  let before: number | undefined;
  do {
    const page: AuditAnswer = await api('GET', `warren/audit?count=${COUNT_MAX}&before=${before ?? ''}&${search}`);
    events.push(...page.events);
    before = page.next;
  } while (before !== undefined);
  return events;
}

/** All fields of an event, for which its row has no room. */
function EventDetails({
  of: { event, time, ...fields },
  onClose,
}: {
  readonly of: AuditEvent;
  readonly onClose: () => void;
}) {
  return (
    <Dialog title={event} onClose={onClose}>
      <dl class="event">
        {Object.entries({ time: dateTime(Date.parse(time)), ...fields }).map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{typeof value === 'object' ? <pre>{JSON.stringify(value, null, 2)}</pre> : value}</dd>
          </div>
        ))}
      </dl>
    </Dialog>
  );
}

export function AuditPage() {
  const { query } = useRoute();
  const vhost = useChosenVhost();
  const [count, setCount] = useState(COUNT);
  const [opened, setOpened] = useState<AuditEvent | undefined>();
  const columns = columnsFor(setOpened);
  const names = [...FILTERS, ...TIMES].map(([name]) => name);
  const wanted = Object.entries({ vhost, ...Object.fromEntries(names.map(name => [name, query[name] ?? ''])) });
  const search = new URLSearchParams(wanted.filter(([, value]) => value !== ''));
  const { data, error } = usePolled(`warren/audit?count=${count}&${search}`);
  const events = data?.events ?? [];
  return (
    <Page isFull>
      <Heading title="Audit trail" note="Changes, logins and refusals, the latest first">
        <VhostChoice />
        <ColumnChoice label="Events" columns={columns} />
        <CsvButton name="audit-trail" columns={columns} rows={() => everyEvent(search)} />
      </Heading>
      <form class="search" aria-label="Find events" onSubmit={event => event.preventDefault()}>
        {FILTERS.map(([name, label, placeholder]) => (
          <TextField
            key={name}
            label={label}
            placeholder={placeholder}
            value={query[name] ?? ''}
            onChange={value => refine({ [name]: value })}
          />
        ))}
        {TIMES.map(([name, label]) => (
          <TextField
            key={name}
            label={label}
            type="datetime-local"
            value={query[name] ? localTime(Number(query[name])) : ''}
            onChange={text => refine({ [name]: text === '' ? '' : String(new Date(text).getTime()) })}
          />
        ))}
      </form>
      {data === undefined ? <Waiting error={error} /> : <Outdated error={error} />}
      {data !== undefined && (
        <Table
          label="Events"
          columns={columns}
          rows={listed(events)}
          keyOf={event => JSON.stringify(event)}
          empty={
            data.enabled ? (
              <p>
                No event matches. Logins, refusals and reads are recorded only if <code>audit.keep</code> is set.
              </p>
            ) : (
              <p>
                This node stores no events, because its configuration has an empty <code>audit.keep</code>. Write{' '}
                <code>{'audit: { keep: 90D }'}</code>, or remove the setting to keep changes for 14 days.
              </p>
            )
          }
        />
      )}
      {data?.next !== undefined && count < COUNT_MAX && (
        <p>
          <button type="button" onClick={() => setCount(COUNT_MAX)}>
            Show earlier events
          </button>
        </p>
      )}
      {data?.next !== undefined && count === COUNT_MAX && (
        <p class="note">For earlier events, set Until. The CSV file has all events that match.</p>
      )}
      {opened !== undefined && <EventDetails of={opened} onClose={() => setOpened(undefined)} />}
    </Page>
  );
}
