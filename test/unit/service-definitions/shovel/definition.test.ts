import { describe, expect, it } from 'vitest';
import { hasLocalEndWithoutUser, parseShovel } from '../../../../src/service-definitions/shovel/definition.ts';

const SOURCE = { 'src-uri': 'amqp://localhost:5672', 'src-queue': 'a-src-queue' };
const DESTINATION = { 'dest-uri': 'amqp://remotehost:5672', 'dest-queue': 'a-dest-queue' };

function definitionOf(value: Parameters<typeof parseShovel>[1]) {
  const parsed = parseShovel('mine', value);
  if (!parsed.ok) throw new Error(parsed.error.join('; '));
  return parsed.value;
}

function problemsOf(value: Parameters<typeof parseShovel>[1]): readonly string[] {
  const parsed = parseShovel('mine', value);
  return parsed.ok ? [] : parsed.error;
}

/** RabbitMQ's cases (parameters_SUITE: parse_amqp091, parse_amqp091_legacy). */
describe('the definition of a shovel', () => {
  it.each([
    [
      'today',
      {
        'src-prefetch-count': 30,
        'src-delete-after': 'queue-length',
        'dest-add-forward-headers': true,
        'dest-add-timestamp-header': true,
        'dest-publish-properties': { cluster_id: 'x', delivery_mode: 2 },
      },
    ],
    [
      'before RabbitMQ 3.7',
      {
        'prefetch-count': 30,
        'delete-after': 'queue-length',
        'add-forward-headers': true,
        'add-timestamp-header': true,
        'publish-properties': { cluster_id: 'x', delivery_mode: 2 },
      },
    ],
  ])('is read with the names of %s', (_, fields) => {
    const more = { 'src-protocol': 'amqp091', 'dest-protocol': 'amqp091', 'ack-mode': 'on-publish' };
    const definition = definitionOf({ ...SOURCE, ...DESTINATION, ...more, 'reconnect-delay': 1001, ...fields });
    expect(definition).toMatchObject({
      ackMode: 'on-publish',
      reconnectDelayMs: 1_001_000,
      source: { queue: 'a-src-queue', prefetch: 30, deleteAfter: 'queue-length' },
      destination: {
        queue: 'a-dest-queue',
        addsForwardHeaders: true,
        addsTimestampHeader: true,
        properties: { clusterId: 'x', deliveryMode: 2 },
      },
    });
    expect(definition.source.addresses).toMatchObject([{ host: 'localhost', port: 5672, vhost: '/' }]);
  });

  it('has the usual values where nothing is said', () => {
    expect(definitionOf({ ...SOURCE, ...DESTINATION })).toMatchObject({
      ackMode: 'on-confirm',
      reconnectDelayMs: undefined,
      source: { prefetch: 1000, deleteAfter: 'never', deleteAfterMs: undefined, isPredeclared: false },
    });
  });

  it('is read with the fields of RabbitMQ 4.3', () => {
    const unused = { 'src-consumer-name': 'mine', internal: true };
    const newer = { 'src-delete-after-duration': 60, ...unused };
    expect(definitionOf({ ...SOURCE, ...DESTINATION, ...newer }).source.deleteAfterMs).toBe(60_000);
  });

  it.each([
    [{ ...DESTINATION, 'src-queue': 'q' }, 'Key "src-uri" not found in mine'],
    [{ ...DESTINATION, 'src-uri': 'amqp://' }, "Must specify 'src-exchange' or 'src-queue'"],
    [{ ...SOURCE, ...DESTINATION, 'src-exchange': 'x' }, "Cannot specify 'src-exchange' and 'src-queue'"],
    [{ ...SOURCE, ...DESTINATION, 'dest-exchange': 'x' }, "Cannot specify 'dest-exchange' and 'dest-queue'"],
    [
      { ...SOURCE, ...DESTINATION, 'ack-mode': 'no-ack', 'src-delete-after': 5 },
      "Cannot specify 'no-ack' and numerical 'delete-after'",
    ],
    [
      { ...SOURCE, ...DESTINATION, 'ack-mode': 'never' },
      'ack-mode should be one of [<<"no-ack">>,<<"on-publish">>,<<"on-confirm">>], actually was <<"never">>',
    ],
    [
      { ...SOURCE, ...DESTINATION, 'src-prefetch-count': '5' },
      'src-prefetch-count should be a number, actually was <<"5">>',
    ],
    [
      { ...SOURCE, ...DESTINATION, 'src-delete-after-duration': 0 },
      'src-delete-after-duration should be a number of seconds above 0, actually was 0',
    ],
    [{ ...SOURCE, ...DESTINATION, colour: 'red' }, 'Unrecognised terms [{<<"colour">>,<<"red">>}] in mine'],
    [
      { ...SOURCE, ...DESTINATION, 'dest-publish-properties': { colour: 'red' } },
      'Unrecognised terms [{<<"colour">>,<<"red">>}] in dest-publish-properties',
    ],
    [
      { ...SOURCE, ...DESTINATION, 'src-uri': 'http://x' },
      '"http://x" not a valid URI: {unexpected_uri_scheme,"http"}',
    ],
    [{ ...SOURCE, ...DESTINATION, 'src-uri': 'amqp://:5672' }, '"amqp://:5672" not a valid URI: port_requires_host'],
    [{ ...SOURCE, ...DESTINATION, 'src-uri': [] }, 'src-uri should be a URI, actually was []'],
    [
      { ...SOURCE, ...DESTINATION, 'src-protocol': 'amqp10' },
      expect.stringContaining('shovels do not support AMQP 1.0'),
    ],
    [[], 'mine not a list []'],
  ])('%j is refused: %s', (value, problem) => {
    expect(problemsOf(value)).toEqual([problem]);
  });

  it('needs a table if its source is a database', () => {
    expect(problemsOf({ ...DESTINATION, 'src-uri': 'postgresql://u@x/shop' })).toContain(
      "Must specify 'src-exchange' or 'src-queue', or 'src-table' for a database",
    );
  });

  it('is refused without the password that is in it', () => {
    const uris = [
      'amqp://u:secret@h:0',
      'amqp//u:secret@h',
      'amqps://u@h?verify=maybe&password=secret',
      'amqp://u:se/cret@h',
    ];
    for (const uri of uris) {
      for (const value of [
        { ...SOURCE, ...DESTINATION, 'src-uri': uri },
        { ...SOURCE, ...DESTINATION, 'dest-exchange': [uri] },
        { ...SOURCE, ...DESTINATION, uri },
      ]) {
        const told = problemsOf(value).join();
        expect(told).not.toBe('');
        expect(told).not.toMatch(/secret|cret@/);
      }
    }
  });

  it('acts for no user if an end is of this cluster and names none', () => {
    const acts = (value: object): boolean =>
      hasLocalEndWithoutUser(definitionOf({ ...SOURCE, ...DESTINATION, ...value }));
    expect(acts({})).toBe(false);
    expect(acts({ 'src-uri': 'amqp://' })).toBe(true);
    expect(acts({ 'src-uri': 'amqp://u:p@/shop' })).toBe(false);
    expect(acts({ 'dest-uri': ['amqp://h', 'amqp:///shop'] })).toBe(true);
    // The protocol says that it is this cluster, whatever the URI names.
    expect(acts({ 'src-protocol': 'local', 'src-uri': 'amqp://' })).toBe(true);
  });
});

describe('a shovel whose source is a table', () => {
  const TABLE = { 'src-uri': 'postgresql://warren@db/shop', 'src-table': 'shop.warren_outbox', 'dest-uri': 'amqp://' };

  it('has the address of a database', () => {
    const { source } = definitionOf(TABLE);
    expect(source).toMatchObject({ table: { name: 'shop.warren_outbox', addresses: [{ host: 'db' }] }, addresses: [] });
  });

  it.each([
    [{ 'src-table': 'orders; DROP TABLE orders' }, /src-table must be a name/],
    [{ 'src-queue': 'orders' }, /Cannot specify 'src-table' and 'src-queue'/],
    [{ 'ack-mode': 'no-ack' }, /Cannot specify 'src-table' and ack-mode 'no-ack'/],
    [{ 'dest-uri': 'amqp://elsewhere' }, /must be this cluster/],
    [{ 'src-uri': 'amqp://' }, /must begin with postgresql/],
  ])('is refused with %j', (fields, problem) => {
    expect(problemsOf({ ...TABLE, ...fields })).toEqual([expect.stringMatching(problem)]);
  });
});

describe('a shovel to an HTTP endpoint', () => {
  const HERE = { 'src-uri': 'amqp://', 'src-queue': 'invoices' };
  const webhookOf = (value: Parameters<typeof parseShovel>[1]) => definitionOf(value).destination.push;

  it('has few calls at a time, and a timeout', () => {
    const webhook = webhookOf({ ...HERE, 'dest-uri': 'https://hooks.example.com/in' });
    expect(webhook).toMatchObject({ timeoutMs: 20_000, callsMax: 10, secrets: [], addressHeader: undefined });
    expect(webhook!.addresses).toMatchObject([
      {
        url: 'https://hooks.example.com/in',
        host: 'hooks.example.com',
        hasPath: true,
        login: undefined,
        tls: undefined,
      },
    ]);
  });

  it('separates the login and the files of certificates from the address', () => {
    const uri = 'https://me:p%40ss@[::1]:8443/?key=a+b&cacertfile=/ca.pem';
    expect(webhookOf({ ...HERE, 'dest-uri': uri })!.addresses).toMatchObject([
      {
        url: 'https://[::1]:8443/?key=a+b',
        host: '::1',
        hasPath: false,
        login: { user: 'me', password: 'p@ss' },
        tls: { authorityFile: '/ca.pem', isVerified: true },
        shown: 'https://[::1]:8443',
      },
    ]);
  });

  it.each([
    ['?a=%7e+b&keyfile=/k.pem&&c&password=p%26+&certfile=/c.pem', '?a=%7e+b&&c', 'p&+'],
    ['?keyfile=/k.pem&password=p', '', 'p'],
    ['?cacertfile=/ca.pem&password=p', '?password=p', undefined],
  ])('of the query %s, the endpoint gets %s', (query, sent, keyPassword) => {
    const [address] = webhookOf({ ...HERE, 'dest-uri': `https://a.example/secret${query}` })!.addresses;
    expect(address).toMatchObject({ target: `/secret${sent}`, shown: 'https://a.example', tls: { keyPassword } });
  });

  it.each(['amqp:///', 'amqp://me:secret@/', 'amqp://localhost/'])('takes %s for the default virtual host', uri => {
    const { source } = definitionOf({ ...HERE, 'src-uri': uri, 'dest-uri': 'http://a' });
    expect(source.addresses).toMatchObject([{ kind: 'local', vhost: '/' }]);
  });

  it.each([
    { 'dest-headers': 'Authorization: Bearer TOP' },
    { 'dest-headers': { 'Authorization: Bearer TOP': '' } },
    { 'dest-headers': { Authorization: 'Bearer TOP\n' } },
    { 'dest-headers': { Host: 'TOP' } },
    { 'dest-header': { Authorization: 'Bearer TOP' } },
    { 'dest-url': 'https://a.example/TOP' },
    { 'dest-uri': 'https://a.example:99999/TOP' },
  ])('refuses %j without repeating the secret', fields => {
    expect(problemsOf({ ...HERE, 'dest-uri': 'http://a', ...fields })).toEqual([expect.not.stringContaining('TOP')]);
  });

  /** As LavinMQ's page makes them. */
  it('is read from a definition of LavinMQ', () => {
    const definition = definitionOf({
      'src-uri': 'amqp://me:secret@localhost',
      'src-queue': 'q',
      'src-prefetch-count': 1000,
      'src-delete-after': 'never',
      'reconnect-delay': 5,
      'ack-mode': 'on-confirm',
      'dest-uri': 'http://a:b@hooks.example.com',
      'dest-exchange': '',
      'dest-timeout': 2.5,
      'dest-max-retries': 3,
      'dest-backoff': 2.0,
      'dest-jitter': 1,
    });
    expect(definition.source.addresses).toMatchObject([{ kind: 'local', vhost: '/', login: { user: 'me' } }]);
    expect(definition.destination.push).toMatchObject({ timeoutMs: 2_500, callsMax: 100 });
  });

  it('takes the address from a header of each message', () => {
    const webhook = webhookOf({ ...HERE, 'dest-uri-header': 'callback' });
    expect(webhook).toMatchObject({ addresses: [], addressHeader: 'callback', callsMax: 1_000 });
  });

  it.each([
    [{ ...HERE, 'src-uri': 'amqp://elsewhere', 'dest-uri': 'http://a' }, /'src-uri' must be this cluster/],
    [{ ...HERE, 'src-uri': 'amqp://localhost:5673', 'dest-uri': 'http://a' }, /'src-uri' must be this cluster/],
    [{ ...HERE, 'dest-uri': ['http://a', 'amqp://b'] }, /must begin with http/],
    [{ ...HERE, 'dest-uri': 'http://a?certfile=/x' }, /certificates need https/],
    [{ ...HERE, 'dest-uri': 'http://a', 'dest-uri-header': 'b' }, /Cannot specify 'dest-uri' and 'dest-uri-header'/],
    [{ ...HERE, 'dest-uri': 'http://a', 'dest-key-header': 'b' }, /needs 'dest-uri-header'/],
    [{ ...HERE, 'dest-uri-header': 'b', 'dest-key-header': 'b' }, /a second header/],
    [{ ...HERE, 'dest-uri': 'http://a', bridge: 'to-there' }, /Cannot specify 'bridge' and an HTTP endpoint/],
    [{ 'src-uri': 'mysql://u@h/d', 'src-table': 't', 'dest-uri': 'http://a' }, /Cannot specify 'src-table'/],
    [{ ...HERE, 'dest-uri': 'http://a', 'dest-secret': 'my secret' }, /dest-secret must be a secret/],
  ])('is refused with a reason: %j', (value, problem) => {
    expect(problemsOf(value).join('\n')).toMatch(problem);
  });

  it('does not repeat a secret in a reason', () => {
    const secret = 'whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw';
    const wrong = { ...HERE, 'dest-uri': 'http://a', 'dest-secret': [secret, 'x'], other: secret };
    expect(problemsOf(wrong)).toHaveLength(2);
    expect(problemsOf(wrong).join()).not.toContain('MfKQ');
  });
});
