import { readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { below, type Criterion, fact, none, progress, runAcceptance, speed } from '../harness/load/acceptance.ts';
import { excessiveInputs } from '../harness/load/excessive-inputs.ts';
import { freePort } from '../harness/nodes/free-port.ts';
import { open } from '../harness/nodes/stored-data.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { MemoryWatch } from '../harness/process/process-resources.ts';
import { delay, nowMs } from '../harness/waiting.ts';

/**
 * Each listener of a node with 512 MiB gets oversized, deep and highly compressed input, with and without a login, while another client
 * publishes.
 *
 *   npm run long -- excessive-input [--at-once 30 --only PATTERN]
 */
const { values } = parseArgs({
  options: { 'at-once': { type: 'string', default: '30' }, only: { type: 'string', default: '' } },
});
const MIB = 512;
const QUEUE = 'jobs';

await runAcceptance(`excessive input, ${values['at-once']} at once`, async () => {
  const more = { management: 0, metrics: 0, mqtt: 0, mqttWeb: 0, stomp: 0, stompWeb: 0, stream: 0 };
  for (const name of Object.keys(more)) Object.assign(more, { [name]: await freePort() });
  const lines = Object.entries(more).map(([name, port]) => `  ${name}Port: ${port}`);
  const cluster = await ServerCluster.start({
    nodes: 1,
    configuration: [...lines, `memoryBytesMax: ${MIB}MiB`].join('\n'),
    nodeArguments: [`--max-old-space-size=${MIB / 2}`],
  });
  try {
    const node = cluster.nodes[0]!;
    const { channel } = await open(cluster, 0);
    await channel.assertQueue(QUEUE);
    const criteria: Criterion[] = [];
    let longestMs = 0;
    const ports = { ...more, amqp: node.amqp, grpc: node.grpc, cluster: 25_672 + cluster.portOffset };
    for (const { name, send, expected } of excessiveInputs(ports, QUEUE)) {
      // Each input takes a while to make, and the publisher must send its heartbeats.
      await delay(1);
      if (!new RegExp(values.only).test(name)) continue;
      const [watch, startMs] = [new MemoryWatch(cluster, 20), nowMs()];
      let waitMs = 0;
      const sent = Promise.all(Array.from({ length: Number(values['at-once']) }, send));
      do {
        const sentMs = nowMs();
        channel.sendToQueue(QUEUE, Buffer.from('job'));
        await channel.waitForConfirms();
        waitMs = Math.max(waitMs, nowMs() - sentMs);
      } while ((await Promise.race([sent, delay(100)])) === undefined);
      longestMs = Math.max(longestMs, waitMs);
      const wrong = (await sent).find(answer => !expected.test(answer));
      if (wrong !== undefined) criteria.push(fact(`${name}: refused`, false, JSON.stringify(wrong.slice(0, 80))));
      criteria.push(below(name, watch.stop(), MIB, ' MiB'));
      progress(
        `${name}: ${criteria.at(-1)!.measured}, ${Math.round(nowMs() - startMs)} ms, a confirm ${Math.round(waitMs)} ms`,
      );
    }
    const errors = readFileSync(cluster.logFile(node.name), 'utf8').match(/^.*"level":(50|"error").*$/gm) ?? [];
    for (const line of errors.slice(0, 5)) progress(line.slice(0, 500));
    return [
      ...criteria,
      none('alarms and other errors in the log', errors.length),
      speed(below('longest wait for a confirm', longestMs, 5_000, ' ms')),
    ];
  } catch (error) {
    progress(readFileSync(cluster.logFile(cluster.nodes[0]!.name), 'utf8').slice(-3_000));
    throw error;
  } finally {
    await cluster.stop();
  }
});
