import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { type Definition, itemName } from '../../../../src/admin/definitions/definitions.ts';
import { parseDefinitions } from '../../../../src/admin/definitions/parser.ts';
import { definitionParts } from '../../../../src/admin/definitions/parts.ts';
import { table, text } from '../../../harness/broker/metadata.ts';

const fixture = (name: string): unknown =>
  JSON.parse(readFileSync(join(import.meta.dirname, `../../../fixtures/definitions/${name}.json`), 'utf8'));

function parsed(document: unknown, vhost?: string): readonly Definition[] {
  const result = parseDefinitions(document, { vhost });
  if (!result.ok) throw new Error(result.error.join('\n'));
  return result.value;
}

function problems(document: unknown): readonly string[] {
  const result = parseDefinitions(document, { vhost: undefined });
  return result.ok ? [] : result.error;
}

const ofKind = (definitions: readonly Definition[], kind: Definition['kind']): string[] =>
  definitions.filter(definition => definition.kind === kind).map(itemName);

const policy = (more: object) => ({ vhost: '/', pattern: '.*', 'apply-to': 'all', priority: 0, ...more });
const queue = (more: object) => ({ name: 'q', vhost: '/', durable: true, auto_delete: false, arguments: {}, ...more });

describe('definitions of releases of RabbitMQ', () => {
  it('3.8 by HTTP: tags are one text, limits of vhosts parameters, a password in clear', () => {
    const definitions = parsed(fixture('rabbitmq-3.8-http'));
    expect(definitions.filter(({ kind }) => kind === 'user')).toMatchObject([
      { user: 'guest', tags: ['administrator'], limits: undefined },
      { user: 'reports', tags: ['monitoring', 'management'] },
      { user: 'plain', password: { clear: 'set by hand' }, tags: [] },
    ]);
    expect(definitions.filter(({ kind }) => kind === 'vhost-limits')).toEqual([
      { kind: 'vhost-limits', vhost: 'reports', limits: { connectionsMax: 50, queuesMax: undefined } },
    ]);
    expect(ofKind(definitions, 'queue')).toEqual([
      "queue 'reports.daily' in vhost 'reports'",
      "queue 'reports.lazy' in vhost 'reports'",
    ]);
    expect(ofKind(definitions, 'ignored')).toEqual([
      "global parameter 'cluster_name'",
      "global parameter 'internal_cluster_id'",
    ]);
    expect(ofKind(definitions, 'exchange')).toContain("exchange 'later' in vhost 'reports'");
    expect(ofKind(definitions, 'parameter')).toEqual(["policy 'ha-all' in vhost '/'"]);
    expect(ofKind(definitions, 'unsupported')).toEqual([]);
  });

  it('3.10 by rabbitmqctl: limits as pairs, tags of a vhost as one text, users without a password, arguments', () => {
    const definitions = parsed(fixture('rabbitmq-3.10'));
    expect(definitions).toContainEqual({
      kind: 'vhost',
      vhost: 'billing',
      description: 'Invoices and payments',
      tags: ['production', 'finance'],
    });
    const limits = { connectionsMax: 100, queuesMax: 500 };
    expect(definitions).toContainEqual({ kind: 'vhost-limits', vhost: 'billing', limits });
    expect(definitions.find(definition => definition.kind === 'user' && definition.user === 'frozen')).toMatchObject({
      password: 'none',
      limits: { connectionsMax: undefined, channelsMax: undefined },
    });
    const lost = definitions.find(definition => definition.kind === 'queue' && definition.name === 'orders.lost');
    expect(lost?.kind === 'queue' && lost.arguments).toEqual(
      new Map<string, unknown>([
        ['note', { type: 'string', value: 'nobody reads this' }],
        ['owner-id', { type: 'int64', value: 42n }],
        ['ratio', { type: 'double', value: 0.5 }],
        [
          'nested',
          {
            type: 'table',
            value: new Map([
              [
                'a',
                {
                  type: 'array',
                  value: [
                    { type: 'int64', value: 1n },
                    { type: 'string', value: 'two' },
                    { type: 'boolean', value: true },
                  ],
                },
              ],
            ]),
          },
        ],
      ]),
    );
    expect(ofKind(definitions, 'binding')).toHaveLength(10);
  });

  it('3.13: a default queue type, SHA-512, a shovel, a stream', () => {
    const definitions = parsed(fixture('rabbitmq-3.13'));
    expect(definitions.find(definition => definition.kind === 'user' && definition.user === 'shop')).toMatchObject({
      password: { hashing: 'rabbit_password_hashing_sha512' },
      limits: { connectionsMax: 100, channelsMax: undefined },
    });
    expect(ofKind(definitions, 'parameter')).toEqual([
      "default queue type of vhost 'shop'",
      "parameter 'to-archive' of shovel in vhost 'shop'",
    ]);
    expect(ofKind(definitions, 'unsupported')).toEqual([]);
    const stream = definitions.find(definition => definition.kind === 'queue' && definition.name === 'shop.log');
    expect(stream).toMatchObject({ arguments: table({ 'x-queue-type': text('stream'), 'x-max-age': text('7D') }) });
  });

  it('4.1: protected vhosts, operator policies, types of queues and exchanges that came later', () => {
    const definitions = parsed(fixture('rabbitmq-4.1'));
    expect(ofKind(definitions, 'unsupported')).toEqual([]);
    expect(ofKind(definitions, 'exchange')).toContain("exchange 'flow.near' in vhost 'flows'");
    expect(ofKind(definitions, 'parameter')).toEqual([
      "default queue type of vhost 'flows'",
      "protection of vhost 'flows' from deletion",
      "operator policy 'cap' in vhost 'flows'",
      "global parameter 'mqtt_port_to_vhost_mapping'",
      "policy 'ttl' in vhost 'flows'",
    ]);
    expect(ofKind(definitions, 'queue')).toContain("queue 'flow.log' in vhost 'flows'");
    expect(
      definitions.find(definition => definition.kind === 'exchange' && definition.name === 'flow.rest'),
    ).toMatchObject({ internal: true });
  });

  it('4.0 of one vhost: what is in it belongs where the importer says', () => {
    const definitions = parsed(fixture('rabbitmq-4.0-vhost'), 'elsewhere');
    expect(definitions.map(itemName)).toEqual([
      "limits of vhost 'elsewhere'",
      "exchange 'jobs' in vhost 'elsewhere'",
      "queue 'jobs' in vhost 'elsewhere'",
      "binding of exchange 'jobs' to queue 'jobs' with key 'jobs' in vhost 'elsewhere'",
    ]);
    expect(problems(fixture('rabbitmq-4.0-vhost'))[0]).toMatch(/^parameters\[0\] 'limits': "vhost" is missing/);
  });

  it('for one vhost: nothing is written into another, whatever the entries name', () => {
    const vhost = 'production';
    const access = { configure: '', write: '', read: '' };
    const document = {
      vhosts: [{ name: vhost, limits: { 'max-queues': 1 } }],
      users: [{ name: 'ann', tags: [], permissions: { [vhost]: access } }],
      permissions: [{ user: 'ann', vhost, ...access }],
      topic_permissions: [{ user: 'ann', vhost, exchange: 'e', write: '', read: '' }],
      global_parameters: [{ name: 'mqtt_default_vhosts', value: {} }],
      parameters: [
        { component: 'vhost-limits', name: 'limits', vhost, value: { 'max-queues': 1 } },
        { component: 'operator_policy', name: 'o', vhost, value: { ...policy({}), definition: { 'max-length': 1 } } },
      ],
      policies: [policy({ name: 'p', vhost, definition: { 'max-length': 1 } })],
      exchanges: [{ name: 'e', vhost, type: 'fanout' }],
      queues: [queue({ vhost })],
      bindings: [{ source: 'e', vhost, destination: 'q', destination_type: 'queue', routing_key: '' }],
    };
    const definitions = parsed(document, 'staging');
    expect(definitions.flatMap(definition => (definition.kind === 'ignored' ? definition.item : []))).toEqual([
      "section 'vhosts'",
      "section 'users'",
      "section 'permissions'",
      "section 'topic_permissions'",
      "section 'global_parameters'",
    ]);
    const written = definitions.flatMap(definition => ('vhost' in definition ? [definition.vhost] : []));
    expect(written).toEqual(Array(6).fill('staging'));
  });

  it('later than 4.1: what is as usual is left out', () => {
    const [type, vhost] = ['fanout', '/'];
    expect(parsed({ queues: [{ name: 'q', vhost }], exchanges: [{ name: 'e', vhost, type }] })).toEqual([
      {
        kind: 'exchange',
        name: 'e',
        vhost,
        type,
        durable: true,
        autoDelete: false,
        internal: false,
        arguments: table({}),
        leftOut: '',
      },
      { kind: 'queue', name: 'q', vhost, durable: true, autoDelete: false, arguments: table({}) },
    ]);
  });

  it('before 3.6: hashes were MD5 without a mark', () => {
    const users = [{ name: 'old', password_hash: 'AsYO2ESs62RcsxNVyxKaR5DGxVI=', tags: 'administrator' }];
    expect(parsed({ rabbit_version: '3.4.1', users })).toMatchObject([
      { kind: 'user', password: { hashing: 'rabbit_password_hashing_md5' } },
    ]);
  });
});

it('keeps queues whose arguments ask for nothing', () => {
  const asked = {
    'x-queue-mode': 'lazy',
    'x-queue-version': 2,
    'x-queue-master-locator': 'min-masters',
    'x-ha-policy': 'all',
  };
  expect(ofKind(parsed({ queues: [queue({ arguments: asked })] }), 'queue')).toEqual(["queue 'q' in vhost '/'"]);
});

describe('unsupported parts of a document', () => {
  it('is named, never dropped', () => {
    const document = {
      users: [{ name: 'u', password_hash: 'AAAAAAAA', hashing_algorithm: 'my_hashing', tags: [] }],
      permissions: [{ user: 'u', vhost: '/', configure: '(a)\\1', write: '', read: '' }],
      policies: [
        policy({ name: 'plugin', definition: { 'unheard-of': 1 } }),
        policy({ name: 'newer', definition: { 'unheard-of': 1, expires: 1 } }),
        policy({ name: 'pattern', pattern: '(a)\\1', definition: { expires: 1 } }),
      ],
      queues: [queue({ arguments: { 'x-unheard-of': 1 } }), queue({ name: 'amq.mine' })],
      exchanges: [
        { name: 'amq.topic', vhost: '/', type: 'topic', durable: true, auto_delete: false },
        { name: 'once', vhost: '/', type: 'topic', arguments: { 'x-message-deduplication': true } },
      ],
      federation: [{ a: 1 }],
      nothing: [],
    };
    const definitions = parsed(document);
    expect(ofKind(definitions, 'unsupported')).toEqual([
      "user 'u'",
      "permission of user 'u' in vhost '/'",
      "policy 'plugin' in vhost '/'",
      "setting 'unheard-of' of policy 'newer' in vhost '/'",
      "policy 'pattern' in vhost '/'",
      "queue 'amq.mine' in vhost '/'",
      "section 'federation'",
    ]);
    expect(ofKind(definitions, 'ignored')).toEqual(["exchange 'amq.topic' in vhost '/'"]);
    expect(definitions.find(({ kind }) => kind === 'parameter')).toMatchObject({
      name: 'newer',
      value: expect.stringContaining('"definition":{"expires":1}'),
    });
  });
});

describe('what is wrong in a document', () => {
  it.each<[object | string, string]>([
    ['text', 'a definitions document is a JSON object'],
    [[], 'a definitions document is a JSON object'],
    [{ queues: {} }, '"queues" must be a list'],
    [{ queues: [1] }, 'queues[0]: it must be an object'],
    [{ queues: [queue({ name: 7 })] }, 'queues[0]: "name" must be a string'],
    [{ queues: [queue({ durable: 'yes' })] }, 'queues[0] \'q\': "durable" must be true or false'],
    [
      { queues: [queue({ durable: false, arguments: { 'x-queue-type': 'stream' } })] },
      "queues[0] 'q': invalid property 'non-durable' for queue 'q' in vhost '/'",
    ],
    [{ queues: [queue({ arguments: 'none' })] }, "queues[0] 'q': arguments must be an object"],
    [
      { queues: [queue({ name: 'n'.repeat(300) })] },
      `queues[0] '${'n'.repeat(100)}': queue name of 300 bytes; at most 255`,
    ],
    [
      { queues: [queue({ arguments: { n: 2 ** 60 } })] },
      "queues[0] 'q': argument 'n' is a number that JSON cannot represent exactly",
    ],
    [
      { users: [{ name: 'u', password: 7, tags: [] }] },
      'users[0] \'u\': "password_hash" or "password" must be a string',
    ],
    [
      { users: [{ name: 'u', password_hash: 'not base64!', tags: [] }] },
      "users[0] 'u': the password hash is not base64 of a salt and a digest",
    ],
    [{ vhosts: [{ name: '' }] }, "vhosts[0] '': vhost name is empty"],
    [
      { vhosts: [{ name: 'v', limits: { 'max-messages': 1 } }] },
      'vhosts[0] \'v\': "limits" has "max-messages"; known are max-connections, max-queues',
    ],
    [
      { bindings: [{ source: 'e', vhost: '/', destination: 'q', destination_type: 'topic', routing_key: '' }] },
      'bindings[0]: "destination_type" must be queue or exchange',
    ],
  ])('%j: %s', (document, problem) => {
    expect(problems(document)).toEqual([problem]);
  });

  it('is told of all entries at once, up to a bound', () => {
    const found = problems({ queues: Array.from({ length: 30 }, () => queue({ name: null })) });
    expect(found).toHaveLength(21);
    expect(found[20]).toBe('and 10 more');
  });

  it('does not cost the stack, however deep it is', () => {
    let nested: unknown = 1;
    for (let i = 0; i < 5_000; i++) nested = { nested };
    expect(problems({ queues: [queue({ arguments: nested })] })[0]).toMatch(/nested more than 32 levels deep/);
  });
});

describe('a shovel that is imported into another vhost', () => {
  const HOOK = 'https://example.com/first';
  const REMOTE = 'amqp://u:p@other/first';

  /** The URIs and warnings after an import into `a/b`, in parts, as the command line and the HTTP API send it. */
  function moved(about: object, entry: object, source: string | string[], destination: string) {
    const value = { 'src-uri': source, 'src-queue': 'q', 'dest-uri': destination };
    const document = { ...about, parameters: [{ ...entry, component: 'shovel', name: 's', value }] };
    const [shovel] = [...definitionParts(document)].flatMap(part => parsed(JSON.parse(part), 'a/b'));
    if (shovel?.kind !== 'parameter') throw new Error('no shovel');
    const { 'src-uri': from, 'dest-uri': to } = JSON.parse(shovel.value);
    return { uris: [from, to], warnings: shovel.warnings };
  }

  it.each<[string, string | string[], string, unknown[]]>([
    ['/', 'amqp://', HOOK, ['amqp:///a%2Fb', HOOK]],
    ['/', 'amqp:///', 'amqp:///%2f', ['amqp:///a%2Fb', 'amqp:///a%2Fb']],
    ['first', 'amqp://u:p@/first?heartbeat=5', REMOTE, ['amqp://u:p@/a%2Fb?heartbeat=5', REMOTE]],
    ['first', ['amqp://u:p@localhost/first', REMOTE], REMOTE, [['amqp://u:p@localhost/a%2Fb', REMOTE], REMOTE]],
    ['first', 'amqp:///first', 'amqp:///archive', ['amqp:///a%2Fb', 'amqp:///archive']],
    ['a/b', 'amqp:///first', HOOK, ['amqp:///first', HOOK]],
  ])('from %s, with %j and %s, has its ends there', (origin, source, destination, uris) => {
    expect(moved({ original_vhost_name: origin }, {}, source, destination).uris).toEqual(uris);
    expect(moved({}, { vhost: origin }, source, destination).uris).toEqual(uris);
  });

  it('says what has changed, and which end is still elsewhere', () => {
    expect(moved({}, { vhost: 'first' }, 'amqp:///shared', 'amqp:///first').warnings).toEqual([
      "it still reads from vhost 'shared'",
      "it publishes to vhost 'a/b' instead of 'first'",
    ]);
  });

  it('comes from the only vhost in its URIs, if the file does not name one', () => {
    expect(moved({}, {}, 'amqp:///first', HOOK).uris).toEqual(['amqp:///a%2Fb', HOOK]);
    expect(moved({}, {}, 'amqp:///first', 'amqp:///second').uris).toEqual(['amqp:///first', 'amqp:///second']);
  });
});
