import type { Program } from '../bundle.ts';
import { CIRCUIT_MUTANTS } from './circuit-mutants.ts';
import { DEAD_LETTER_MUTANTS } from './dead-letter-mutants.ts';
import { DEDUPLICATION_MUTANTS } from './deduplication-mutants.ts';
import { EXPIRY_MUTANTS } from './expiry-mutants.ts';
import { FAILURE_MUTANTS } from './failure-mutants.ts';
import { GATE_MUTANTS } from './gate-mutants.ts';
import { HISTORY_MUTANTS } from './history-mutants.ts';
import { JOB_MUTANTS } from './job-mutants.ts';
import { LEASE_MUTANTS, LOST_END_MUTANTS } from './lease-mutants.ts';
import { LEFT_OVER_MUTANTS } from './left-over-mutants.ts';
import { LOST_SHARD_MUTANTS } from './lost-shard-mutants.ts';
import { GROUP_MUTANTS } from './message-group-mutants.ts';
import type { Mutant, Quarry } from './mutant.ts';
import { DISASTER_MUTANTS, LIMIT_MUTANTS, MOVE_MUTANTS, NODE_MUTANTS, REDRIVE_MUTANTS } from './node-mutants.ts';
import { RAFT_MUTANTS } from './raft-mutants.ts';
import { JOURNAL_MUTANTS, READ_ERROR_MUTANTS } from './read-error-mutants.ts';
import { READ_MUTANTS } from './read-mutants.ts';
import { REVERT_MUTANTS } from './revert-mutants.ts';
import { SERVICE_MUTANTS } from './service-mutants.ts';
import { SETTINGS_MUTANTS } from './settings-mutants.ts';
import { STORAGE_MUTANTS } from './storage-mutants.ts';
import { STREAM_MUTANTS } from './stream-mutants.ts';
import { TRACKING_MUTANTS } from './tracking-mutants.ts';
import { WORKLOAD_MUTANTS } from './workload-mutants.ts';
import { WORLD_MUTANTS } from './world-mutants.ts';

const noticedBy = (program: Program, mutants: readonly Mutant[]): Quarry[] =>
  mutants.map(mutant => ({ ...mutant, program }));

export const MUTANTS: readonly Quarry[] = [
  ...noticedBy('test/standalone/simulate.ts', [
    ...RAFT_MUTANTS,
    ...STORAGE_MUTANTS,
    ...WORLD_MUTANTS,
    ...WORKLOAD_MUTANTS,
    ...EXPIRY_MUTANTS,
    ...STREAM_MUTANTS,
    ...LEFT_OVER_MUTANTS,
    ...DEAD_LETTER_MUTANTS,
    ...SETTINGS_MUTANTS,
    ...DEDUPLICATION_MUTANTS,
    ...GROUP_MUTANTS,
    ...HISTORY_MUTANTS,
    ...FAILURE_MUTANTS,
    ...CIRCUIT_MUTANTS,
    ...TRACKING_MUTANTS,
  ]),
  ...noticedBy('test/standalone/simulate-nodes.ts', NODE_MUTANTS),
  ...noticedBy('test/standalone/simulate-redrives.ts', REDRIVE_MUTANTS),
  ...noticedBy('test/standalone/simulate-services.ts', SERVICE_MUTANTS),
  ...noticedBy('test/standalone/simulate-moves.ts', MOVE_MUTANTS),
  ...noticedBy('test/standalone/simulate-limits.ts', LIMIT_MUTANTS),
  ...noticedBy('test/standalone/simulate-leases.ts', LEASE_MUTANTS),
  ...noticedBy('test/standalone/simulate-reads.ts', READ_MUTANTS),
  ...noticedBy('test/standalone/simulate-lost-ends.ts', LOST_END_MUTANTS),
  ...noticedBy('test/standalone/simulate-lost-shards.ts', LOST_SHARD_MUTANTS),
  ...noticedBy('test/standalone/simulate-disasters.ts', DISASTER_MUTANTS),
  ...noticedBy('test/standalone/simulate-journal.ts', JOURNAL_MUTANTS),
  ...noticedBy('test/standalone/simulate-read-errors.ts', READ_ERROR_MUTANTS),
  ...noticedBy('test/standalone/simulate-reverts.ts', REVERT_MUTANTS),
  ...noticedBy('test/standalone/simulate-gate.ts', GATE_MUTANTS),
  ...noticedBy('test/standalone/simulate-jobs.ts', JOB_MUTANTS),
];
