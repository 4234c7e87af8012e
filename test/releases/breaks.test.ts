import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'amqplib';
import { expect, it, onTestFinished } from 'vitest';
import { connect as connectClient } from '../../src/client/client.ts';
import { buildCommit, PREVIOUS_RELEASE } from '../harness/nodes/builds.ts';
import { withHttpPort } from '../harness/nodes/load-balancer.ts';
import { runHere } from '../harness/nodes/run-warren.ts';
import { PROGRAM, ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const NODE = 'warren-0';

it('names the breaks that clients meet until the upgrade is finished, and then refuses a user without the permission for a job queue', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'warren-builds-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  let program = buildCommit(directory, PREVIOUS_RELEASE);
  const cluster = await ServerCluster.start({ nodes: 1, program: () => program, configuration: withHttpPort });
  onTestFinished(() => cluster.stop());
  await cluster.ask(async client => {
    await client.api('PUT', 'warren/job-queues/%2F/payments', {});
    await client.api('PUT', 'users/mailer', { password: 'mailer', tags: '' });
    await client.api('PUT', 'permissions/%2F/mailer', { configure: '', write: '^amq\\.default$', read: '' });
  });
  await cluster.stopNode(NODE, 'SIGTERM');
  program = PROGRAM;
  cluster.startNode(NODE);

  const login = { hostname: '127.0.0.1', port: cluster.nodes[0]!.amqp, username: 'mailer', password: 'mailer' };
  const connection = (await eventually('a connection', () => connect(login))).on('error', () => {});
  const errors: string[] = [];
  const channel = (await connection.createConfirmChannel()).on('error', ({ message }) => errors.push(message));
  const publish = (): Promise<void> => {
    channel.sendToQueue('payments', Buffer.from('job'));
    return channel.waitForConfirms();
  };
  const warren = (...words: string[]) => runHere([...words, '--address', `127.0.0.1:${cluster.nodes[0]!.grpc}`]);
  const status = async (): Promise<string> => (await warren('status')).out.replace(/\s+/g, ' ');
  expect(await status()).not.toMatch(/when the upgrade is finished|have refused/);

  await publish();
  const client = await connectClient(`127.0.0.1:${cluster.nodes[0]!.grpc}`);
  await (await client.jobs('payments')).publish({}, { key: 'order-17' });
  await client.close();
  const api = `http://127.0.0.1:${cluster.nodes[0]!.management}/api`;
  const headers = { authorization: `Basic ${btoa('guest:guest')}` };
  expect((await fetch(`${api}/whoami`, { headers: { ...headers, via: '1.1 proxy' } })).status).toBe(401);
  expect((await fetch(`${api}/definitions`, { method: 'POST', headers, body: '{"name":"shop"}' })).status).toBe(400);
  expect((await fetch(`${api}/warren/jobs?colour=red`, { headers })).status).toBe(400);
  expect(await warren('policies', 'set', 'limit', '^payments$', '{"max-length":100}')).toMatchObject({ code: 0 });
  const BREAKS = [
    'user mailer publishes to job queue payments',
    'queue payments: when the upgrade is finished, a job with a key gets an id of its own',
    'have refused 1 login of user guest through a proxy',
    "have refused 2 HTTP requests of user guest with input that release 1.1.0 ignored or replaced; last reason: unknown query parameter 'colour'",
    'queue payments: when the upgrade is finished, the length limit refuses new jobs',
  ];
  const named = async (): Promise<string[]> => {
    const text = await status();
    return BREAKS.filter(one => text.includes(one));
  };
  await expect.poll(named).toEqual(BREAKS);

  expect(await warren('cluster', 'finish-upgrade')).toMatchObject({ code: 0 });
  await expect(publish()).rejects.toThrow();
  expect(errors).toEqual([expect.stringContaining("access to queue 'payments' in vhost '/' refused")]);
  await expect.poll(named).toEqual([]);
  await connection.close();
}, 300_000);
