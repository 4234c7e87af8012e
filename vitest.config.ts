import { availableParallelism } from 'node:os';
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config';
import { firstErrors } from './test/harness/first-errors.ts';

/** They start other programs, and build the whole installation. */
const INSTALLATION = ['test/unit/installation.test.ts', 'test/unit/deploy/manifests.test.ts'];
/** Runs of the simulator that are short. */
const RECORDED = ['mutants/mutant-patches', 'shards/new-runs', 'shards/recorded-logs', 'nodes/recorded-nodes'].map(
  name => `test/simulation/${name}.test.ts`,
);

/** Each takes more than ten seconds. The slow tests of Raft, the storage and the queue machine stay in `npm test`. */
const SLOW = [
  'test/shared-cluster/{conversations,job-state,last-input,message-search,outages,push,replay,spans}.test.ts',
];
/** They block their process for longer than a lease, so they must not share it with the nodes of `RunningCluster.shared`. */
const SLOW_UNITS = [
  'test/property/{job-promises,needed-releases}.test.ts',
  'test/unit/queue/state/canary-deployment.test.ts',
];

/** It counts turns of event loops, and nodes that wait for a core take more of them. */
const WORK = ['test/own-cluster/work-per-message.test.ts'];

/** They run a second time, with three parts in each queue that can have them. */
const IN_PARTS = [
  'test/shared-cluster/{amqp10,amqp10-behaviour,annotations,browsing,deduplication,failure-reasons,frameworks}.test.ts',
  'test/shared-cluster/{groups,large-messages,published-again,push,delayed-messages,stomp}.test.ts',
];

/**
 * Without isolation, files share a process, the modules that it has read, and the cluster of `RunningCluster.shared`. Projects run in
 * the order of their names: those with the longest files come first.
 */
const project = (
  name: string,
  include: readonly string[],
  { exclude = [] as readonly string[], isAlone = false, setupFiles = [] as readonly string[] } = {},
): TestProjectInlineConfiguration => ({
  extends: true,
  test: {
    name,
    include: [...include],
    exclude: [...exclude],
    setupFiles: [...setupFiles],
    isolate: isAlone,
    ...(isAlone && { maxWorkers: 1, sequence: { groupOrder: 1 } }),
  },
});

export default defineConfig({
  test: {
    // No expected durations: a loaded machine is no failure. These end tests that hang.
    testTimeout: 300_000,
    hookTimeout: 300_000,
    expect: { poll: { timeout: 120_000 } },
    setupFiles: ['test/harness/overwritten-memory.ts'],
    pool: 'forks',
    maxWorkers: availableParallelism(),
    reporters: ['default', firstErrors],
    slowTestThreshold: 60_000,
    projects: [
      // `npm test`
      project('shared-cluster', ['test/shared-cluster/**/*.test.ts'], { exclude: SLOW }),
      project('recorded', RECORDED),
      project('units', ['test/*.test.ts', 'test/{contract,paper,property,scenario,unit}/**/*.test.ts'], {
        exclude: [...INSTALLATION, ...SLOW_UNITS],
      }),
      // `npm run test:ci`
      project('releases', ['test/releases/**/*.test.ts']),
      project('own-cluster', ['test/own-cluster/**/*.test.ts'], { exclude: WORK }),
      project('slow', SLOW),
      project('slow-units', SLOW_UNITS),
      project('work', WORK, { isAlone: true }),
      project('simulated-nodes', ['test/simulation/nodes/**/*.test.ts'], { exclude: RECORDED }),
      project('installation', INSTALLATION),
      project('simulated-shards', ['test/simulation/{mutants,shards}/**/*.test.ts'], { exclude: RECORDED }),
      // Only `npm run test:all` runs all of the following ones.
      project('parts', IN_PARTS, { setupFiles: ['test/harness/three-parts.ts'] }),
      // `npm run test:faults` and `npm run test:page`: one file after the other, with the machine for itself.
      project('serial', ['test/serial/**/*.test.ts'], { isAlone: true }),
      // `npm run test:databases`
      project('databases', ['test/databases/**/*.test.ts'], { isAlone: true }),
      project('page', ['test/page/**/*.test.ts'], { isAlone: true }),
    ],
  },
});
