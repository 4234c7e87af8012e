import { expect, it, onTestFinished } from 'vitest';
import { AdminClient } from '../../src/cli/lib/admin-client.ts';
import { putBridge, readMove, type StoredBridge } from '../../src/cli/migration/bridges.ts';
import { OtherBroker } from '../../src/cli/migration/other-broker.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

it("a migration starts a bridge that has never run, and keeps an operator's pause, also with a new password", async () => {
  const cluster = await RunningCluster.start(1);
  onTestFinished(() => cluster.stop());
  const { amqp, grpc, management } = cluster.ports[0]!;
  const http = new HttpTestClient(management);
  const client = await AdminClient.connect(new Map([['address', `127.0.0.1:${grpc}`]]));
  onTestFinished(() => client.close());
  const stored = async (): Promise<readonly StoredBridge[]> => {
    const move = await readMove(client);
    if (!move.ok) throw new Error(move.error);
    return move.value?.bridges ?? [];
  };
  const begin = async (password: string): Promise<StoredBridge> => {
    const other = OtherBroker.at(`amqp://mover:${password}@127.0.0.1:${amqp}`, undefined);
    if (!other.ok) throw new Error(other.error);
    await putBridge(client, { other: other.value, bridges: await stored() }, { vhost: '/', queue: 'q' }, 'on-demand');
    return (await stored())[0]!;
  };

  const { name, value, isPaused } = await begin('old');
  expect(isPaused).toBe(false);
  await http.ask('PUT', `/api/shovels/vhost/%2F/${name}/pause`);
  expect(await begin('old')).toMatchObject({ isPaused: true });
  expect(await begin('new')).toMatchObject({ isPaused: true, value: expect.stringContaining('mover:new') });

  // An imported bridge has no consent, like one whose `begin` was interrupted.
  await http.ask('DELETE', `/api/parameters/shovel/%2F/${name}`);
  const parameters = [{ vhost: '/', component: 'shovel', name, value: JSON.parse(value) }];
  await http.ask('POST', '/api/definitions', { parameters });
  expect(await stored()).toMatchObject([{ isPaused: true }]);
  expect(await begin('old')).toMatchObject({ isPaused: false });
});
