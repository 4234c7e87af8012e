import { expect, it } from 'vitest';
import { ADMINISTRATOR } from '../../../src/admin/parameters/agreed-work.ts';
import { AccessAdministration } from '../../../src/broker/access/administration.ts';
import { VERSIONS } from '../../../src/lib/versions.ts';
import { SystemPasswordHasher } from '../../../src/node/password-hasher.ts';
import { Scene } from './watched-scene.ts';

const SHOVEL = { vhost: '/', name: 'tap' };
const VALUE = {
  'src-uri': 'amqp://narrow:narrow@',
  'src-exchange': 'amq.fanout',
  'dest-uri': 'amqp://',
  'dest-queue': 'sink',
};

it('lets a shovel of release 1.1.0 open a temporary queue only until the upgrade is finished', async () => {
  const scene = await Scene.begin({ nodes: 1, version: VERSIONS.v1_1_0 });
  const { shovels } = scene.watched.management;
  const users = new AccessAdministration(scene.client.gateway, new SystemPasswordHasher());
  const permit = (pattern: string) =>
    scene.done(users.setPermissions({ user: 'narrow', vhost: '/', configure: pattern, write: pattern, read: pattern }));
  const rowAfter = async (request: Parameters<Scene['done']>[0]) => {
    await scene.done(request);
    await scene.shell.world.run(4_000);
    return scene.runningShovel('tap')?.row;
  };
  const publish = () => scene.publish('', 1, {}, 'amq.fanout');
  await scene.done(users.putUser({ user: 'narrow', tags: [], password: { clear: 'narrow' } }));
  await permit('^amq');
  expect(await rowAfter(shovels.set(SHOVEL, VALUE, ADMINISTRATOR))).toMatchObject({ state: 'running' });

  await publish();
  await rowAfter(scene.shell.node('node-0').cluster!.upgrade.finish());
  expect(scene.client.gateway.version).toBe(VERSIONS.v2_0_0);
  await publish();
  await scene.shell.world.run(1_000);
  expect(await scene.client.count('sink')).toBe(2);

  expect((await rowAfter(shovels.resume(SHOVEL, ADMINISTRATOR)))?.reason).toMatch(/queue 'shovel-tap-.* refused/);
  expect(scene.client.gateway.topology.bindingsOfExchange('/', 'amq.fanout')).toEqual([]);

  await permit('^(amq|shovel-)');
  await rowAfter(shovels.resume(SHOVEL, ADMINISTRATOR));
  await rowAfter(shovels.pause(SHOVEL));
  await publish();
  await rowAfter(shovels.resume(SHOVEL, ADMINISTRATOR));
  expect(await scene.client.count('sink')).toBe(3);
});
