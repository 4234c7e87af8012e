import { availableParallelism } from 'node:os';
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config';
import { emptySelection } from './test/harness/empty-selection.ts';
import { firstErrors } from './test/harness/first-errors.ts';
import { SLOW_CLUSTERS, SLOW_SIMULATIONS, SLOW_UNITS } from './test/slow-files.ts';

/** They start other programs, and build the whole installation. */
const INSTALLATION = ['test/unit/installation.test.ts', 'test/unit/deploy/manifests.test.ts'];
/** A real cluster with a client of each protocol. */
const PROTOCOLS = ['test/shared-cluster/{amqplib,every-protocol}.test.ts'];

/** It counts turns of event loops, and nodes that wait for a core take more of them. */
const WORK = ['test/own-cluster/work-per-message.test.ts'];

/** A follower must catch up while 9 MB arrive each second, which a share of a small machine cannot do. */
const HEAVY_LOAD = ['test/own-cluster/cluster.test.ts'];

/** Its fake timers would drop the callbacks of the nodes that other files leave running in their process. */
const FAKE_TIMERS = ['test/own-cluster/client-habits.test.ts'];

/** It measures the memory of its process, in which other files would leave their modules and buffers. */
const MEMORY = ['test/unit/node/health/process-memory.test.ts'];

/** They run a second time, with three parts in each queue that can have them. */
const IN_PARTS = [
  'test/shared-cluster/{amqp10,amqp10-behaviour,annotations,browsing,deduplication,failure-reasons,frameworks}.test.ts',
  'test/shared-cluster/{groups,large-messages,published-again,push,delayed-messages,stomp}.test.ts',
];

/** Tests run much code for a short time. Without inlining, V8 spends half as much on compiling it. */
const SHORT_LIVED = ['--no-turbo-inlining'];

/**
 * Without isolation, files share a process, the modules that it has read, and the cluster of `RunningCluster.shared`. Projects run in
 * the order of their names: those with the longest files come first.
 */
const project = (
  name: string,
  include: readonly string[],
  { exclude = [] as readonly string[], isAlone = false, waits = false, setupFiles = [] as readonly string[] } = {},
): TestProjectInlineConfiguration => ({
  extends: true,
  test: {
    name,
    include: [...include],
    exclude: [...exclude],
    setupFiles: [...setupFiles],
    isolate: isAlone,
    // Tests of real clusters wait for half of their time.
    ...(waits && { maxWorkers: 2 * availableParallelism(), sequence: { groupOrder: 1 } }),
    ...(isAlone && { maxWorkers: 1, sequence: { groupOrder: 2 } }),
  },
});

export default defineConfig({
  test: {
    // No expected durations: a loaded machine is no failure. These end tests that hang.
    testTimeout: 300_000,
    hookTimeout: 300_000,
    expect: { poll: { timeout: 120_000 } },
    setupFiles: ['test/harness/overwritten-memory.ts', 'test/harness/property-defaults.ts'],
    // No test mocks a module, so Node.js loads them itself. Vite's module runner takes a quarter more CPU.
    experimental: { viteModuleRunner: false, nodeLoader: false },
    execArgv: SHORT_LIVED,
    pool: 'forks',
    maxWorkers: availableParallelism(),
    reporters: [process.env.TEST_REPORTER ?? 'default', firstErrors, emptySelection],
    slowTestThreshold: 60_000,
    // Each failed test can have waited for two minutes.
    bail: 10,
    projects: [
      // `npm test`
      project('units', ['test/*.test.ts', 'test/{contract,property,scenario,unit}/**/*.test.ts'], {
        exclude: [...INSTALLATION, ...MEMORY, ...SLOW_UNITS],
      }),
      project('protocols', PROTOCOLS),
      project('memory', MEMORY, { isAlone: true }),
      // `npm run test:ci`
      project('installation', INSTALLATION),
      project('simulation', ['test/simulation/**/*.test.ts'], { exclude: SLOW_SIMULATIONS }),
      project('slow-units', SLOW_UNITS),
      project('own-cluster', ['test/own-cluster/**/*.test.ts'], {
        exclude: [...WORK, ...HEAVY_LOAD, ...FAKE_TIMERS, ...SLOW_CLUSTERS],
        waits: true,
      }),
      project('shared-cluster', ['test/shared-cluster/**/*.test.ts'], { exclude: PROTOCOLS, waits: true }),
      project('work', [...WORK, ...HEAVY_LOAD, ...FAKE_TIMERS], { isAlone: true }),
      project('releases', ['test/releases/**/*.test.ts'], { waits: true }),
      // `npm run soak`
      project('slow-simulation', SLOW_SIMULATIONS),
      project('slow-clusters', SLOW_CLUSTERS, { waits: true }),
      project('parts', IN_PARTS, { setupFiles: ['test/harness/three-parts.ts'] }),
      project('serial', ['test/serial/**/*.test.ts'], { isAlone: true }),
      project('databases', ['test/databases/**/*.test.ts'], { isAlone: true }),
      project('page', ['test/page/**/*.test.ts'], { isAlone: true }),
    ],
  },
});
