import { expect, it } from 'vitest';
import { ADMINISTRATOR } from '../../../src/admin/parameters/agreed-work.ts';
import { AccessAdministration } from '../../../src/broker/access/administration.ts';
import { VERSIONS } from '../../../src/lib/versions.ts';
import { SystemPasswordHasher } from '../../../src/node/password-hasher.ts';
import { DURABLE_ONLY, shovelConsent } from '../../../src/service-definitions/shovel/consent.ts';
import { int, text } from '../../harness/broker/metadata.ts';
import { Scene } from './watched-scene.ts';

const SHOVEL = { vhost: '/', name: 'tap' };
const VALUE = {
  'src-uri': 'amqp://narrow:narrow@',
  'src-exchange': 'amq.fanout',
  'dest-uri': 'amqp://',
  'dest-queue': 'sink',
};
const WARNING = /^shovel tap uses a temporary queue/;

async function begin() {
  const scene = await Scene.begin({ nodes: 1, version: VERSIONS.v1_1_0 });
  const users = new AccessAdministration(scene.client.gateway, new SystemPasswordHasher());
  const permit = (pattern: string) =>
    scene.done(users.setPermissions({ user: 'narrow', vhost: '/', configure: pattern, write: pattern, read: pattern }));
  const rowAfter = async (request: Parameters<Scene['done']>[0]) => {
    await scene.done(request);
    await scene.shell.world.run(4_000);
    return scene.runningShovel('tap')?.row;
  };
  const upgrade = () => rowAfter(scene.shell.node('node-0').cluster!.upgrade.finish());
  await scene.done(users.putUser({ user: 'narrow', tags: [], password: { clear: 'narrow' } }));
  return { scene, shovels: scene.watched.management.shovels, permit, rowAfter, upgrade };
}

it('keeps a shovel of release 1.1.0 running with a temporary queue, reports it, and moves it without a loss', async () => {
  const { scene, shovels, permit, rowAfter, upgrade } = await begin();
  const { world } = scene.shell;
  const publish = () => scene.publish('', 1, {}, 'amq.fanout');
  const bound = () => scene.client.gateway.topology.bindingsOfExchange('/', 'amq.fanout').map(one => one.destination);
  const warnings = async () => (await scene.watched.problems()).filter(one => one.includes('temporary'));
  await permit('^amq');
  await scene.queue('sink', { 'x-max-length': int(1), 'x-overflow': text('reject-publish') });
  await rowAfter(shovels.set(SHOVEL, VALUE, ADMINISTRATOR));
  await upgrade();
  await rowAfter(shovels.pause(SHOVEL));
  expect(await rowAfter(shovels.resume(SHOVEL, ADMINISTRATOR))).toMatchObject({ state: 'running' });
  expect(await rowAfter(shovels.set(SHOVEL, VALUE, ADMINISTRATOR))).toMatchObject({ state: 'running' });
  expect(await warnings()).toEqual([expect.stringMatching(WARNING)]);

  // The destination is full, so the second message stays in the temporary queue.
  await publish();
  await publish();
  const temporary = bound();
  await permit('^(amq|shovel-)');
  await world.run(20_000);
  expect(bound()).toHaveLength(1);
  expect(bound()).not.toEqual(temporary);
  expect(await warnings()).toHaveLength(1);
  await publish();

  await scene.done(scene.client.session.deleteQueue({ name: 'sink', ifUnused: false, ifEmpty: false }));
  await scene.queue('sink');
  await world.run(60_000);
  expect([await scene.client.count('sink'), await warnings()]).toEqual([2, []]);
  await rowAfter(shovels.pause(SHOVEL));
  await publish();
  await rowAfter(shovels.resume(SHOVEL, ADMINISTRATOR));
  expect(await scene.client.count('sink')).toBe(3);
});

it('gives a later shovel no temporary queue, and reports the missing permission', async () => {
  const { scene, shovels, permit, rowAfter, upgrade } = await begin();
  await upgrade();
  await permit('^amq');
  const definition = { ...SHOVEL, component: 'shovel', value: JSON.stringify(VALUE) };
  for (const parameter of [definition, shovelConsent.to(definition, 0, DURABLE_ONLY)])
    await scene.done(scene.client.gateway.changeParameter({ kind: 'set-parameter', ...parameter }));
  expect((await rowAfter(shovels.resume(SHOVEL, ADMINISTRATOR)))?.reason).toMatch(/queue 'shovel-tap-.* refused/);
  expect(scene.client.gateway.topology.bindingsOfExchange('/', 'amq.fanout')).toEqual([]);
});
