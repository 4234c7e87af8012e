import { useState } from 'preact/hooks';
import type { AuditEvent } from '../../../src/http-api/access.ts';
import { localTime } from '../lib/format.ts';
import { usePolled } from '../lib/polled.ts';
import { refine, useRoute } from '../lib/route.ts';
import { ColumnChoice } from '../parts/column-choice.tsx';
import { CsvButton } from '../parts/csv-button.tsx';
import { TextField } from '../parts/fields.tsx';
import { Heading, Outdated, Page, Waiting } from '../parts/small.tsx';
import { type Column, listed, Table } from '../parts/table.tsx';
import { useChosenVhost, VhostChoice } from '../parts/vhosts.tsx';

const COUNT = 100;
/** The maximum that the HTTP API returns at once. */
const COUNT_MAX = 1_000;

/** The fields that only some events have, such as the settings before and after a change. */
function detailsOf({ time: _, event: __, node: ___, user, address, protocol, vhost, object, ...details }: AuditEvent) {
  const texts = Object.entries(details).map(([name, value]) => `${name}: ${textOf(value)}`);
  return texts.join(', ');
}

const textOf = (value: unknown): string => (typeof value === 'string' ? value : JSON.stringify(value));

const COLUMNS: readonly Column<AuditEvent>[] = [
  { title: 'Time', width: 214, value: ({ time }) => new Date(time) },
  { title: 'Event', widthMin: 136, value: ({ event }) => event },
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

export function AuditPage() {
  const { query } = useRoute();
  const vhost = useChosenVhost();
  const [count, setCount] = useState(COUNT);
  const names = [...FILTERS, ...TIMES].map(([name]) => name);
  const wanted = Object.entries({ vhost, ...Object.fromEntries(names.map(name => [name, query[name] ?? ''])) });
  const search = new URLSearchParams(wanted.filter(([, value]) => value !== ''));
  const { data, error } = usePolled(`warren/audit?count=${count}&${search}`);
  const events = data?.events ?? [];
  return (
    <Page isFull>
      <Heading title="Audit trail" note="Changes, logins and refusals, the latest first">
        <VhostChoice />
        <ColumnChoice label="Events" columns={COLUMNS} />
        <CsvButton name="audit-trail" columns={COLUMNS} rows={() => events} />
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
          columns={COLUMNS}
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
    </Page>
  );
}
