import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { definitionParts } from '../../../../src/admin/definitions/parts.ts';
import { DefinitionsReader } from '../../../../src/admin/definitions/reader.ts';
import type { Management } from '../../../../src/admin/management.ts';
import type { ImportResult } from '../../../../src/http-api/settings.ts';
import type { FieldTable } from '../../../../src/message/field-table.ts';
import type { LocalGateway } from '../../../harness/broker/local-gateway.ts';
import { exported, localManagement } from '../../../harness/broker/management.ts';
import { declareQueueIn } from '../../../harness/broker/metadata.ts';

const text = (name: string): string =>
  readFileSync(join(import.meta.dirname, `../../../fixtures/definitions/${name}.json`), 'utf8');

let gateway: LocalGateway;
let management: Management;

beforeEach(() => {
  ({ gateway, management } = localManagement());
});

async function imported(
  document: string | object,
  into = management,
  vhost?: string,
): Promise<readonly ImportResult[]> {
  const result = await into.definitions.import(
    typeof document === 'string' ? document : JSON.stringify(document),
    vhost,
  );
  if (!result.ok) throw new Error(JSON.stringify(result.error));
  return result.value;
}

const policy = (
  vhost: string,
  name: string,
  pattern: string,
  applyTo: string,
  definition: object,
  priority: number,
) => ({ vhost, name, pattern, 'apply-to': applyTo, definition, priority });

/** An operator policy, as RabbitMQ lists them among the parameters. */
const cap = (vhost: string, applyTo: string, definition: object) => ({
  vhost,
  component: 'operator_policy',
  name: 'cap',
  value: { pattern: '.*', 'apply-to': applyTo, definition, priority: 0 },
});

const outcomes = (results: readonly ImportResult[]): Record<string, number> => {
  const counts: Record<string, number> = {};
  for (const { outcome } of results) counts[outcome] = (counts[outcome] ?? 0) + 1;
  return counts;
};

it('imports a queue with partitions and a circuit breaker, as exports have it, and says that it has one partition', async () => {
  const queues = [{ name: 'q', vhost: '/', arguments: { 'x-parts': 3, 'x-circuit-breaker': 5 } }];
  expect(await imported({ queues })).toMatchObject([
    { outcome: 'created', detail: expect.stringContaining('has one partition') },
  ]);
});

const queue = (more: object = {}) => ({
  name: 'q',
  vhost: '/',
  durable: true,
  auto_delete: false,
  arguments: {},
  ...more,
});

describe('an import', () => {
  it.each(['rabbitmq-3.8-http', 'rabbitmq-3.10', 'rabbitmq-3.13', 'rabbitmq-4.1'])(
    'of %s makes what is offered here, names the rest, and costs nothing the second time',
    async name => {
      const isDone = ({ outcome }: ImportResult): boolean => ['created', 'updated', 'existed'].includes(outcome);
      const first = await imported(text(name));
      const again = await imported(text(name));
      expect(outcomes(first).created).toBeGreaterThan(5);
      expect(first.filter(({ outcome }) => outcome === 'failed' || outcome === 'differs')).toEqual([]);
      expect(again.filter(result => !isDone(result))).toEqual(first.filter(result => !isDone(result)));
      expect(outcomes(again)).not.toMatchObject({ created: expect.anything() });
      expect(outcomes(again)).not.toMatchObject({ updated: expect.anything() });
    },
  );

  it('tells what was created, changed, was there, differs, and refers to nothing', async () => {
    await imported({ queues: [queue()], vhosts: [{ name: 'v', description: 'old' }] });
    const results = await imported({
      vhosts: [{ name: 'v', description: 'new' }, { name: 'w' }],
      permissions: [
        { user: 'guest', vhost: '/', configure: '.*', write: '.*', read: '.*' },
        { user: 'nobody', vhost: '/', configure: '.*', write: '.*', read: '.*' },
      ],
      queues: [queue(), queue({ name: 'new' }), queue({ vhost: 'none' })],
      exchanges: [{ name: 'e', vhost: '/', type: 'topic', durable: true, auto_delete: false }],
      bindings: [
        { source: 'e', vhost: '/', destination: 'q', destination_type: 'queue', routing_key: '#' },
        { source: 'e', vhost: '/', destination: 'gone', destination_type: 'queue', routing_key: '#' },
      ],
    });
    expect(results.map(({ item, outcome }) => `${outcome} ${item}`)).toEqual([
      "updated vhost 'v'",
      "created vhost 'w'",
      "existed permission of user 'guest' in vhost '/'",
      "dangling permission of user 'nobody' in vhost '/'",
      "created exchange 'e' in vhost '/'",
      "existed queue 'q' in vhost '/'",
      "created queue 'new' in vhost '/'",
      "dangling queue 'q' in vhost 'none'",
      "created binding of exchange 'e' to queue 'q' with key '#' in vhost '/'",
      "dangling binding of exchange 'e' to queue 'gone' with key '#' in vhost '/'",
    ]);
    const [differs] = await imported({ queues: [queue({ auto_delete: true })] });
    expect(differs).toEqual({
      item: "queue 'q' in vhost '/'",
      outcome: 'differs',
      detail: "queue 'q' in virtual host '/' exists with auto_delete 'false', not 'true'",
    });
  });

  it('leaves out arguments of exchanges that the first release stored, and no new exchange can have', async () => {
    const once = { name: 'once', vhost: '/', type: 'topic', arguments: { 'x-message-deduplication': true } };
    const detail = "without the argument 'x-message-deduplication': queues recognise duplicates, exchanges do not";
    const item = "exchange 'once' in vhost '/'";
    expect(await imported({ exchanges: [once] })).toEqual([{ item, outcome: 'created', detail }]);
    expect(await imported({ exchanges: [once] })).toEqual([{ item, outcome: 'existed', detail: '' }]);
    expect(gateway.topology.exchange('/', 'once')?.record.arguments.size).toBe(0);
  });

  it('brings users to what the document says, and lets go of a password and of limits', async () => {
    await imported({
      users: [{ name: 'u', password: 'secret', tags: ['a'], limits: { 'max-connections': 3 } }],
    });
    expect(management.administration.view.user('u')).toMatchObject({ tags: ['a'], limits: { connectionsMax: 3 } });
    const again = { name: 'u', password_hash: '', tags: 'b,c', limits: { 'max-connections': -1, 'max-channels': 5 } };
    expect(outcomes(await imported({ users: [again] }))).toEqual({ updated: 1 });
    expect(management.administration.view.user('u')).toMatchObject({
      password: undefined,
      tags: ['b', 'c'],
      limits: { connectionsMax: undefined, channelsMax: 5 },
    });
    expect(outcomes(await imported({ users: [again] }))).toEqual({ existed: 1 });
  });

  it('adds a user without a password, and leaves theirs to users who are there', async () => {
    const users = ['guest', 'certified'].map(name => ({ name, tags: 'administrator' }));
    expect((await imported({ users })).map(({ outcome, detail }) => [outcome, detail])).toEqual([
      ['existed', ''],
      ['created', "without a password, tags 'administrator'"],
    ]);
    expect(management.administration.hasPassword('guest', { clear: 'guest' })).toBe(true);
    expect(management.administration.hasPassword('certified', 'none')).toBe(true);
    expect(outcomes(await imported({ users }))).toEqual({ existed: 2 });
  });

  it('names what it changes in users and permissions, and what it gives back to them', async () => {
    const all = { configure: '.*', write: '.*', read: '.*' };
    const document = {
      users: [
        { name: 'guest', password_hash: 'd2Fycg/mEkHejBhwT2TESLC0I72WJK5djSfz+byMJddMQLtL', tags: ['administrator'] },
        { name: 'ada', password: 'old', tags: ['management'], limits: { 'max-connections': 3 } },
        { name: 'bob', password_hash: '', tags: [] },
      ],
      permissions: [
        { user: 'guest', vhost: '/', ...all },
        { user: 'ada', vhost: '/', ...all },
      ],
      topic_permissions: [{ user: 'ada', vhost: '/', exchange: 'amq.topic', write: 'a', read: 'b' }],
    };
    const named = async (): Promise<readonly string[]> =>
      (await imported(document))
        .filter(({ detail }) => detail !== '')
        .map(({ outcome, item, detail }) => `${outcome} ${item}: ${detail}`);
    expect(await named()).toEqual([
      "created user 'ada': with a password, tags 'management'",
      "created user 'bob': without a password, no tags",
    ]);
    expect(await named()).toEqual([]);
    const { administration } = management;
    await administration.putUser({ user: 'ada', password: { clear: 'new' }, tags: [] });
    await administration.setUserLimits('ada', {});
    await administration.putUser({ user: 'bob', password: { clear: 'new' } });
    await administration.setPermissions({ user: 'guest', vhost: '/', ...all, configure: '^mine' });
    await administration.clearPermissions({ user: 'ada', vhost: '/' });
    await administration.setTopicPermissions({ user: 'ada', vhost: '/', exchange: 'amq.topic', write: 'a', read: '' });
    expect(await named()).toEqual([
      "updated user 'ada': has another password now; tags 'management' instead of no tags; max-connections 3 instead of unlimited",
      "updated user 'bob': has no password any more",
      "updated permission of user 'guest' in vhost '/': configure '.*' instead of '^mine'",
      "created permission of user 'ada' in vhost '/': configure '.*', write '.*', read '.*'; the user had no permission",
      "updated topic permission of user 'ada' for exchange 'amq.topic' in vhost '/': read 'b' instead of ''",
    ]);
    expect(administration.hasPassword('ada', { clear: 'old' })).toBe(true);
  });

  it('gives new users the permissions that stand with them, and others none', async () => {
    const permissions = { '/': { configure: '', write: 'a', read: 'b' } };
    const users = ['guest', 'new'].map(name => ({ name, password: name, tags: 'administrator', permissions }));
    const results = await imported({ users });
    expect(results.map(({ outcome, item }) => `${outcome} ${item}`)).toEqual([
      "existed user 'guest'",
      "ignored permission of user 'guest' in vhost '/'",
      "created user 'new'",
      "created permission of user 'new' in vhost '/'",
    ]);
    expect(management.administration.view.permission('new', '/')).toMatchObject({
      configure: '',
      write: 'a',
      read: 'b',
    });
  });

  it('changes nothing when anything in the document is wrong', async () => {
    const result = await management.definitions.import(
      JSON.stringify({ vhosts: [{ name: 'v' }], queues: [{ name: 'q' }] }),
      undefined,
    );
    expect(result).toMatchObject({ ok: false, error: { code: 'invalid' } });
    expect(management.administration.view.vhost('v')).toBeUndefined();
    for (const json of ['', '{', 'null', `"${'x'.repeat(2 * 1024 * 1024)}"`]) {
      expect((await management.definitions.import(json, undefined)).ok).toBe(false);
    }
  });

  it('makes queues that were named by a broker, and such as belong to no connection', async () => {
    await imported({ queues: [queue({ name: 'amq.gen-abc' })] });
    expect(gateway.topology.queue('/', 'amq.gen-abc')).toMatchObject({ exclusiveOwner: undefined, durable: true });
  });

  it('gives queues without a type the one that is usual in their vhost, as for clients', async () => {
    const vhosts = [{ name: 'v', default_queue_type: 'quorum' }];
    await imported({
      vhosts,
      queues: [queue({ vhost: 'v' }), queue({ vhost: 'v', name: 'short', auto_delete: true })],
    });
    const typeOf = (name: string) => gateway.topology.queue('v', name)!.arguments.get('x-queue-type');
    expect(typeOf('q')).toEqual({ type: 'string', value: 'quorum' });
    expect(typeOf('short')).toBeUndefined();
  });

  it('starts the time after which an unused queue expires', async () => {
    await imported({ queues: [queue({ arguments: { 'x-expires': 60_000 } }), queue({ name: 'lasting' })] });
    await gateway.settle();
    const isKnownAtHome = (name: string): boolean =>
      gateway.machine('shard').queueCounts(gateway.topology.queue('/', name)!.id) !== undefined;
    expect(isKnownAtHome('q')).toBe(true);
    expect(isKnownAtHome('lasting')).toBe(false);
  });
});

describe('an export', () => {
  const sorted = (document: Record<string, unknown[]>): Record<string, unknown> =>
    Object.fromEntries(
      Object.entries(document).map(([section, entries]) => [
        section,
        Array.isArray(entries) ? entries.map(entry => JSON.stringify(entry)).sort() : entries,
      ]),
    );

  it.each(['rabbitmq-3.8-http', 'rabbitmq-3.10', 'rabbitmq-3.13', 'rabbitmq-4.1'])(
    'of what came from %s, imported elsewhere, is exported the same',
    async name => {
      await imported(text(name));
      const first = await exported(management);
      const other = localManagement();
      expect(outcomes(await imported(first, other.management))).not.toMatchObject({ failed: expect.anything() });
      expect(sorted(await exported(other.management))).toEqual(sorted(first));
    },
  );

  it('has the policies and parameters that it came with, and imports them into another broker just so', async () => {
    for (const name of ['rabbitmq-3.8-http', 'rabbitmq-3.10', 'rabbitmq-3.13', 'rabbitmq-4.1']) {
      await imported(text(name));
    }
    const { policies, parameters, global_parameters: globals } = await exported(management);
    expect(policies).toEqual([
      policy('/', 'ha-all', '^ha\\.', 'queues', { 'ha-mode': 'all' }, 0),
      policy('/', 'ttl-logs', '^logs\\.', 'queues', { 'message-ttl': 86_400_000 }, 3),
      policy('flows', 'ttl', '^flow\\.', 'quorum_queues', { 'message-ttl': 60_000 }, 1),
    ]);
    expect(parameters!.filter(entry => (entry as { component: string }).component !== 'vhost-limits')).toEqual([
      cap('billing', 'queues', { 'max-length': 100_000 }),
      cap('flows', 'quorum_queues', { 'delivery-limit': 50 }),
      expect.objectContaining({ vhost: 'shop', component: 'shovel', name: 'to-archive' }),
    ]);
    expect(globals).toEqual([{ name: 'mqtt_port_to_vhost_mapping', value: { 1883: 'flows' } }]);
  });

  it.each([2 ** 63, -1e20, Number.MAX_VALUE])('can be imported if an argument is the double %d', async value => {
    const table: FieldTable = new Map([['limit', { type: 'double', value }]]);
    declareQueueIn(gateway.topology, 'q', { durable: true, arguments: table });
    let text = '';
    for await (const piece of management.definitions.export('/')) text += piece;
    const other = localManagement();
    await imported(text, other.management, '/');
    expect(other.gateway.topology.queue('/', 'q')?.arguments).toEqual(table);
  });

  it('has everything that RabbitMQ wants to find, and of numbers all digits', async () => {
    const table: FieldTable = new Map([
      ['large', { type: 'int64', value: 9_007_199_254_740_993n }],
      ['price', { type: 'decimal', scale: 2, value: 1999 }],
      ['raw', { type: 'bytes', value: new TextEncoder().encode('é') }],
      ['when', { type: 'timestamp', value: 1_700_000_000n }],
      ['nothing', { type: 'void' }],
    ]);
    const owner = { ...gateway.self, connection: 1 };
    const flags = { vhost: '/', durable: true, autoDelete: false, arguments: table, owner };
    await gateway.declareQueue({ ...flags, name: 'q', exclusive: false, serverNamed: false });
    await gateway.declareQueue({ ...flags, name: 'mine', exclusive: true, serverNamed: false });
    const ends = { vhost: '/', source: 'amq.topic', routingKey: 'k', arguments: new Map(), owner };
    await gateway.bind({ ...ends, destination: { kind: 'queue', name: 'q' } });
    await gateway.bind({ ...ends, destination: { kind: 'queue', name: 'mine' } });
    let json = '';
    for await (const piece of management.definitions.export(undefined)) json += piece;
    expect(json).toContain('"large":9007199254740993,"nothing":null,"price":19.99,"raw":"é","when":1700000000');
    const document = JSON.parse(json) as Record<string, unknown>;
    expect(Object.keys(document)).toEqual(
      expect.arrayContaining([
        'rabbit_version',
        'users',
        'vhosts',
        'permissions',
        'topic_permissions',
        'parameters',
        'global_parameters',
        'policies',
        'queues',
        'exchanges',
        'bindings',
      ]),
    );
    // Objects that belong to a connection cannot be restored.
    expect(document.queues).toMatchObject([{ name: 'q' }]);
    expect(document.bindings).toEqual([
      {
        source: 'amq.topic',
        vhost: '/',
        destination: 'q',
        destination_type: 'queue',
        routing_key: 'k',
        arguments: {},
      },
    ]);
    expect(document.exchanges).toEqual([]);
  });

  it('of one vhost says nothing of vhosts and users, and can be imported into another', async () => {
    await imported(text('rabbitmq-3.10'));
    const document = await exported(management, 'billing');
    expect(document.users).toBeUndefined();
    const plain = { name: 'invoices.plain', durable: true, auto_delete: false, arguments: {} };
    expect(document.queues).toContainEqual(plain);
    expect(outcomes(await imported({ vhosts: [{ name: 'copy' }] }))).toEqual({ created: 1 });
    const { parameters, policies, queues, exchanges, bindings } = document;
    const count = [parameters, policies, queues, exchanges, bindings].flat().length;
    expect(outcomes(await imported(JSON.stringify(document), management, 'copy'))).toEqual({ created: count });
    expect(gateway.topology.queue('copy', 'invoices.plain')).toBeDefined();
    expect(management.administration.view.vhost('copy')?.limits.queuesMax).toBe(500);
  });
});

describe('parts of a document', () => {
  it('have a dead-letter queue before the preset that would create it', () => {
    const queues = [{ name: 'a', preset: 'jobs' }, ...Array(200).fill({ name: 'b' }), { name: 'a.failed' }];
    const sent = [...definitionParts({ queues })].flatMap(part => JSON.parse(part).queues ?? []);
    expect(sent).toEqual([...queues.slice(1), queues[0]]);
  });

  it('are documents in an order in which they can be imported, none of them large', () => {
    const queues = Array.from({ length: 450 }, (_, i) => queue({ name: `q${i}` }));
    const long = queue({ name: 'long', arguments: { note: 'n'.repeat(100_000) } });
    const document = { bindings: [{ a: 1 }], queues: [...queues, long, long], vhosts: [{ name: 'v' }], other: [1] };
    const parts = [...definitionParts({ rabbit_version: '3.4.0', ...document })].map(
      part => JSON.parse(part) as Record<string, unknown[]>,
    );
    expect(parts.map(part => Object.keys(part).filter(name => name !== 'rabbit_version')[0])).toEqual([
      'vhosts',
      'queues',
      'queues',
      'queues',
      'queues',
      'bindings',
      'other',
    ]);
    expect(parts.flatMap(part => part.queues ?? [])).toEqual(document.queues);
    expect(parts.every(part => (part.rabbit_version as unknown) === '3.4.0')).toBe(true);
    for (const part of parts) expect(JSON.stringify(part).length).toBeLessThan(256 * 1024);
  });
});

describe('a document that is read while it arrives', () => {
  const read = (text: string, length = 7): readonly unknown[] | string => {
    const reader = new DefinitionsReader();
    for (let at = 0; at < text.length; at += length) reader.push(text.slice(at, at + length));
    const parts = reader.end();
    return parts.ok ? Array.from(parts.value, part => JSON.parse(part) as unknown) : parts.error;
  };

  it('may be written by hand', () => {
    const text = `{ 'queues': [ {"name": "a"}, /* the last one */ {"name": "b"}, ], }`;
    for (const length of [1, 1_000]) expect(read(text, length)[0]).toEqual({ queues: [{ name: 'a' }, { name: 'b' }] });
  });

  it.each([1, 200, 400, 450])('has the entry of a dead-letter queue at place %i no later than its preset', place => {
    const presets: object[] = Array.from({ length: 450 }, (_, i) => ({ name: `q${i}`, preset: 'jobs' }));
    const text = JSON.stringify({ queues: presets.toSpliced(place, 0, { name: 'q0.failed' }) });
    const names = (read(text) as { queues?: { name: string }[] }[]).flatMap(({ queues = [] }) =>
      queues.map(one => one.name),
    );
    expect([names.length, new Set(names).size]).toEqual([451, 451]);
    expect(names.indexOf('q0.failed')).toBeLessThan(names.indexOf('q0'));
  });

  it('has the parts of one that was read before, however it is cut', () => {
    const queues = Array.from({ length: 450 }, (_, i) => queue({ name: `q${i},]}"\\[{`, arguments: { a: [1, [2]] } }));
    const document = { rabbit_version: '3.4.0', queues, vhosts: [], note: { queues: [1] }, other: [[1], 2], b: [] };
    const entries = (parts: readonly unknown[]): unknown[] =>
      parts.flatMap(part => (part as typeof document).queues ?? []);
    const expected = Array.from(definitionParts(document), part => JSON.parse(part) as unknown);
    for (const length of [1, 7, 1_000_000]) {
      const parts = read(JSON.stringify(document, null, 1), length) as unknown[];
      expect(parts.slice(0, -1)).toEqual(expected.slice(0, -1));
      expect(entries(parts)).toEqual(queues);
      expect(parts.at(-1)).toMatchObject({ note: { queues: [1] }, other: [expect.anything()], b: [] });
    }
  });

  it.each([
    ['{"queues":[{"name":1}'],
    ['{"queues":[{"name":]}'],
    ['{"queues":[1}}'],
    ['{"queues":[1],,}'],
    ['[{"queues":[]}]'],
    ['"queues"'],
    [']]]]['],
  ])('%s is none', text => {
    expect(read(text)).toBe('failed_to_parse_json');
  });

  it.each([
    [' ', 'the document is empty'],
    ['{"name":"shop","description":"A shop","files":["dist"]}', expect.stringContaining('has no definitions')],
    ['{}', [{}]],
    ['{"queues":[]}', [{}]],
    ['{"rabbit_version":"4.2.0","later":1}', [{ rabbit_version: '4.2.0', later: 1 }]],
  ])('%j is checked for definitions', (text, expected) => {
    expect(read(text)).toEqual(expected);
  });
});

describe('a check', () => {
  /** Returns the results of a dry run and of the import. */
  async function both(document: string | object) {
    const text = typeof document === 'string' ? document : JSON.stringify(document);
    const before = await exported(management);
    const checked = await management.definitions.import(text, undefined, management.definitions.newCheck());
    expect(await exported(management)).toEqual(before);
    return [checked.ok && checked.value, await imported(text)] as const;
  }

  it('has the results of an import where names are missing or an entry comes twice', async () => {
    const place = { vhost: '/' };
    const binding = { source: 'amq.topic', ...place, destination_type: 'queue', routing_key: 'k', arguments: {} };
    const all = { configure: '.*', write: '.*', read: '.*' };
    await imported({ queues: [queue({ name: 'here' })] });
    const [checked, done] = await both({
      vhosts: [{ name: '/' }, { name: 'new' }],
      users: [{ name: 'ada', password_hash: '', tags: [] }],
      permissions: [
        { user: 'GUEST', ...place, ...all },
        { user: 'ada', vhost: 'new', ...all },
        { user: 'ada', vhost: 'Shop', ...all },
      ],
      exchanges: [{ name: 'x', vhost: 'new', type: 'topic', durable: true, auto_delete: false, arguments: {} }],
      queues: [
        queue({ name: 'twice', arguments: { 'x-max-length': 10 } }),
        queue({ name: 'twice', arguments: { 'x-max-length': 1000 } }),
        queue({ name: 'lost', vhost: 'Shop' }),
        queue({ name: 'q', vhost: 'new' }),
      ],
      bindings: [
        { ...binding, destination: 'gibtsnicht' },
        { ...binding, destination: 'here' },
        { ...binding, source: 'amq.Topic', destination: 'here' },
        { ...binding, source: 'x', vhost: 'new', destination: 'q' },
      ],
    });
    expect(checked).toEqual(done);
    expect(outcomes(done)).toEqual({ updated: 1, created: 8, dangling: 5, differs: 1 });
  });

  it('knows the virtual host of a parameter, and the limit of its queues', async () => {
    const document = {
      vhosts: [{ name: 'small', limits: { 'max-queues': 1 } }],
      parameters: [{ vhost: 'Shop', component: 'other', name: 'x', value: 1 }],
      queues: [queue({ vhost: 'small' }), queue({ vhost: 'small', name: 'more' })],
    };
    const check = management.definitions.newCheck();
    const checked = await management.definitions.import(JSON.stringify(document), undefined, check);
    expect(checked.ok && checked.value.slice(2)).toMatchObject([
      { outcome: 'dangling', detail: "there is no virtual host 'Shop'" },
      { outcome: 'created' },
      { outcome: 'failed', detail: expect.stringContaining('queue limit') },
    ]);
  });

  it.each(['rabbitmq-3.8-http', 'rabbitmq-3.10', 'rabbitmq-3.13', 'rabbitmq-4.1'])(
    'has the results of an import of %s',
    async name => {
      const [checked, done] = await both(text(name));
      expect(checked).toEqual(done);
    },
  );
});
