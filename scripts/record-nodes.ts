import { parseArgs } from 'node:util';
import { assert } from '../src/lib/assert.ts';
import { recordNodes } from '../test/simulation/nodes/recorded-nodes.ts';
import { hasArrived, STATES_UNDER_WAY } from '../test/simulation/nodes/states-under-way.ts';

/**
 * Records the disks of three simulated nodes that stop while a queue moves, or while its number of partitions changes. A real cluster can hardly
 * be stopped at these moments. `test/simulation/nodes/recorded-nodes.test.ts` opens them. For a release:
 *
 *   npm run record-nodes -- --name COMMIT
 */
const { values } = parseArgs({ options: { name: { type: 'string' } } });
assert(values.name !== undefined, '--name is the commit of the release');

for (const [state, reach] of Object.entries(STATES_UNDER_WAY)) {
  const cluster = await reach();
  assert(!hasArrived(cluster, state), () => `${state} is over already`);
  recordNodes(cluster, `${values.name}-${state}`);
}
