// Runs a tool of maintainers by its name: `npm run tool -- soak --minutes 30`. Without a name, it lists the tools.

import { spawnSync } from 'node:child_process';

const PROMISES =
  'biome lint --config-path biome-promises.json --only=nursery/noFloatingPromises --only=nursery/noMisusedPromises .';

/** The `commands` of a tool run first, in a shell. Its `script` is the arguments of `run.mjs`, and gets the options. */
const TOOLS = new Map(
  Object.entries({
    format: { about: 'formats all files', commands: ['biome check --write .'] },
    lint: { about: 'runs all rules of the linter', commands: ['biome check .', PROMISES] },
    'lint-promises': { about: 'runs only the rules on promises', commands: [PROMISES] },
    typecheck: { about: 'checks the types', commands: ['tsc -p tsconfig.json', 'tsc -p web/tsconfig.json'] },
    'test-ci': { about: 'runs the slow tests, and simulated and real clusters', script: ['run-tests', 'ci'] },
    soak: { about: 'runs the checks that .ci/run leaves out', script: ['soak'] },
    generate: { about: 'writes src/gen and the tables of the manual', script: ['generate'] },
    manifests: { about: 'writes the base of deploy/k8s from the Helm chart', script: ['make-manifests'] },
    pictures: {
      about: 'makes the screenshots of the manual',
      commands: ['node scripts/build-if-changed.mjs'],
      script: ['make-pictures'],
    },
    release: { about: 'sets the version number, and builds the packages', script: ['release'] },
    'record-release': { about: 'records the interfaces of a release', script: ['record-release'] },
    'record-nodes': { about: 'records the disks of simulated nodes', script: ['record-nodes'] },
    'record-log': { about: 'records the log of a shard', script: ['record-log'] },
    'data-directories': { about: 'records the data directories of a commit', script: ['make-data-directories'] },
  }),
);

const [name, ...options] = process.argv.slice(2);
const tool = TOOLS.get(name);
if (tool === undefined) {
  if (name !== undefined) console.error(`There is no tool ${name}.\n`);
  for (const [known, { about }] of TOOLS) console.log(`${known.padEnd(18)}${about}`);
  console.log('\nnpm run tool -- NAME [OPTIONS] runs one.');
  process.exit(name === undefined ? 0 : 2);
}
if (tool.script === undefined && options.length > 0) {
  console.error(`The tool ${name} has no options.`);
  process.exit(2);
}
for (const command of tool.commands ?? []) {
  const { status } = spawnSync(command, { shell: true, stdio: 'inherit' });
  if (status !== 0) process.exit(status ?? 1);
}
if (tool.script !== undefined) {
  // The script runs in this process, so that it gets the signals.
  process.argv.splice(2, Number.POSITIVE_INFINITY, ...tool.script, ...options);
  await import('./run.mjs');
}
