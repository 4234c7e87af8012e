import { beforeEach, describe, expect, it } from 'vitest';
import type { Management } from '../../../../src/admin/management.ts';
import { ADMINISTRATOR } from '../../../../src/admin/parameters/agreed-work.ts';
import type { JsonObject } from '../../../../src/broker/policies/json-value.ts';
import { VERSIONS } from '../../../../src/lib/versions.ts';
import type { LocalGateway } from '../../../harness/broker/local-gateway.ts';
import { localManagement } from '../../../harness/broker/management.ts';

const PLACE = { vhost: '/', name: 'one' };
let gateway: LocalGateway;
let management: Management;

const imports = (definitions: object) => management.definitions.import(JSON.stringify(definitions), '/');

beforeEach(async () => {
  ({ gateway, management } = localManagement());
  await imports({
    queues: [{ name: 'jobs' }],
    exchanges: [
      { name: 'hidden', type: 'fanout', internal: true },
      { name: 'later', type: 'x-delayed-message', arguments: { 'x-delayed-type': 'direct' } },
      { name: 'by-id', type: 'x-consistent-hash', arguments: { 'hash-property': 'message_id' } },
    ],
    bindings: ['later', 'by-id'].map(source => ({
      source,
      destination: 'jobs',
      destination_type: 'queue',
      routing_key: '1',
    })),
  });
});

/** Returns the refusal, or `set`. */
async function set(component: string, value: JsonObject, isPaused = false): Promise<string> {
  const parameter = { ...PLACE, component, value: JSON.stringify(value) };
  const result = await management.parameters.setParameter(parameter, ADMINISTRATOR, isPaused);
  return result.ok ? 'set' : JSON.stringify(result.error);
}

describe('a schedule', () => {
  const dryRun = (value: JsonObject, isPaused = false) =>
    management.schedules.dryRun(PLACE, value, ADMINISTRATOR, isPaused);
  const delayed = { exchange: 'later', properties: { headers: { 'x-delay': 1_000 } } };

  it.each([
    [{ key: 'jbos' }, "there is no queue 'jbos'"],
    [{ exchange: 'none' }, "there is no exchange 'none'"],
    [{ exchange: 'hidden' }, 'is internal'],
    [{ exchange: 'amq.topic', key: 'k' }, "leads to no queue with the key 'k'"],
    [{ ...delayed, key: '2' }, "leads to no queue with the key '2'"],
  ])('to %j is refused, also by its dry run', async (to, reason) => {
    const value = { every: '1h', ...to };
    expect(JSON.stringify(dryRun(value))).toContain(reason);
    expect(await set('schedule', value)).toContain(reason);
    expect(management.schedules.find(PLACE)).toBeUndefined();
  });

  it.each([{ key: 'jobs' }, { ...delayed, key: '1' }, { exchange: 'by-id' }])('to %j is set', async to => {
    expect(await set('schedule', { every: '1h', ...to })).toBe('set');
  });

  it('that is stored without its queue can be resumed and changed, but gets no other missing queue', async () => {
    expect(await set('schedule', { every: '1h', key: 'gone' }, true)).toBe('set');
    expect(await management.schedules.resume(PLACE, ADMINISTRATOR)).toMatchObject({ ok: true });
    for (const every of ['1h', '2h']) expect(await set('schedule', { every, key: 'gone' })).toBe('set');
    expect(await management.schedules.list()).toMatchObject([{ state: 'active', definition: { times: '2h' } }]);
    expect(dryRun({ every: '3h', key: 'gone' })).toMatchObject({
      value: { warnings: [expect.stringContaining("'gone'")] },
    });
    expect(await set('schedule', { every: '2h', key: 'other' })).toContain("no queue 'other'");
  });

  it('with an interval is refused for an unknown zone, but a stored one can be resumed', async () => {
    const value = { every: '1h', key: 'jobs', zone: 'Europe/Berln' };
    expect(await set('schedule', value, true)).toContain("there is no time zone 'Europe/Berln'");
    await imports({ parameters: [{ ...PLACE, component: 'schedule', value }] });
    expect(await management.schedules.resume(PLACE, ADMINISTRATOR)).toMatchObject({ ok: true });
  });

  it('has a dry run with the warnings of the command', () => {
    expect(dryRun({ cron: '0 3 * * ? *', zone: 'BST', key: 'jobs' })).toMatchObject({
      value: { warnings: [expect.stringContaining('EventBridge'), expect.stringContaining('Asia/Dhaka')] },
    });
  });

  it.each([
    ['0/15 * * * *', [0, 15, 30, 45]],
    ['5/20 * * * *', [5, 25, 45]],
    ['0 0/30 * * * ?', [0, 30]],
  ])('may have the step in %s, once every node can read it', async (cron, minutes) => {
    const forecast = dryRun({ cron, key: 'jobs' });
    expect(new Set(forecast.ok ? forecast.value.next.map(ms => new Date(ms).getUTCMinutes()) : [])).toEqual(
      new Set(minutes),
    );
    gateway.version = VERSIONS.v2_0_0 - 1;
    expect(await set('schedule', { cron, key: 'jobs' })).toContain('the step');
    expect(await set('schedule', { cron: '*/15 0-23/2 * * *', key: 'jobs' })).toBe('set');
  });
});

describe('a webhook to a host that push.hosts forbids', () => {
  const to = (uri: string | string[]) => ({ 'src-uri': 'amqp://', 'src-queue': 'jobs', 'dest-uri': uri });
  const FORBIDDEN = 'http://127.0.0.1:9/in';

  it('is refused, unless it has an allowed one, too', async () => {
    expect(await set('shovel', to(FORBIDDEN))).toContain('does not allow http://127.0.0.1:9');
    expect(management.shovels.find(PLACE)).toBeUndefined();
    expect(await set('shovel', to([FORBIDDEN, 'https://hooks.example.com/']))).toBe('set');
    expect(await set('shovel', to(FORBIDDEN))).toContain('does not allow');
  });

  it('can be imported, resumed and changed, and can get a new secret', async () => {
    await imports({ parameters: [{ ...PLACE, component: 'shovel', value: to(FORBIDDEN) }] });
    expect(await management.shovels.resume(PLACE, ADMINISTRATOR)).toMatchObject({ ok: true });
    expect(await set('shovel', { ...to(FORBIDDEN), 'dest-timeout': 5 })).toBe('set');
    expect(await management.shovels.secret(PLACE, { isRenewed: true }, ADMINISTRATOR)).toMatchObject({ ok: true });
  });
});
