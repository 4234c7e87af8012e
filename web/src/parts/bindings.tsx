import { useState } from 'preact/hooks';
import type { PathTo } from '../../../src/http-api/paths.ts';
import type { BindingRow } from '../../../src/http-api/topology.ts';
import { useAccess, useMayReach } from '../lib/access.ts';
import { api, at } from '../lib/api.ts';
import { rate, valueText } from '../lib/format.ts';
import { usePolled } from '../lib/polled.ts';
import { href } from '../lib/route.ts';
import { rateOf } from '../lib/rows.ts';
import { CsvButton } from './csv-button.tsx';
import { FormDialog } from './dialog.tsx';
import { AreaField, ChoiceField, objectOf, TextField } from './fields.tsx';
import { say } from './notices.tsx';
import { Removal } from './removal.tsx';
import { Waiting } from './small.tsx';
import { type Column, listed, Table } from './table.tsx';

const HEIGHT_MAX = 400;
const EVERY_MS = 10_000;

export const exchangeTitle = (name: string): string => name || '(default)';

/** The address of the finished trace of a message. */
export const traceHref = (vhost: string, exchange: string, key: string): string =>
  href(['trace', vhost], { exchange: exchange || 'amq.default', key, ask: '1' });

export const exchangeHref = (vhost: string, name: string): string => href(['exchanges', vhost, name || 'amq.default']);

/** The default exchange binds each queue by its name, and this cannot be changed. */
const isFixed = ({ source }: BindingRow): boolean => source === '';

const pathBetween = ({ vhost, source, destination, destination_type: type }: BindingRow): string =>
  at(`bindings/:vhost/e/:source/${type === 'queue' ? 'q' : 'e'}/:destination`, vhost, source, destination);

/** A browser would read the key `.` as a part of the path. The node decodes a key twice, so it can be written with an escape. */
const escapedKey = ({ properties_key: key }: BindingRow): string => key.replaceAll('.', '%2E');

const bind = (row: BindingRow) =>
  api('POST', pathBetween(row), { routing_key: row.routing_key, arguments: row.arguments });

interface UnbindProps {
  readonly row: BindingRow;
  readonly onClose: () => void;
  readonly onDone: () => void;
}

function Unbind({ row, onClose, onDone }: UnbindProps) {
  const { vhost, source, destination, destination_type: type, routing_key: key } = row;
  const { data: exchange } = usePolled(`${at('exchanges/:vhost/:exchange', vhost, source)}?columns=message_stats`);
  const end =
    type === 'queue'
      ? at('queues/:vhost/:queue', vhost, destination)
      : at('exchanges/:vhost/:exchange', vhost, destination);
  const { data: target } = usePolled(`${end}?columns=message_stats`);
  const into = rateOf(target?.message_stats, type === 'queue' ? 'publish' : 'publish_in');
  return (
    <Removal
      title={`Unbind ${destination} from ${source}?`}
      action="Unbind"
      remove={() => api('DELETE', `${pathBetween(row)}${at('/:key', escapedKey(row))}`)}
      done={`Removed the binding from ${source} to ${destination}.`}
      restore={() => bind(row)}
      onClose={onClose}
      onDone={onDone}
    >
      <p>
        Now <b>{source}</b> gets {rate(rateOf(exchange?.message_stats, 'publish_in'))} messages per second, and{' '}
        <b>{destination}</b> gets {rate(into)}, from all its bindings.
      </p>
      <p>
        From then on messages{' '}
        {key === '' ? (
          'of this binding'
        ) : (
          <>
            with the routing key <b>{key}</b>
          </>
        )}{' '}
        no longer take this route. Messages without another route are dropped, or sent to the alternate exchange.
      </p>
    </Removal>
  );
}

interface UnbindButtonProps {
  readonly row: BindingRow;
  readonly shows: 'source' | 'destination';
  readonly onPress: () => void;
}

/** Unbinding needs the permission to read from the source and to write to the destination. */
function UnbindButton({ row, shows, onPress }: UnbindButtonProps) {
  const may = useAccess(row.vhost, row[shows]);
  if (!(shows === 'source' ? may.read : may.write)) return null;
  return (
    <button type="button" class="quiet" onClick={onPress}>
      Unbind…
    </button>
  );
}

interface BindingsProps {
  readonly title: string;
  /** The path of the list in the HTTP API. */
  readonly path: PathTo<'GET', readonly BindingRow[]>;
  /** The end that the list shows; the other one is the subject of the page. */
  readonly shows: 'source' | 'destination';
  readonly empty: string;
  /** Whether the user may bind and unbind the other end. */
  readonly mayChange: boolean;
  readonly ends?: Omit<BindProps, 'onClose' | 'onDone'>;
}

export function BindingList({ title, path, shows, empty, mayChange, ends }: BindingsProps) {
  const { data, error, reload } = usePolled(path, EVERY_MS);
  const [isBinding, setBinding] = useState(false);
  const [unbound, setUnbound] = useState<BindingRow | undefined>();
  const mayReachOthers = useMayReach(ends?.vhost ?? '', shows === 'source' ? 'read' : 'write');
  const end: Column<BindingRow> =
    shows === 'source'
      ? {
          title: 'From exchange',
          value: ({ source }) => exchangeTitle(source),
          cell: ({ vhost, source }) => <a href={exchangeHref(vhost, source)}>{exchangeTitle(source)}</a>,
        }
      : {
          title: 'To',
          value: ({ destination, destination_type: type }) =>
            `${destination}${type === 'exchange' ? ' (exchange)' : ''}`,
          cell: ({ vhost, destination, destination_type: type }) => (
            <a href={type === 'queue' ? href(['queues', vhost, destination]) : exchangeHref(vhost, destination)}>
              {destination} {type === 'exchange' && <small>exchange</small>}
            </a>
          ),
        };
  const columns: readonly Column<BindingRow>[] = [
    end,
    { title: 'Routing key', value: ({ routing_key: key }) => key },
    {
      title: 'Arguments',
      from: 480,
      value: ({ arguments: given }) =>
        Object.entries(given)
          .map(([name, value]) => `${name}: ${valueText(value)}`)
          .join(', '),
    },
    {
      title: '',
      width: 96,
      cell: row =>
        isFixed(row) || !mayChange ? null : <UnbindButton row={row} shows={shows} onPress={() => setUnbound(row)} />,
    },
  ];
  return (
    <section class="panel">
      <h2>
        {title}
        {ends !== undefined && mayChange && mayReachOthers && (
          <button type="button" class="quiet" onClick={() => setBinding(true)}>
            Add…
          </button>
        )}
        {data !== undefined && data.length > 0 && (
          <CsvButton name="bindings" columns={columns} rows={() => data} isQuiet />
        )}
      </h2>
      {data === undefined ? (
        <Waiting error={error} />
      ) : (
        <Table
          label={title}
          columns={columns}
          rows={listed(data)}
          keyOf={row => JSON.stringify([row.source, row.destination_type, row.destination, row.properties_key])}
          heightMax={HEIGHT_MAX}
          empty={<p>{empty}</p>}
        />
      )}
      {isBinding && ends !== undefined && <Bind {...ends} onClose={() => setBinding(false)} onDone={reload} />}
      {unbound !== undefined && <Unbind row={unbound} onClose={() => setUnbound(undefined)} onDone={reload} />}
    </section>
  );
}

interface BindProps {
  readonly vhost: string;
  /** The known end; the form asks for the other one. */
  readonly queue?: string;
  readonly exchange?: string;
  readonly onClose: () => void;
  readonly onDone: () => void;
}

const KINDS = [
  ['queue', 'Queue'],
  ['exchange', 'Exchange'],
] as const;

function Bind({ vhost, queue, exchange, onClose, onDone }: BindProps) {
  const [other, setOther] = useState('');
  const [type, setType] = useState('queue');
  const [routingKey, setRoutingKey] = useState('');
  const [given, setGiven] = useState('');
  const run = async (): Promise<void> => {
    const row = {
      vhost,
      source: exchange ?? other,
      destination: queue ?? other,
      destination_type: queue === undefined ? (type as 'queue') : 'queue',
      routing_key: routingKey,
      arguments: objectOf(given, 'Arguments'),
    } as BindingRow;
    await bind(row);
    onDone();
    say(`Bound ${row.source} to ${row.destination}.`);
  };
  return (
    <FormDialog title={`Bind ${queue ?? exchange}`} action="Bind" run={run} onClose={onClose}>
      {queue === undefined && <ChoiceField label="Destination type" value={type} onChange={setType} options={KINDS} />}
      <TextField
        label={queue === undefined ? 'Name' : 'From exchange'}
        value={other}
        onChange={setOther}
        isRequired
        hasFocus
      />
      <TextField
        label="Routing key"
        value={routingKey}
        onChange={setRoutingKey}
        hint="In a topic exchange, * matches one word and # any number of words."
      />
      <AreaField
        label="Arguments"
        rows={2}
        value={given}
        onChange={setGiven}
        hint='For headers exchanges, such as {"x-match": "all", "type": "report"}'
      />
    </FormDialog>
  );
}
