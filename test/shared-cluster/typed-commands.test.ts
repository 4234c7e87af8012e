import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { runHere, runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

const directory = mkdtempSync(join(tmpdir(), 'warren-typed-'));
let cluster: RunningCluster;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
});

afterAll(async () => {
  await cluster.stop();
  rmSync(directory, { recursive: true });
});

const warren = (...words: readonly string[]) => runWarren(cluster, ...words);

it('names a virtual host that does not exist', async () => {
  expect(await warren('vhosts', 'add', 'shop')).toMatchObject({ code: 0 });
  const refused = { code: 1, out: '', error: "warren: there is no virtual host 'Shop'; did you mean 'shop'?\n" };
  for (const family of ['queues', 'bindings', 'permissions', 'policies', 'exchanges']) {
    expect([family, await warren(family, 'list', '--vhost', 'Shop')]).toEqual([family, refused]);
  }
  expect(await warren('queues', 'list', '--vhost', 'shop', '--json')).toMatchObject({ code: 0, out: '[]\n' });
  const file = join(directory, 'backup.json');
  expect(await warren('definitions', 'export', file, '--vhost', 'Shop')).toMatchObject({ code: 1 });
  expect(() => readFileSync(file)).toThrow(/ENOENT/);
  await warren('vhosts', 'delete', 'shop');
});

it('names queues that do not exist, and deletes the others', async () => {
  await warren('messages', 'publish', 'orders', 'x', '--create');
  expect(await warren('queues', 'purge', 'orders', 'Order.failed')).toEqual({
    code: 2,
    out: 'purged 1 queue\n',
    error: "warren: there is no queue 'Order.failed'\n",
  });
  expect(await warren('queues', 'delete', 'orders', 'Order.failed')).toMatchObject({ code: 2 });
  expect(await warren('queues', 'delete', 'orders', 'Order.failed')).toMatchObject({
    code: 1,
    error: "warren: there is no queue 'orders', 'Order.failed'\n",
  });
});

it.each([
  ['queues pause none', "queue 'none' in virtual host '/'"],
  ['messages peek none', "queue 'none' in virtual host '/'"],
  ['queues purge none --vhost none', "virtual host 'none'"],
  ['schedules pause none', "schedule 'none' in virtual host '/'"],
  ['vhosts protect none', "virtual host 'none'"],
  ['tasks stop none', "bulk operation 'none'"],
])('%s: names the object that does not exist', async (words, missing) => {
  expect(await warren(...words.split(' '))).toEqual({ code: 1, out: '', error: `warren: there is no ${missing}\n` });
});

it('deletes no messages by an age without a unit', async () => {
  await warren('messages', 'publish', 'old', 'hello', '--create');
  expect(await warren('messages', 'delete', 'old', '--older-than', '7')).toMatchObject({
    code: 1,
    error: expect.stringMatching(/--older-than is '7', .* write 7s, 7m, 7h or 7d$/m),
  });
  expect(await warren('messages', 'delete', 'old', '--older-than', '7D')).toMatchObject({
    code: 0,
    out: 'deleted 0 messages\n',
  });
  await warren('queues', 'delete', 'old');
});

it('writes the bytes of a body where no person reads them', async () => {
  const channel = await (await cluster.connect('guest')).createConfirmChannel();
  await channel.assertQueue('bodies');
  for (const body of [Buffer.from('Größe', 'latin1'), Buffer.from('a\nb\n'), Buffer.from('c')]) {
    channel.sendToQueue('bodies', body);
  }
  await channel.waitForConfirms();
  expect(await warren('messages', 'get', 'bodies')).toEqual({ code: 0, out: 'Gr\ufffd\ufffde', error: '' });
  expect(await warren('messages', 'get', 'bodies', '--count', '2')).toEqual({ code: 0, out: 'a\nb\nc\n', error: '' });
  await channel.deleteQueue('bodies');
});

it('splits tags at commas, and refuses those that would have no effect', async () => {
  const tagsOf = async () =>
    JSON.parse((await warren('users', 'list', '--json')).out).find(({ name = '' }) => name === 'eve').tags;
  await warren('users', 'add', 'eve', 'pw', '--tags', 'management');
  expect(await warren('users', 'set-tags', 'eve', 'management,monitoring', 'own')).toMatchObject({ code: 0 });
  expect(await tagsOf()).toEqual(['management', 'monitoring', 'own']);
  expect((await warren('users', 'set-tags', 'eve', 'Administrator')).error).toMatch(/did you mean administrator\?/);
  expect((await warren('users', 'set-tags', 'eve', 'management;monitoring')).error).toMatch(
    /separate tags with commas/,
  );
  expect(await tagsOf()).toHaveLength(3);
  await warren('users', 'delete', 'eve');
});

it('shows the next runs of a schedule, and refuses one that reaches no queue', async () => {
  const set = (times: string, ...more: readonly string[]) => warren('schedules', 'set', 's', times, ...more);
  await warren('messages', 'publish', 'q', 'x', '--create');
  const daily = await set('0 3 * * *', '--key', 'q', '--zone', 'Europe/Berlin');
  expect(daily.out.split('\n')).toEqual([
    'next runs (Europe/Berlin):',
    ...Array(3).fill(expect.stringMatching(/ 03:00:00$/)),
    '',
  ]);
  const hourly = await set('0 3 * * ? *', '--key', 'q');
  expect(new Set(hourly.out.match(/\d\d:\d\d:\d\d/g))).toHaveProperty('size', 3);
  for (const times of ['7D', '1h30m']) expect(await set(times, '--key', 'q')).toMatchObject({ code: 0 });
  const refusals: readonly (readonly [words: readonly string[], error: RegExp])[] = [
    [['0 3 * * *'], /a schedule needs "key", the name of a queue, or "exchange"/],
    [['0 3 * * *', '--key', 'Q'], /there is no queue 'Q'; create the queue or the binding first/],
    [['0 3 * * *', '--exchange', 'amq.topic', '--key', 'k'], /'amq.topic' leads to no queue with the key 'k'/],
    [['90', '--key', 'q'], /the unit is missing; write 90s, 90m, 90h or 90d/],
    [['03:00', '--key', 'q'], /for this time of day is '0 3 \* \* \*'/],
    [['daily', '--key', 'q'], /neither a time such as 30s, 10m, 2h or 7d nor a cron expression/],
  ];
  for (const [[times, ...more], error] of refusals) {
    expect(await set(times!, ...more)).toMatchObject({ code: 1, out: '', error: expect.stringMatching(error) });
  }
  await warren('schedules', 'delete', 's');
  await warren('queues', 'delete', 'q');
});

it('reads the JSON of a policy as that of a file, and names what is wrong with it', async () => {
  const set = (definition: string) => warren('policies', 'set', 'p', '^p$', definition);
  expect(await set("{'max-length':1000, 'max-length-bytes':'1GiB',}")).toEqual({ code: 0, out: '', error: '' });
  expect(JSON.parse((await warren('policies', 'list', '--json')).out)).toMatchObject([
    { name: 'p', definition: { 'max-length': 1_000, 'max-length-bytes': 2 ** 30 } },
  ]);
  expect((await set('{max-length:1000}')).error).toMatch(/the quotes are missing: Windows PowerShell removes them/);
  expect((await set('{"max-length":1000')).error).toMatch(/^warren: DEFINITION is not valid JSON: .*line 1 column/);
  await warren('policies', 'clear', 'p');
});

it('says what is missing in the address of a node', async () => {
  const errorOf = async (address: string) => (await runHere(['queues', 'list', '--address', address])).error;
  expect(await errorOf('broker1')).toBe('warren: the address broker1 has no port; write broker1:7672\n');
  expect(await errorOf('http://127.0.0.1:15672')).toMatch(/begins with http:\/\/; write HOST:PORT with the gRPC port/);
  process.env.WARREN_ADDRESS = `127.0.0.1:${cluster.ports[0]!.grpc}\r`;
  try {
    expect(await runHere(['queues', 'list'])).toMatchObject({ code: 0, error: '' });
  } finally {
    delete process.env.WARREN_ADDRESS;
  }
});

it('tells tools how many definitions were not imported', async () => {
  const http = new HttpTestClient(cluster.ports[0]!.management);
  const permissions = [{ user: 'GUEST', vhost: '/', configure: '', write: '', read: '' }];
  const answer = await http.ask('POST', '/api/definitions', { permissions }, { 'content-type': 'application/json' });
  expect([answer.status, answer.headers.get('x-skipped-entries')]).toEqual([204, '1']);
});

it('says whether a node would start, and changes nothing', async () => {
  const [path, dataDir] = [join(directory, 'warren.yaml'), join(directory, 'none', 'data')];
  const ports = 'amqpPort: off, grpcPort: 0, mqttPort: off, mqttWebPort: off, stompPort: off, stompWebPort: off';
  const listen = `listen: { ${ports}, managementPort: ${cluster.ports[0]!.management}, metricsPort: 0, clusterPort: 0 }`;
  const check = (text: string) => {
    writeFileSync(path, text);
    return runHere(['server', '--config', path, '--check']);
  };
  const right = await check(`dataDir: ${dataDir}\nsecret: sixteen characters\n${listen}\n`);
  expect(right).toMatchObject({ code: 0, error: expect.stringMatching(/^warren: port \d+ of 127.0.0.1 is in use/) });
  expect(right.out).toMatch(/nodeName +warren-0 +default\n/);
  expect(right.out).toContain(dataDir);
  expect(right.out).toMatch(/secret +\(not shown\) +file\n/);
  expect(right.out).toMatch(/\nA node can start with this configuration\.\n$/);
  expect(() => readFileSync(dataDir)).toThrow(/ENOENT/);
  const others = `listen: { host: 127.0.0.2, clusterHost: 127.0.0.1, clusterPort: ${cluster.ports[0]!.management}, managementPort: 0, metricsPort: 0, ${ports} }`;
  expect((await check(`dataDir: ${dataDir}\n${others}\n`)).error).toBe('');
  expect((await check(`dataDir: ${dataDir}\nsecret: sixteen characters\n${others}\n`)).error).toMatch(
    /^warren: port \d+ of 127.0.0.1 is in use/,
  );
  const { amqp, management } = cluster.ports[0]!;
  const several = `listen: { addresses: { amqp: "0 127.0.0.1:${management}", stomp: "127.0.0.1:${amqp}" }, clusterPort: 0, metricsPort: 0, grpcPort: 0, managementPort: 0, mqttPort: off, mqttWebPort: off, stompWebPort: off }`;
  expect((await check(`dataDir: ${dataDir}\n${several}\n`)).error).toBe(
    `warren: ports ${management}, ${amqp} of 127.0.0.1 are in use, by this node or another program\n`,
  );
  expect(await check(`dataDir: ${path}\n${listen}\n`)).toMatchObject({
    code: 1,
    error: expect.stringMatching(/is a file|ENOTDIR/),
  });
  const ldap = `{ servers: localhost, rights: users, userDnPattern: "cn=\${username}", authorityFile: /nowhere }`;
  expect((await check(`auth: { order: "ldap,internal" }\nldap: ${ldap}\n`)).error).toMatch(
    /"ldap.authorityFile" \/nowhere/,
  );
});
