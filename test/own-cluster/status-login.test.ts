import { connect } from 'node:http2';
import { expect, it, onTestFinished } from 'vitest';
import { USER_NAME } from '../../src/broker/access/directory/user-pattern.ts';
import { listedStandbys } from '../../src/cli/commands/cluster/standby.ts';
import { prefixed, rawCall } from '../harness/clients/raw-grpc.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { SmallDirectory } from '../harness/nodes/small-directory.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

/** A node that cannot check a login in the usual way must not show its status to everybody. */
const REMOTE = { 'x-forwarded-for': '192.0.2.1' };

async function statusAt(port: number, login: string, headers: object = REMOTE): Promise<string> {
  const session = connect(`http://127.0.0.1:${port}`).on('error', () => {});
  const all = { ...headers, authorization: `Basic ${btoa(login)}` };
  const answer = await rawCall(session, '/warren.v1.AdminService/GetStatus', prefixed(new Uint8Array(0)), all);
  session.destroy();
  return answer;
}

it('shows the status of a standby only to local callers and to its users, also after a restart without its primary', async () => {
  const cluster = await ServerCluster.start({ nodes: 1, nodesMax: 2 });
  onTestFinished(() => cluster.stop());
  const primary = cluster.nodes[0]!.name;
  await cluster.ask(client => client.api('PUT', 'users/ada', { password: 'right', tags: '' }), primary);
  const standby = cluster.addNode('standby: true');
  const { grpc } = cluster.node(standby);
  const isShown = async () => (await statusAt(grpc, 'ada:right')).startsWith('0 ');
  await eventually('the standby', async () => (await cluster.ask(listedStandbys, primary))[0]?.state === 'ready');
  await eventually('the status', isShown);
  for (const login of ['ada:wrong', 'nobody:right', 'guest:guest'])
    expect(await statusAt(grpc, login), login).toMatch(/^14 the node is a standby/);
  expect(await statusAt(grpc, 'nobody:right', {})).toMatch(/^0 /);

  for (const name of [standby, primary]) await cluster.stopNode(name, 'SIGTERM');
  cluster.startNode(standby);
  await eventually('the status after the restart', isShown);
  expect(await statusAt(grpc, 'ada:wrong')).toMatch(/^14 /);
});

it('shows no status for a login that the directory does not answer', async () => {
  const directory = await SmallDirectory.start();
  onTestFinished(() => directory.close());
  directory.fallSilent();
  const ldap = { servers: ['127.0.0.1'], port: directory.port, userDnPattern: `uid=${USER_NAME}`, timeoutMs: 100 };
  const cluster = await RunningCluster.start(1, {
    auth: { order: ['internal', 'ldap'] },
    ldap: { ...ldap, rights: 'users' },
  });
  onTestFinished(() => cluster.stop());
  const { grpc } = cluster.ports[0]!;
  for (const headers of [REMOTE, {}])
    expect(await statusAt(grpc, 'nobody:any', headers)).toMatch(/^14 the LDAP directory does not answer/);
  expect(await statusAt(grpc, 'guest:guest', {})).toMatch(/^0 /);
});
