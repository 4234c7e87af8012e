import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import type * as Client from '../src/client/client.ts';
import { DevCluster, PROGRAM } from '../test/harness/nodes/warren-cluster.ts';
import { processorSeconds } from '../test/harness/process/process-resources.ts';
import { runClientLoad } from './peers/client-load.ts';

/**
 * Measures `warren-client` with three nodes: `publishAll` and a consumer, with messages of 100 B. `BROKER_PROGRAM` names another build,
 * whose client is used, too.
 *
 *   npm run bench -- own-client [--rounds 3 --seconds 5]
 */
const { values } = parseArgs({
  options: { rounds: { type: 'string', default: '3' }, seconds: { type: 'string', default: '5' } },
});
const WARM_UP_MS = 2_000;

const built = pathToFileURL(join(dirname(PROGRAM), '../dist/client/client.js'));
const { connect } = (await import(built.href)) as typeof Client;
const cluster = await DevCluster.start();
try {
  console.log(
    '| messages | published/s | consumed/s | CPU per message: nodes | client |\n| --- | --- | --- | --- | --- |',
  );
  for (let round = 0; round < Number(values.rounds); round++) {
    for (const hasHeaders of [false, true]) {
      const { publishedPerSecond, perSecond, nodesUs, clientUs } = await runClientLoad({
        connect,
        address: `127.0.0.1:${cluster.nodes[0]!.grpc}`,
        hasHeaders,
        warmUpMs: WARM_UP_MS,
        measureMs: Number(values.seconds) * 1_000,
        nodeSeconds: () => cluster.nodes.reduce((sum, { pid }) => sum + processorSeconds(pid), 0),
      });
      const name = hasHeaders ? 'with an id and three headers' : 'plain';
      console.log(
        `| ${name} | ${Math.round(publishedPerSecond)} | ${Math.round(perSecond)} | ${nodesUs.toFixed(1)} us | ${clientUs.toFixed(1)} us |`,
      );
    }
  }
} finally {
  await cluster.stop();
}
process.exit();
