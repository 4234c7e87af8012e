import type { MemberState } from '../../../broker/operators/cluster-state.ts';

/** The categories of an Erlang node's memory. Tools expect all of them; those without a counterpart here are 0. */
const CATEGORIES = [
  'connection_readers',
  'connection_writers',
  'connection_channels',
  'connection_other',
  'queue_procs',
  'queue_slave_procs',
  'quorum_queue_procs',
  'quorum_queue_dlx_procs',
  'stream_queue_procs',
  'stream_queue_replica_reader_procs',
  'stream_queue_coordinator_procs',
  'plugins',
  'metrics',
  'mgmt_db',
  'mnesia',
  'metadata_store',
  'quorum_ets',
  'metadata_store_ets',
  'other_ets',
  'code',
  'atom',
  'msg_index',
  'other_system',
  'allocated_unused',
  'reserved_unallocated',
] as const;

export function memoryJson({ facts }: MemberState) {
  if (facts === undefined) return { memory: 'not_available' as const };
  const { heapBytes, bufferBytes, residentBytes } = facts;
  const held = heapBytes + bufferBytes;
  return {
    memory: {
      ...Object.fromEntries(CATEGORIES.map(category => [category, 0])),
      other_proc: heapBytes,
      binary: bufferBytes,
      strategy: 'allocated',
      total: { erlang: held, rss: residentBytes ?? held, allocated: held },
    },
  };
}
