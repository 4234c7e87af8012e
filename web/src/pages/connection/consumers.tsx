import type { ConsumerRow } from '../../../../src/http-api/clients.ts';
import { at } from '../../lib/api.ts';
import { usePolled } from '../../lib/polled.ts';
import { href } from '../../lib/route.ts';
import { lagColumns } from '../../parts/lag-columns.ts';
import { OUTCOME_COLUMNS } from '../../parts/outcome-columns.ts';
import { Count, HeldFor, Waiting } from '../../parts/small.tsx';
import { type Column, listed, Table } from '../../parts/table.tsx';
import { Suspension } from '../queue/why.tsx';

const HEIGHT_MAX = 480;

const COLUMNS: readonly Column<ConsumerRow>[] = [
  {
    title: 'Queue',
    widthMin: 110,
    cell: ({ queue: { vhost, name } }) => <a href={href(['queues', vhost, name])}>{name}</a>,
  },
  { title: 'Tag', widthMin: 100, from: 640, cell: ({ consumer_tag: tag }) => <span title={tag}>{tag}</span> },
  { title: 'Prefetch', width: 76, from: 560, isNumber: true, cell: ({ prefetch_count: prefetch }) => prefetch || '∞' },
  {
    title: 'Unacked',
    width: 76,
    isNumber: true,
    cell: ({ messages_unacknowledged: held }) => <Count of={held} />,
  },
  { title: 'Oldest', width: 100, from: 520, isNumber: true, cell: row => <HeldFor of={row} /> },
  ...OUTCOME_COLUMNS,
];

/** The queues from which a client receives messages, and the number of messages that it holds. */
export function ConsumersOf({ vhost, connection }: { readonly vhost: string; readonly connection: string }) {
  const { data, error } = usePolled(at('consumers/:vhost', vhost));
  const own = data?.filter(({ channel_details: details }) => details.connection_name === connection);
  const resting = own?.find(({ rests_until: until }) => until !== undefined);
  return (
    <section class="panel">
      <h2>Consumers</h2>
      {resting !== undefined && <Suspension consumer={resting} />}
      {own === undefined ? (
        <Waiting error={error} />
      ) : (
        <Table
          label="Consumers of a client"
          columns={[...COLUMNS, ...lagColumns(own)]}
          rows={listed(own)}
          keyOf={consumer => `${consumer.channel_details.name} ${consumer.consumer_tag}`}
          heightMax={HEIGHT_MAX}
          empty={<p>This connection has no consumers.</p>}
        />
      )}
    </section>
  );
}
