import { expect, it } from 'vitest';
import { ADMINISTRATOR } from '../../../src/admin/parameters/agreed-work.ts';
import { AccessAdministration } from '../../../src/broker/access/administration.ts';
import { SystemPasswordHasher } from '../../../src/node/password-hasher.ts';
import { DURABLE_ONLY, SHOVEL, shovelConsent } from '../../../src/service-definitions/shovel/consent.ts';
import { Scene } from './watched-scene.ts';

const LOCATION = { vhost: '/', name: 'tap' };
const VALUE = {
  'src-uri': 'amqp://narrow:narrow@',
  'src-exchange': 'amq.fanout',
  'dest-uri': 'amqp://',
  'dest-queue': 'sink',
};

/** A shovel with these fields in its consent, whose user may declare only temporary queues. */
async function storedShovel(fields: Partial<typeof DURABLE_ONLY>) {
  const scene = await Scene.begin({ nodes: 1 });
  const patterns = { configure: '^amq', write: '^amq', read: '^amq' };
  const users = new AccessAdministration(scene.client.gateway, new SystemPasswordHasher());
  await scene.done(users.putUser({ user: 'narrow', tags: [], password: { clear: 'narrow' } }));
  await scene.done(users.setPermissions({ user: 'narrow', vhost: '/', ...patterns }));
  const definition = { ...LOCATION, component: SHOVEL, value: JSON.stringify(VALUE) };
  for (const parameter of [definition, shovelConsent.to(definition, 0, fields)])
    await scene.done(scene.client.gateway.changeParameter({ kind: 'set-parameter', ...parameter }));
  const { shovels } = scene.watched.management;
  /** The rows of the shovel when it is stored, paused and resumed, and set again. */
  const rows = [];
  for (const steps of [
    [],
    [() => shovels.pause(LOCATION), () => shovels.resume(LOCATION, ADMINISTRATOR)],
    [() => shovels.set(LOCATION, VALUE, ADMINISTRATOR)],
  ]) {
    for (const step of steps) await scene.done(step());
    await scene.shell.world.run(4_000);
    rows.push(scene.runningShovel('tap')?.row);
  }
  return { rows, bindings: scene.client.gateway.topology.bindingsOfExchange('/', 'amq.fanout').length };
}

it('lets a shovel of release 1.1.0 use a temporary queue', async () => {
  const { rows, bindings } = await storedShovel({});
  expect([rows.map(row => row?.state), bindings]).toEqual([['running', 'running', 'running'], 1]);
});

it('gives a later shovel no temporary queue, and reports the missing permission', async () => {
  const { rows, bindings } = await storedShovel(DURABLE_ONLY);
  for (const row of rows) expect(row?.reason).toMatch(/access to queue 'shovel-tap-.* refused/);
  expect(bindings).toBe(0);
});
