import { SeededRandom } from '../../../src/lib/random.ts';
import { type Criterion, progress } from '../load/acceptance.ts';
import { CuttablePort } from '../nodes/cuttable-port.ts';
import { PROGRAM, ServerCluster } from '../nodes/warren-cluster.ts';
import { NODES } from './chaos-run.ts';
import type { PlainWorld } from './faults.ts';

/** Runs a test on three nodes, each of which calls each other one through a port of this process. Keeps their logs if it fails. */
export async function inPlainWorld(
  seed: number,
  test: (world: PlainWorld) => Promise<Criterion[]>,
  { hasHttp = false, program = (_node: string): string => PROGRAM } = {},
): Promise<Criterion[]> {
  const links = new Map<string, CuttablePort>();
  for (const from of NODES) for (const to of NODES) links.set(`${from} ${to}`, await CuttablePort.open());
  const network: PlainWorld['network'] = {
    lose: (from, to) => links.get(`${from} ${to}`)!.cut(),
    heal: () => {
      for (const link of links.values()) link.heal();
    },
  };
  const cluster = await ServerCluster.start({
    configuration: ({ management }) => `  managementPort: ${hasHttp ? management : 'off'}`,
    program,
    peerAddress: (name, port, caller) => links.get(`${caller} ${name}`)!.leadTo(port),
  });
  let hasPassed = false;
  try {
    const criteria = await test({ cluster, network, random: new SeededRandom(seed) });
    hasPassed = criteria.every(({ holds }) => holds);
    return criteria;
  } finally {
    if (!hasPassed) progress(`the nodes' logs and data are in ${cluster.keepDirectory()}`);
    await cluster.stop();
  }
}
