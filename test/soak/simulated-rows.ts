import { GUARANTEE, program, project, type Row, tests, times } from './row.ts';

/** Rows without real nodes: the simulators, the random tests and the mutants. */
export const SIMULATED: readonly Row[] = [
  {
    name: 'simulate',
    shows: 'Raft, the journal and the shards under random faults of simulated networks, disks and clocks',
    paths: GUARANTEE,
    short: [program('simulate --seed $SEED --minutes 0.5 --swarm harsh')],
    full: [program('simulate --seed $SEED --minutes 10')],
    release: 'full',
  },
  {
    name: 'simulate-nodes',
    shows:
      'random faults in whole nodes with simulated networks, disks and clocks; every second run upgrades from the version of the previous release',
    paths: GUARANTEE,
    short: [program('simulate-nodes --seed $SEED --runs 1')],
    full: [program('simulate-nodes --seed $SEED --runs 50')],
    release: 'full',
  },
  {
    name: 'simulate-journal',
    shows:
      'the journal against its model, with crashes, failed syncs, full disks and read errors: nothing acknowledged is missing without a mark of damage',
    paths: GUARANTEE,
    short: [program('simulate-journal --seed $SEED --runs 100')],
    full: [program('simulate-journal --seed $SEED --runs 2000')],
    release: 'full',
  },
  {
    name: 'simulate-read-errors',
    shows:
      'disks of one, three or five nodes fail to read, temporarily or permanently, at starts and during deliveries, in the simulator: no confirmed message is lost',
    paths: GUARANTEE,
    short: [program('simulate-read-errors --seed $SEED --runs 4')],
    full: [program('simulate-read-errors --seed $SEED --runs 200')],
    release: 'full',
  },
  {
    name: 'simulate-reverts',
    shows:
      'disks of three or five nodes are reverted to snapshots while nodes fail, in the simulator: no confirmed message is lost outside the cases that the manual names, and no whole disk is called outdated',
    paths: GUARANTEE,
    short: [program('simulate-reverts --seed $SEED --runs 4')],
    full: [program('simulate-reverts --seed $SEED --runs 500')],
    release: 'full',
  },
  {
    name: 'simulate-gate',
    shows: 'settings that hold deliveries back against the ways into a shard: a worker gets what the manual promises',
    paths: GUARANTEE,
    short: [program('simulate-gate --seed $SEED --runs 200')],
    full: [program('simulate-gate --seed $SEED --runs 2000')],
  },
  {
    name: 'simulate-jobs',
    shows:
      'customers, workers, bad jobs, outages, deploys, failovers and moves on the queue that the manual recommends: good jobs are done, and bad ones are dead-lettered',
    paths: GUARANTEE,
    short: [program('simulate-jobs --seed $SEED --runs 10')],
    full: [program('simulate-jobs --seed $SEED --runs 200')],
  },
  {
    name: 'simulate-moves',
    shows:
      'queues with random settings move, change their partitions and get policies while nodes fail, in the simulator: each change ends, each message that is due is delivered, and none is lost, repeated or out of order',
    paths: GUARANTEE,
    short: [program('simulate-moves --seed $SEED --runs 1')],
    full: [program('simulate-moves --seed $SEED --runs 20')],
    release: 'full',
  },
  {
    name: 'simulate-limits',
    shows:
      'queues share a limit while nodes fail, in the simulator: clients never have more messages than it allows, and work goes on',
    paths: GUARANTEE,
    short: [program('simulate-limits --seed $SEED --runs 1')],
    full: [program('simulate-limits --seed $SEED --runs 10')],
  },
  {
    name: 'simulate-leases',
    shows:
      'leases with groups, shared limits, circuit breakers, cancels, moves and snapshots while nodes and workers fail, in the simulator: no job has two holders, and the lease of a dead worker ends in time',
    paths: GUARANTEE,
    short: [program('simulate-leases --seed $SEED --runs 2')],
    full: [program('simulate-leases --seed $SEED --runs 30')],
  },
  {
    name: 'simulate-reads',
    shows:
      'reads of job states among acknowledgements, expiries, handovers, partitions and a recovery, in the simulator: each answer is linearizable, and none comes without a majority',
    paths: GUARANTEE,
    short: [program('simulate-reads --seed $SEED --runs 5')],
    full: [program('simulate-reads --seed $SEED --runs 100')],
  },
  {
    name: 'simulate-lost-ends',
    shows:
      'workers with leases outlive failovers, forced switchovers, recoveries, restores and older disks, in the simulator: no job is done, has failed, or has a step without a run of its own',
    paths: GUARANTEE,
    short: [program('simulate-lost-ends --seed $SEED --runs 6')],
    full: [program('simulate-lost-ends --seed $SEED --runs 120')],
  },
  {
    name: 'simulate-lost-shards',
    shows:
      'shards of five nodes lose their majority, and an operator recovers them, in the simulator: also twice, interrupted, and while the old replicas return; only what the command has announced is lost',
    paths: GUARANTEE,
    short: [program('simulate-lost-shards --seed $SEED --runs 1')],
    full: [program('simulate-lost-shards --seed $SEED --runs 20')],
    release: 'full',
  },
  {
    name: 'simulate-disasters',
    shows:
      'a site fails at a random moment while clients work in chains, and its standby is promoted, in the simulator: no job or follow-up is missing; then an operator repeats, interrupts and cancels switchovers while nodes restart and the link fails: the sites never confirm together, nothing is lost, and one site comes back',
    paths: `${GUARANTEE} src/admin/collect/switchover.ts`,
    short: [program('simulate-disasters --seed $SEED --runs 1')],
    full: [program('simulate-disasters --seed $SEED --runs 20')],
    release: 'full',
  },
  {
    name: 'simulate-redrives',
    shows: 'a bulk operation moves messages of a queue in two shards while its node is lost, in the simulator',
    paths: `${GUARANTEE} src/services/redrive src/services/task src/services/task-controller.ts src/services/pump
      src/admin/tasks`,
    short: [program('simulate-redrives --seed $SEED --runs 1')],
    full: [program('simulate-redrives --seed $SEED --runs 10')],
  },
  {
    name: 'simulate-services',
    shows:
      'a schedule, a shovel, a delayed exchange, dead letters and a redrive while one, two or all nodes stall, are cut off and restart, in the simulator: all that was due arrives within a minute after the faults',
    paths: `${GUARANTEE} src/services/singleton src/services/schedules src/services/pump src/services/ends
      src/services/shovel* src/services/redrive src/admin/collect/due-* src/admin/collect/stall-watch.ts`,
    short: [program('simulate-services --seed $SEED --runs 2')],
    full: [program('simulate-services --seed $SEED --runs 500')],
  },
  {
    name: 'properties',
    shows: 'the property tests with many more runs than in `npm test`',
    paths: `${GUARANTEE} src/protocols/grpc test/unit`,
    short: [times(1, tests('property'))],
    full: [times(10, project('units')), times(10, project('slow-units'))],
    release: 'full',
  },
  {
    name: 'short-properties',
    shows: '`npm run properties`: a minute of `simulate` and `simulate-journal`, reported by promise',
    paths: GUARANTEE,
    short: [program('short-properties --seed $SEED')],
  },
  {
    name: 'simulation-tests',
    shows: 'the test files of the simulator with more runs than in `.ci/run`, and those that it leaves out',
    paths: `${GUARANTEE} src/services src/admin`,
    short: [times(0.3, tests('simulation/shards', 'new-runs')), project('slow-simulation')],
    full: [times(5, tests('simulation'))],
    release: 'full',
  },
  {
    name: 'mutants',
    shows: 'a recorded seed or test notices each mutant, a build that breaks one rule on purpose',
    paths: `${GUARANTEE} test/simulation src/services`,
    short: [program('mutants --seed $SEED --sample 2')],
    full: [program('mutants')],
    release: 'full',
  },
];
