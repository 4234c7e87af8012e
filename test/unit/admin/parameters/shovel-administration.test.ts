import { beforeEach, describe, expect, it } from 'vitest';
import type { Management } from '../../../../src/admin/management.ts';
import { ShovelAdministration } from '../../../../src/admin/parameters/shovel-administration.ts';
import { VERSIONS } from '../../../../src/lib/versions.ts';
import { mayUseTemporaryQueue } from '../../../../src/service-definitions/shovel/consent.ts';
import { newSecret } from '../../../../src/service-definitions/shovel/webhook-signature.ts';
import { LocalGateway } from '../../../harness/broker/local-gateway.ts';
import { exported, localManagement } from '../../../harness/broker/management.ts';
import { NO_REMOTE_QUEUES } from '../../../harness/broker/remote-queues.ts';

const VALUE = {
  'src-uri': 'amqp://ann:secret@/',
  'src-queue': 'a',
  'dest-uri': 'amqp://ann:secret@h',
  'dest-queue': 'b',
};
const PLACE = { vhost: '/', name: 's' };
const PARAMETER = { ...PLACE, component: 'shovel', value: JSON.stringify(VALUE) };
const KEYLESS = { 'dest-uri-header': 'callback' };
const EXPORTED = { ...KEYLESS, 'dest-secret': [newSecret()] };
const POLICYMAKER = { isAdministrator: false };

let management: Management;

beforeEach(() => {
  ({ management } = localManagement());
});

const states = async (): Promise<string[]> => (await management.shovels.list()).map(({ state }) => state);

describe('the secret of a shovel with an HTTP endpoint', () => {
  const define = (destination: object) => {
    const value = JSON.stringify({ 'src-uri': 'amqp://ann:secret@/', 'src-queue': 'a', ...destination });
    return management.parameters.setParameter({ ...PARAMETER, value }, POLICYMAKER);
  };
  const secret = async (isRenewed = false, endpoint?: string, key?: string): Promise<string> => {
    const found = await management.shovels.secret(PLACE, { endpoint, key, isRenewed }, POLICYMAKER);
    return found.ok ? (found.value.warning ?? found.value.secret!) : JSON.stringify(found.error);
  };
  const stored = (field = 'dest-secret') => JSON.parse(management.shovels.find(PLACE)!.value)[field] as unknown;
  const imported = (destination: object) => {
    const value = { 'src-uri': 'amqp://ann:secret@/', 'src-queue': 'a', ...destination };
    return management.definitions.import(JSON.stringify({ parameters: [{ ...PARAMETER, value }] }), undefined);
  };

  it.each([
    ['set', define],
    ['imported', imported],
  ])('exists from the beginning, and stays when a definition without it is %s', async (_, change) => {
    const headers = { Authorization: 'Bearer token' };
    await change({ 'dest-uri': 'https://a.example/1', 'dest-headers': headers });
    const first = stored();
    expect(first).toEqual([await secret()]);
    await change({ 'dest-uri': 'https://a.example/2' });
    expect([stored(), stored('dest-headers')]).toEqual([first, headers]);
    await change({ 'dest-uri': 'https://b.example' });
    expect([stored(), stored('dest-headers')]).toEqual([first, undefined]);
    await change({ 'dest-uri': 'https://b.example', 'dest-secret': [] });
    await change({ 'dest-uri': 'https://b.example' });
    expect(stored()).toEqual([]);
  });

  it('is no change for an import, so the shovel is not paused', async () => {
    await define({ 'dest-uri': 'https://a.example' });
    expect(await imported({ 'dest-uri': 'https://a.example' })).toMatchObject({ value: [{ outcome: 'existed' }] });
    expect(await states()).toEqual(['starting']);
  });

  it('stays none if an earlier release has stored none', async () => {
    const value = JSON.stringify({ 'src-uri': 'amqp://', 'src-queue': 'a', 'dest-uri': 'https://a.example' });
    await management.parameters.put({ ...PARAMETER, value });
    await define({ 'dest-uri': 'https://a.example', 'dest-timeout': 5 });
    expect(stored()).toBeUndefined();
  });

  it('is another one for each key, and a renewal says that it concerns all', async () => {
    await imported(EXPORTED);
    expect(await secret(false, undefined, 'a/1')).toMatch(/has no dest-key-header/);
    await define({ 'dest-uri-header': 'callback', 'dest-key-header': 'customer' });
    const ofKeys = () => Promise.all(['a/1', 'a/2', 'b/1'].map(key => secret(false, undefined, key)));
    const first = await ofKeys();
    expect(new Set([...first, ...(stored() as string[])]).size).toBe(4);
    expect(await secret()).toMatch(/name the key/);
    expect(await secret(true, undefined, 'a/1')).toMatch(/invalid.*a renewal concerns all customers/);
    expect(await ofKeys()).toEqual(first);
    expect(await secret(false, 'https://a.example')).toMatch(/invalid.*name the key/);
    expect(await secret(true)).toMatch(/^the secrets of all endpoints/);
    expect(await management.shovels.secret(PLACE, { isRenewed: true }, POLICYMAKER)).toMatchObject({
      value: { secret: undefined },
    });
  });

  it('is created once, and replaced without a gap', async () => {
    await define({ 'dest-uri': 'https://a.example' });
    const first = await secret();
    expect(await secret()).toBe(first);
    const second = await secret(true);
    expect(stored()).toEqual([second, first]);
    const third = await secret(true);
    expect(stored()).toEqual([third, second]);
    expect(new Set([first, second, third]).size).toBe(3);
  });

  it('never follows from the addresses of a new webhook', async () => {
    const refused = { ok: false, error: { text: expect.stringContaining("needs 'dest-key-header'") } };
    expect(await define(KEYLESS)).toMatchObject(refused);
    expect(await define(EXPORTED)).toMatchObject(refused);
    await define({ ...KEYLESS, 'dest-key-header': 'customer' });
    expect(await define(KEYLESS)).toMatchObject(refused);
    expect(JSON.stringify(await imported(KEYLESS))).toContain("needs 'dest-key-header'");
    expect(stored('dest-key-header')).toBe('customer');
  });

  it('is not made for an imported webhook without keys', async () => {
    expect(await imported(KEYLESS)).toMatchObject({
      value: [{ outcome: 'created', detail: expect.stringContaining("needs 'dest-key-header'") }],
    });
    expect(await define({ ...KEYLESS, 'dest-timeout': 5 })).toMatchObject({ ok: true });
    expect(await secret(false, 'https://a.example')).toMatch(/invalid.*has no secret/);
    expect(stored()).toBeUndefined();
  });

  it('is another one for each address of a webhook that was exported without keys, also after a change', async () => {
    await imported(EXPORTED);
    expect(await define({ ...KEYLESS, 'dest-timeout': 5 })).toMatchObject({ ok: true });
    expect(stored()).toEqual(EXPORTED['dest-secret']);
    const secrets = [await secret(false, 'https://a.example/1'), await secret(false, 'https://a.example/2')];
    expect(new Set([...secrets, (stored() as string[])[0]]).size).toBe(3);
    expect(await secret(false, 'https://A.example:443/1')).toBe(secrets[0]);
    expect(await secret()).toMatch(/name the endpoint/);
    expect(await secret(false, 'ftp://a')).toMatch(/no endpoint/);
  });

  it('starts no shovel that is paused', async () => {
    await define({ 'dest-uri': 'https://a.example' });
    await management.shovels.pause(PLACE);
    await secret();
    expect(await states()).toEqual(['paused']);
  });

  it('is none if the destination is a queue', async () => {
    await management.parameters.setParameter(PARAMETER, POLICYMAKER);
    expect(await secret()).toMatch(/has no HTTP endpoint/);
  });
});

describe('a shovel', () => {
  it('starts when it is defined', async () => {
    expect(await management.parameters.setParameter(PARAMETER, POLICYMAKER)).toEqual({ ok: true, value: [] });
    expect(await management.shovels.list()).toMatchObject([{ ...PLACE, state: 'starting' }]);
  });

  it('that comes with an import waits until it is resumed, and again if another import changes it', async () => {
    const document = (value: object): string => JSON.stringify({ parameters: [{ ...PARAMETER, value }] });
    const imported = await management.definitions.import(document(VALUE), undefined);
    expect(imported).toMatchObject({ value: [{ outcome: 'created', detail: expect.stringMatching(/paused/) }] });
    expect(await states()).toEqual(['paused']);
    expect(await management.shovels.resume(PLACE, POLICYMAKER)).toMatchObject({ ok: true });
    await management.definitions.import(document(VALUE), undefined);
    expect(await states()).toEqual(['starting']);
    await management.definitions.import(document({ ...VALUE, 'dest-queue': 'c' }), undefined);
    expect(await states()).toEqual(['paused']);
  });

  it('is not begun by a document that brings the consent along', async () => {
    await management.parameters.setParameter(PARAMETER, POLICYMAKER);
    const consent = management.parameters.get({ ...PLACE, component: 'shovel-consent' })!;
    await management.shovels.pause(PLACE);
    const value = JSON.parse(consent.value) as object;
    const document = {
      parameters: [
        { ...consent, value },
        { ...PLACE, component: 'job', value: {} },
      ],
    };
    const imported = await management.definitions.import(JSON.stringify(document), undefined);
    expect(imported).toMatchObject({ value: [{ outcome: 'failed' }, { outcome: 'failed' }] });
    expect(await states()).toEqual(['paused']);
  });

  it('is paused and resumed, and leaves nothing when it is deleted', async () => {
    await management.parameters.setParameter(PARAMETER, POLICYMAKER);
    await management.shovels.pause(PLACE);
    expect(await states()).toEqual(['paused']);
    await management.shovels.resume(PLACE, POLICYMAKER);
    await management.parameters.clear({ vhost: '/', component: 'shovel', name: 's' });
    expect(await states()).toEqual([]);
    await management.definitions.import(JSON.stringify({ parameters: [{ ...PARAMETER, value: VALUE }] }), undefined);
    expect(await states()).toEqual(['paused']);
    expect(await management.shovels.resume({ vhost: '/', name: 'none' }, POLICYMAKER)).toMatchObject({ ok: false });
  });

  it('that works here without a user is for administrators, also to resume', async () => {
    const value = { ...VALUE, 'src-uri': 'amqp://' };
    const parameter = { ...PARAMETER, value: JSON.stringify(value) };
    const refused = { ok: false, error: { code: 'access-refused' } };
    expect(await management.parameters.setParameter(parameter, POLICYMAKER)).toMatchObject(refused);
    await management.definitions.import(JSON.stringify({ parameters: [{ ...parameter, value }] }), undefined);
    expect(await management.shovels.resume(PLACE, POLICYMAKER)).toMatchObject(refused);
    expect(await management.shovels.resume(PLACE, { isAdministrator: true })).toMatchObject({ ok: true });
  });

  it.each(['amqp://guest:guest@/', 'amqp://guest:guest@localhost', 'amqp://any-name.example'])(
    'or an upstream that logs in as a local user is for administrators: %s',
    async uri => {
      const refused = { ok: false, error: { code: 'access-refused', text: expect.stringContaining("user 'guest'") } };
      for (const [component, value] of [
        ['shovel', { ...VALUE, 'src-uri': uri }],
        ['shovel', { ...VALUE, 'dest-uri': uri }],
        ['federation-upstream', { uri }],
      ] as const) {
        const parameter = { ...PLACE, component, value: JSON.stringify(value) };
        expect(await management.parameters.setParameter(parameter, POLICYMAKER)).toMatchObject(refused);
        expect(await management.parameters.setParameter(parameter, { isAdministrator: true })).toMatchObject({
          ok: true,
        });
      }
    },
  );

  it('to an exchange is imported with a warning, unless it says what becomes of unroutable messages', async () => {
    const toExchange = { 'src-uri': 'amqp://', 'src-queue': 'out', 'dest-uri': 'amqp://', 'dest-exchange': 'events' };
    const imported = (value: object) => management.parameters.put({ ...PARAMETER, value: JSON.stringify(value) });
    const paused = expect.stringContaining('paused');
    expect(await imported(toExchange)).toMatchObject({ value: [paused, expect.stringContaining('dest-unroutable')] });
    expect(await imported({ ...toExchange, 'dest-unroutable': 'keep' })).toMatchObject({ value: [paused] });
  });

  it('that makes no sense is refused; one that was stored so says what is wrong', async () => {
    const value = JSON.stringify({ 'src-uri': 'amqp://' });
    const set = await management.parameters.setParameter({ ...PARAMETER, value }, { isAdministrator: true });
    const text = "Validation failed\n\nKey \"dest-uri\" not found in s\nMust specify 'src-exchange' or 'src-queue'";
    expect(set).toEqual({ ok: false, error: { code: 'invalid', text } });
    await management.parameters.put({ ...PARAMETER, value });
    expect(await management.shovels.list()).toMatchObject([
      { state: 'terminated', reason: expect.stringMatching(/dest-uri/) },
    ]);
  });

  it('that is about to restart does not run', async () => {
    const gateway = new LocalGateway();
    const progress = { sinceMs: 0, sourceUri: '', destinationUri: '', forwarded: 0, pending: 0, reason: undefined };
    let consent = '';
    const shovels = new ShovelAdministration({
      gateway,
      queries: {
        running: async () => [{ ...PLACE, ...progress, state: 'running', consent, node: gateway.self.node }] as never,
      },
      nodeName: () => 'warren-0',
      checkBroker: async () => undefined,
      webhookRefusal: () => undefined,
      remoteQueues: NO_REMOTE_QUEUES,
      loopbackUsers: [],
      authenticate: () => expect.unreachable(),
      openSession: () => expect.unreachable(),
      nowMs: () => (consent === '' ? 1 : 2),
    });
    await shovels.set(PLACE, VALUE, POLICYMAKER);
    consent = gateway.parameters.get({ ...PLACE, component: 'shovel-consent' })!.value;
    expect(await shovels.list()).toMatchObject([{ state: 'running' }]);
    await shovels.resume(PLACE, POLICYMAKER);
    expect(await shovels.list()).toMatchObject([{ state: 'starting' }]);
  });

  it('shows passwords nowhere but in its parameter, and hides who agreed to it', async () => {
    await management.parameters.setParameter(PARAMETER, POLICYMAKER);
    expect(JSON.stringify((await management.shovels.list()).map(({ run, reason }) => [run, reason]))).not.toMatch(
      /secret/,
    );
    expect(management.parameters.parameters().map(({ component }) => component)).toEqual(['shovel']);
    expect((await exported(management)).parameters).toMatchObject([{ component: 'shovel', value: VALUE }]);
  });
});

it('refuses an sslmode that nodes of 1.1.0 do not know until the upgrade is finished', async () => {
  const { management, gateway } = localManagement();
  const set = (query: string) => {
    const value = { 'src-uri': `postgresql://warren@db/shop${query}`, 'src-table': 'outbox', 'dest-uri': 'amqp://' };
    return management.shovels.set(PLACE, value, { isAdministrator: true });
  };
  gateway.version = VERSIONS.v2_0_0 - 1;
  expect(await set('?sslmode=prefer')).toMatchObject({ error: { text: expect.stringContaining('finish-upgrade') } });
  for (const query of ['', '?sslmode=require']) expect(await set(query)).toMatchObject({ ok: true });
  gateway.version = VERSIONS.v2_0_0;
  expect(await set('?sslmode=prefer')).toMatchObject({ ok: true });
});

it('refuses such an sslmode in an import and in its dry run, too', async () => {
  const { management, gateway } = localManagement();
  const { definitions } = management;
  const value = {
    'src-uri': 'postgresql://warren@db/shop?sslmode=prefer',
    'src-table': 'outbox',
    'dest-uri': 'amqp://',
  };
  const document = JSON.stringify({ parameters: [{ ...PLACE, component: 'shovel', value }] });
  gateway.version = VERSIONS.v2_0_0 - 1;
  for (const importer of [definitions.newImport(), definitions.newCheck()]) {
    expect(await definitions.import(document, undefined, importer)).toMatchObject({
      value: [{ outcome: 'unsupported', detail: expect.stringMatching(/^sslmode=prefer .*finish-upgrade$/) }],
    });
  }
  expect(management.shovels.find(PLACE)).toBeUndefined();
  gateway.version = VERSIONS.v2_0_0;
  expect(await definitions.import(document, undefined)).toMatchObject({ value: [{ outcome: 'created' }] });
});

it.each([
  [VERSIONS.v2_0_0, 'src-exchange', false],
  [VERSIONS.v1_1_0, 'src-exchange', true],
  [VERSIONS.v1_1_0, 'src-queue', false],
])('a shovel that was set in version %i with %s may use a temporary queue: %s', async (version, source, expected) => {
  const { gateway, management } = localManagement();
  const ends = { 'src-uri': 'amqp://ann:secret@silent', 'dest-uri': 'amqp://ann:secret@h', 'dest-queue': 'b' };
  gateway.version = version;
  await management.shovels.set(PLACE, { ...ends, [source]: 'a' }, POLICYMAKER);
  gateway.version = VERSIONS.v2_0_0;
  expect(await management.shovels.set(PLACE, { ...ends, 'src-exchange': 'b' }, POLICYMAKER)).toMatchObject({
    ok: true,
  });
  expect(mayUseTemporaryQueue(PLACE, gateway.parameters)).toBe(expected);
});
