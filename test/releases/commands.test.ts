import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { connect } from '../../src/client/client.ts';
import { RawClient, spoken } from '../harness/clients/raw-amqp-client.ts';
import { buildCommit, PREVIOUS_RELEASE } from '../harness/nodes/builds.ts';
import { PROGRAM, ServerCluster } from '../harness/nodes/warren-cluster.ts';

const directory = mkdtempSync(join(tmpdir(), 'warren-builds-'));
let earlier: string;
beforeAll(() => {
  earlier = buildCommit(join(directory, 'earlier'), PREVIOUS_RELEASE);
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));

async function start(program: () => string = () => PROGRAM): Promise<ServerCluster> {
  const cluster = await ServerCluster.start({ nodes: 1, program });
  onTestFinished(() => cluster.stop());
  return cluster;
}

/** Returns the output of a command, and rejects if it fails. */
async function run(program: string, cluster: ServerCluster, line: string): Promise<string> {
  const words = [program, ...line.split(' '), '--address', `127.0.0.1:${cluster.nodes[0]!.grpc}`];
  return (await promisify(execFile)(process.execPath, words, { cwd: directory })).stdout;
}

it(`the commands of ${PREVIOUS_RELEASE} work with this node`, async () => {
  const [cluster, empty] = [await start(), await start()];
  const warren = (line: string, where = cluster) => run(earlier, where, line);
  await warren('queues declare mails');
  await warren('messages publish mails hello');
  // Together they call each method of `AdminService`.
  expect(JSON.parse(await warren('status --json'))).toMatchObject({ queues: [{ name: 'mails', ready: 1 }] });
  expect(await warren('cluster members')).toContain('warren-0');
  await warren('definitions export definitions.json');
  expect(await warren('definitions import definitions.json --dry-run')).toContain('existed');
  await warren('backup mails.backup');
  expect(await warren('restore mails.backup', empty)).toContain('1 message and the definitions');
  expect(await warren('messages peek mails', empty)).toContain('hello');
});

it(`the commands that begin with a dry run work with a node of ${PREVIOUS_RELEASE}`, async () => {
  const cluster = await start(() => earlier);
  const warren = (line: string) => run(PROGRAM, cluster, line);
  await warren('queues declare mails --preset jobs --settings {"track":"2D"}');
  await warren('policies set limit ^mails$ {"max-length":10}');
  await warren('messages publish mails hello');
  await warren('definitions export jobs.json');
  await warren('definitions import jobs.json');
  await warren('backup jobs.backup');
  await expect(warren('queues delete mails --dry-run')).rejects.toThrow('runs an earlier release');
  await expect(warren('queues delete mails --if-empty')).rejects.toThrow('not empty');
  await warren('queues purge mails');
  await expect(warren('restore jobs.backup --queue mails')).rejects.toThrow('add --all-states');
  expect(await warren('restore jobs.backup --queue mails --all-states')).toContain('1 message');
  await warren('shovels add copy {"src-uri":"amqp://","src-exchange":"amq.fanout","dest-uri":"amqp://"}');
  await warren('shovels delete copy');
  expect(await warren('queues delete mails.failed --if-empty')).toContain('deleted the queue');
});

/** The byte 0xe9 alone is not UTF-8. */
const CAFE = 'caf\udce9';

it(`strings that are not UTF-8, stored by ${PREVIOUS_RELEASE}, survive an upgrade and a backup`, async () => {
  let program = earlier;
  const cluster = await start(() => program);
  const amqp = async (where: ServerCluster, ...steps: readonly (readonly [line: string, answer: string])[]) => {
    const client = await RawClient.open(where.nodes[0]!.amqp);
    for (const [line, answer] of steps) {
      client.send(spoken(`1 ${line}`));
      await client.until(answer);
    }
    client.end();
  };
  const stored = (queue: string) =>
    [
      [`queue.declare queue=${queue} durable=true`, 'declare-ok'],
      [`basic.publish routingKey=${queue} messageId=${CAFE} headers=${CAFE}:S:${CAFE} body=x`, 'basic.ack'],
    ] as const;
  await amqp(cluster, ['confirm.select', 'select-ok'], ...stored('plain'), ...stored(CAFE));
  await cluster.stopNode('warren-0', 'SIGTERM');
  await promisify(execFile)(process.execPath, [
    ...[earlier, 'backup', join(directory, 'earlier.backup'), '--from-directory', cluster.dataDirectory('warren-0')],
  ]);
  program = PROGRAM;
  cluster.startNode('warren-0');
  await cluster.allServing();
  expect(await run(PROGRAM, cluster, 'backup later.backup')).toContain('2 messages');

  for (const file of ['earlier.backup', 'later.backup']) {
    const restored = await start();
    expect(await run(PROGRAM, restored, `restore ${file}`)).toContain('2 messages');
    await amqp(restored, [`basic.get queue=${CAFE}`, `messageId=${CAFE}`]);
  }

  const warren = await connect(`127.0.0.1:${cluster.nodes[0]!.grpc}`);
  onTestFinished(() => warren.close());
  const messages = warren.existingQueue('plain').consume();
  const message = (await messages.next()).value!;
  expect([message.messageId, message.headers['caf\ufffd']]).toEqual(['caf\ufffd', 'caf\ufffd']);
  message.ack();
  await messages.close();

  await amqp(cluster, ['queue.declare queue=caf\udce8 durable=true', 'declare-ok']);
  await expect(run(PROGRAM, cluster, 'backup ambiguous.backup')).rejects.toThrow('they are not UTF-8');
});
