import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { startBroker, type TestBroker } from '../../src/client/testing.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { RunningDrill } from '../harness/load/running-drill.ts';
import { PROGRAM } from '../harness/nodes/warren-cluster.ts';

let broker: TestBroker;
let http: HttpTestClient;
beforeAll(async () => {
  broker = await startBroker({ nodes: 3 });
  http = new HttpTestClient(Number(new URL(broker.httpUrl).port));
  const own = '^(warren-drill-.*|amq\\.default)$';
  await http.ask('PUT', '/api/users/drill', { password: 'secret', tags: '' });
  await http.ask('PUT', '/api/permissions/%2F/drill', { configure: own, write: own, read: own });
});
beforeEach(() => broker.reset());
afterAll(() => broker.stop());

const bothProtocols = (login: string): string[][] => [
  broker.amqpUrls.map(url => url.replace('guest:guest', login)),
  broker.grpcAddresses.map(address => `grpc://${login}@${address}`),
];
const startDrills = (...options: string[]): Promise<RunningDrill[]> =>
  Promise.all(bothProtocols('drill:secret').map(urls => RunningDrill.start(urls, ...options)));
const endAll = (drills: readonly RunningDrill[]) => Promise.all(drills.map(drill => drill.end()));
const killAll = () => Promise.all(broker.nodes.map(broker.kill));

it('has a queue on each leader, also with a single address', async () => {
  const [amqp, grpc] = bothProtocols('drill:secret') as [string[], string[]];
  const leadersOf = async (queues: readonly string[]) =>
    new Set(await Promise.all(queues.map(one => broker.leaderOf(one))));
  for (const [urls, length] of [
    [amqp.slice(0, 1), 9],
    [amqp, 3],
    [grpc, 3],
  ] as const) {
    const drill = await RunningDrill.start(urls);
    // The nodes of a new cluster may still be balancing their leaders.
    await expect.poll(() => leadersOf(Array.from({ length }, (_, i) => drill.queue(i)))).toEqual(new Set(broker.nodes));
    await drill.end();
  }
});

it('passes through kills, a freeze and a rolling restart', async () => {
  const drills = await startDrills('--max-pause', '120');
  const flowing = () => Promise.all(drills.map(drill => drill.flowing()));
  for (const [i, fail] of [broker.freeze, broker.kill, broker.kill].entries()) {
    await fail(broker.nodes[i]!);
    await flowing();
    await broker.resume(broker.nodes[i]!);
  }
  for (const node of broker.nodes) await broker.restart(node);
  await killAll();
  for (const node of broker.nodes) await broker.restart(node);
  const reports = await endAll(drills);
  for (const report of reports) {
    expect(report).toMatchObject({ failures: [], exitCode: 0, lost: 0, doubled: 0, reordered: 0 });
    expect(report.repeated).toBeGreaterThan(0);
    expect(report.longestPauseMs).toBeGreaterThan(4_000);
  }
  // Only `warren-client` publishes again what the frozen node has not confirmed.
  expect(reports.map(({ unconfirmed }) => unconfirmed > 0)).toEqual([true, false]);
  expect(await http.get('/api/queues')).toEqual([]);
}, 600_000);

it('fails when a queue is purged', async () => {
  const drills = await startDrills('--wait', '10');
  for (const drill of drills) {
    await drill.flowing();
    await http.ask('DELETE', `/api/queues/%2F/${drill.queue(1)}/contents`);
  }
  for (const report of await endAll(drills))
    expect(report).toMatchObject({ exitCode: 1, failures: [`${report.lost} confirmed messages are lost`] });
});

it('fails when the cluster stays down, as does warren perf, and neither reports a loss', async () => {
  const drills = await startDrills('--wait', '3', '--max-pause', '1');
  const perfs = bothProtocols('guest:guest').map(urls => {
    const words = ['perf', '--json', '--url', urls.join(), '--rate', '20', '--seconds', '15', '--consumers', '0'];
    return promisify(execFile)(process.execPath, [PROGRAM, ...words]).catch(error => error);
  });
  const filled = async () =>
    (await http.get<{ name: string; messages: number }[]>('/api/queues')).filter(
      ({ name, messages }) => name.startsWith('warren-perf-') && messages > 0,
    );
  await expect.poll(filled).toHaveLength(2);
  await killAll();
  const failures = [
    expect.stringContaining('the check could not be finished: 3 of 3 queues do not work'),
    expect.stringContaining('--max-pause 1'),
  ];
  for (const report of await endAll(drills)) expect(report).toMatchObject({ exitCode: 1, lost: null, failures });
  for (const perf of perfs)
    expect(await perf).toMatchObject({ code: 1, stdout: expect.stringContaining('"lost":null') });
});

it('says why it cannot begin', async () => {
  for (const urls of bothProtocols('drill:wrong'))
    await expect(RunningDrill.start(urls)).rejects.toThrow(/could not begin: .*(password|ACCESS.REFUSED)/);
});
