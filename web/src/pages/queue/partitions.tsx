import { amountOf, type PartitionRow } from '../../lib/counts.ts';
import { nodeName } from '../../lib/format.ts';
import { Count } from '../../parts/small.tsx';
import { type Column, listed, Table } from '../../parts/table.tsx';

const HEIGHT_MAX = 320;

const COLUMNS: readonly Column<PartitionRow>[] = [
  { title: 'Shard', width: 80, isNumber: true, cell: ({ shard }) => shard },
  { title: 'Leader', cell: ({ node }) => (node === undefined ? 'none' : nodeName(node)) },
  { title: 'State', width: 96, cell: ({ state }) => state },
  {
    title: 'Ready',
    width: 96,
    isNumber: true,
    cell: partition => <Count of={amountOf(partition, 'messages_ready')} />,
  },
  {
    title: 'Unacknowledged',
    width: 130,
    isNumber: true,
    cell: partition => <Count of={amountOf(partition, 'messages_unacknowledged')} />,
  },
];

/** The partitions of a queue with `x-parts`. */
export const Partitions = ({ parts }: { readonly parts: readonly PartitionRow[] }) => (
  <section class="panel">
    <h2>Partitions</h2>
    <Table
      label="Partitions"
      columns={COLUMNS}
      rows={listed(parts)}
      keyOf={({ shard }) => String(shard)}
      heightMax={HEIGHT_MAX}
      empty={<p>The queue has no partitions.</p>}
    />
  </section>
);
