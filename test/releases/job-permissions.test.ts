import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'amqplib';
import { expect, it, onTestFinished } from 'vitest';
import { buildCommit, PREVIOUS_RELEASE } from '../harness/nodes/builds.ts';
import { runHere } from '../harness/nodes/run-warren.ts';
import { PROGRAM, ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const NODE = 'warren-0';

it('names a user who lacks the permission for a job queue, and refuses the user when the upgrade is finished', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'warren-builds-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  let program = buildCommit(directory, PREVIOUS_RELEASE);
  const cluster = await ServerCluster.start({ nodes: 1, program: () => program });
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
  await publish();
  await expect.poll(status).toContain('user mailer publishes to job queue payments');

  expect(await warren('cluster', 'finish-upgrade')).toMatchObject({ code: 0 });
  await expect(publish()).rejects.toThrow();
  expect(errors).toEqual([expect.stringContaining("access to queue 'payments' in vhost '/' refused")]);
  await expect.poll(status).not.toContain('user mailer publishes');
  await connection.close();
}, 300_000);
