import { beforeEach, describe, expect, it } from 'vitest';
import { AccessControl } from '../../../../src/broker/access/access-control.ts';
import { INITIAL_ACCESS } from '../../../../src/broker/access/initial-access.ts';
import { SessionAccess } from '../../../../src/broker/access/session-access.ts';
import { StoredIdentity } from '../../../../src/broker/access/stored-users.ts';
import type { BrokerError } from '../../../../src/broker/port/broker-error.ts';
import type { Topology } from '../../../../src/broker/topology/topology.ts';
import { LocalGateway } from '../../../harness/broker/local-gateway.ts';
import { declareQueueIn, exchangeNamed, table, text } from '../../../harness/broker/metadata.ts';

let access: AccessControl;
let gateway: LocalGateway;
let topology: Topology;
let alice: SessionAccess;

beforeEach(() => {
  access = new AccessControl({ beforeAccessChange: () => {} });
  for (const record of INITIAL_ACCESS) access.put(record);
  access.apply({ kind: 'put-user', user: 'alice', mustBeNew: true, password: 'none', tags: [] });
  permit('^(alice|amq\\.gen)', '^(alice|amq\\.direct)', '^(alice|amq\\.direct)');
  gateway = new LocalGateway();
  topology = gateway.topology;
  for (const name of ['alice-topic', 'alice-other']) topology.declareExchange(exchangeNamed(name, 'topic'));
  alice = new SessionAccess({ identity: new StoredIdentity('alice', access), vhost: '/' }, gateway);
});

const permit = (configure: string, write: string, read: string): unknown =>
  access.apply({ kind: 'set-permissions', user: 'alice', vhost: '/', configure, write, read });
const permitTopics = (write: string, read: string): unknown =>
  access.apply({ kind: 'set-topic-permissions', user: 'alice', vhost: '/', exchange: 'alice-topic', write, read });
const textOf = (error: BrokerError | undefined): string | undefined =>
  error?.code === 'access-refused' ? error.text : error?.code;
const exchange = (name: string, type = 'direct', alternate?: string) => ({
  ...exchangeNamed(name, type),
  passive: false,
  arguments: table(alternate === undefined ? {} : { 'alternate-exchange': text(alternate) }),
});
const queue = (name: string, deadLetter?: string) => ({
  name,
  passive: false,
  durable: true,
  exclusive: false,
  autoDelete: false,
  arguments: table(deadLetter === undefined ? {} : { 'x-dead-letter-exchange': text(deadLetter) }),
});
const refused = (what: string): string => `access to ${what} in vhost '/' refused for user 'alice'`;

it('allows reading the history of a queue only with permission to read the queue', () => {
  permit('', '', '^(alice|amq\\.history\\.)');
  expect(alice.queue('read', 'amq.history.alice-1')).toBeUndefined();
  expect(textOf(alice.queue('read', 'amq.history.q'))).toBe(refused("queue 'q'"));
});

describe('declaring a queue', () => {
  it('asks for configure, in the words of RabbitMQ', () => {
    expect(alice.declareQueue(queue('alice-1'))).toBeUndefined();
    expect(textOf(alice.declareQueue(queue('q')))).toBe(refused("queue 'q'"));
  });

  it('asks for configure on the name that the broker will make', () => {
    expect(alice.declareQueue(queue(''))).toBeUndefined();
    permit('^alice', '', '');
    expect(textOf(alice.declareQueue(queue('')))).toMatch(/access to queue 'amq\.gen-/);
  });

  it('refuses the claim of a node, which no limit and no policy restricts', () => {
    permit('.*', '', '');
    const own = (name: string) => textOf(alice.declareQueue({ ...queue(name), exclusive: true }));
    expect(own('shovel-keeper\n-of-orders')).toBe(refused("queue 'shovel-keeper-of-orders'"));
    expect(own('zoo-keeper-of-lions')).toBeUndefined();
    expect(alice.declareQueue(queue('shovel-keeper-of-orders'))).toBeUndefined();
  });

  it('leaves reserved names and passive declarations to the topology', () => {
    expect(alice.declareQueue(queue('amq.x'))).toBeUndefined();
    expect(alice.declareQueue({ ...queue('q'), passive: true })).toBeUndefined();
  });

  it('asks for read on it and write on its dead-letter exchange, if it is new', () => {
    expect(textOf(alice.declareQueue(queue('alice-1', 'secret')))).toBe(refused("exchange 'secret'"));
    expect(textOf(alice.declareQueue(queue('alice-1', '')))).toBe(refused("exchange 'amq.default'"));
    expect(alice.declareQueue(queue('alice-1', 'alice-x'))).toBeUndefined();
    declareQueueIn(topology, 'alice-1');
    expect(alice.declareQueue(queue('alice-1', 'secret'))).toBeUndefined();
    permit('.*', '.*', '');
    expect(textOf(alice.declareQueue(queue('alice-2', 'alice-x')))).toBe(refused("queue 'alice-2'"));
  });
});

describe('declaring and deleting an exchange', () => {
  it('asks for configure, and for an alternate exchange as for a dead-letter exchange', () => {
    expect(alice.declareExchange(exchange('alice-x'))).toBeUndefined();
    expect(textOf(alice.declareExchange(exchange('x')))).toBe(refused("exchange 'x'"));
    expect(textOf(alice.declareExchange(exchange('alice-x', 'direct', 'secret')))).toBe(refused("exchange 'secret'"));
    expect(alice.declareExchange(exchange('alice-topic', 'topic', 'secret'))).toBeUndefined();
    expect(textOf(alice.deleteExchange('x'))).toBe(refused("exchange 'x'"));
  });

  it('leaves what RabbitMQ checks earlier to the topology', () => {
    expect(alice.declareExchange(exchange('x', 'nonsense'))).toBeUndefined();
    expect(alice.declareExchange(exchange(''))).toBeUndefined();
    expect(alice.deleteExchange('amq.fanout')).toBeUndefined();
  });
});

describe('binding', () => {
  const bind = (name: string, from: string, routingKey = 'k') =>
    textOf(alice.bindQueue({ queue: name, exchange: from, routingKey, arguments: table({}) }));

  it('asks for write on the queue, then for read on the exchange', () => {
    expect(bind('alice-1', 'amq.direct')).toBeUndefined();
    expect(bind('q', 'amq.fanout')).toBe(refused("queue 'q'"));
    expect(bind('alice-1', 'amq.fanout')).toBe(refused("exchange 'amq.fanout'"));
    expect(bind('alice-1', '')).toBeUndefined();
  });

  it('asks the topic permission for the binding key', () => {
    permitTopics('', '^alice\\.');
    expect(bind('alice-1', 'alice-topic', 'alice.#')).toBeUndefined();
    expect(bind('alice-1', 'alice-topic', '#')).toBe(refused("topic '#' in exchange 'alice-topic'"));
  });

  it('of exchanges asks for write on the destination', () => {
    const request = { source: 'amq.direct', routingKey: '', arguments: table({}) };
    expect(textOf(alice.bindExchange({ ...request, destination: 'x' }))).toBe(refused("exchange 'x'"));
    expect(alice.bindExchange({ ...request, destination: 'alice-topic' })).toBeUndefined();
  });
});

describe('publishing', () => {
  const publish = (to: string, routingKey = 'k') => textOf(alice.publish(to, routingKey));

  it('asks for write; the default exchange is amq.default', () => {
    expect(publish('amq.direct')).toBeUndefined();
    expect(publish('')).toBe(refused("exchange 'amq.default'"));
    expect(publish('amq.direct')).toBeUndefined();
    permit('', '^amq\\.default$', '');
    expect(publish('')).toBeUndefined();
    expect(publish('amq.direct')).toBe(refused("exchange 'amq.direct'"));
  });

  it('feels a permission that is taken away with the next message', () => {
    expect(publish('amq.direct')).toBeUndefined();
    expect(publish('amq.direct')).toBeUndefined();
    access.apply({ kind: 'clear-permissions', user: 'alice', vhost: '/' });
    expect(publish('amq.direct')).toBe(refused("exchange 'amq.direct'"));
  });

  it('notices changed permissions although another operation has noticed them before', () => {
    expect(publish('amq.direct')).toBeUndefined();
    permit('', '', '');
    expect(alice.queue('read', 'q')).toBeDefined();
    expect(publish('amq.direct')).toBe(refused("exchange 'amq.direct'"));
    permit('', '.*', '');
    expect(publish('alice-topic', 'any')).toBeUndefined();
    permitTopics('^alice$', '');
    expect(alice.queue('read', 'q')).toBeDefined();
    expect(publish('alice-topic', 'any')).toBe(refused("topic 'any' in exchange 'alice-topic'"));
  });

  it('asks the topic permission for the keys of copies, too', () => {
    permitTopics('^alice', '');
    expect(alice.publish('alice-topic', 'alice', ['alice.b'])).toBeUndefined();
    expect(textOf(alice.publish('alice-topic', 'alice', ['bob', 'alice.b']))).toBe(
      refused("topic 'bob' in exchange 'alice-topic'"),
    );
  });

  it('asks the topic permission for each routing key, from the moment when there is one', () => {
    expect(publish('alice-topic', 'any')).toBeUndefined();
    permitTopics('^{username}\\.{vhost}', '');
    expect(publish('alice-topic', 'any')).toBe(refused("topic 'any' in exchange 'alice-topic'"));
    expect(publish('alice-topic', 'alice./.x')).toBeUndefined();
    expect(publish('alice-other', 'any')).toBeUndefined();
  });

  it('takes names in topic permissions as they are, not as patterns', () => {
    access.apply({ kind: 'put-user', user: 'a.*', mustBeNew: true, password: 'none', tags: [] });
    const all = { configure: '.*', write: '.*', read: '.*' };
    access.apply({ kind: 'set-permissions', user: 'a.*', vhost: '/', ...all });
    access.apply({
      kind: 'set-topic-permissions',
      user: 'a.*',
      vhost: '/',
      exchange: 'alice-topic',
      write: '^{username}$',
      read: '',
    });
    const other = new SessionAccess({ identity: new StoredIdentity('a.*', access), vhost: '/' }, gateway);
    expect(other.publish('alice-topic', 'a.*')).toBeUndefined();
    expect(other.publish('alice-topic', 'abc')).toBeDefined();
  });

  it('knows a client by its id, if it has one', () => {
    permitTopics('^{username}\\.{client_id}$', '');
    const device = new SessionAccess(
      { identity: new StoredIdentity('alice', access), vhost: '/', clientId: 'd.1' },
      gateway,
    );
    // As in the routing keys that its topics become.
    expect(device.publish('alice-topic', 'alice.d/1')).toBeUndefined();
    expect(device.publish('alice-topic', 'alice.d.1')).toBeDefined();
    expect(device.publish('alice-topic', 'alice.d51')).toBeDefined();
    expect(publish('alice-topic', 'alice.')).toBeDefined();
    expect(publish('alice-topic', 'alice.d.1')).toBeDefined();
  });

  it('asks topic permissions only of topic exchanges', () => {
    permitTopics('^never$', '^never$');
    topology.deleteExchange({ vhost: '/', name: 'alice-topic', ifUnused: false });
    topology.declareExchange(exchangeNamed('alice-topic', 'fanout'));
    expect(publish('alice-topic', 'any')).toBeUndefined();
    topology.deleteExchange({ vhost: '/', name: 'alice-topic', ifUnused: false });
    topology.declareExchange(exchangeNamed('alice-topic', 'topic'));
    expect(publish('alice-topic', 'any')).toBeDefined();
  });
});
