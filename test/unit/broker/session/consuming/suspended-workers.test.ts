import { beforeEach, expect, it } from 'vitest';
import type { BrokerService } from '../../../../../src/broker/service/broker-service.ts';
import { LIST_START } from '../../../../../src/broker/session/listing/client-listing.ts';
import type { FieldTable } from '../../../../../src/message/field-table.ts';
import { begin, Client, clock, countOf, gateway, service } from '../../../../harness/broker/session-client.ts';

beforeEach(() => begin());

const named = (clientName: string): Pick<BrokerService, 'connect'> => ({
  connect: (request, listener) => service.connect({ ...request, clientName }, listener),
});

const RESIZER = { vhost: '/', worker: 'resizer', user: 'guest', host: '' };
const SINGLE_ACTIVE: FieldTable = new Map([['x-single-active-consumer', { type: 'boolean', value: true }]]);

/** The suspension of the only consumer, as operators see it. */
const suspensionOf = () => service.list('consumers', LIST_START).rows[0]!.restsForMs;

const bodies = ({ taken }: Client): string[] => taken.map(({ body }) => body);

it('suspends only the clients with the same name, user and host, and lists them', async () => {
  const at = (peerAddress: string): Pick<BrokerService, 'connect'> => ({
    connect: (request, listener) => service.connect({ ...request, clientName: 'shop', peerAddress }, listener),
  });
  const [here, elsewhere] = [await Client.connect(at('127.0.0.1:40001')), await Client.connect(at('127.0.0.2:40001'))];
  await here.declare('q');
  const name = { vhost: '/', worker: 'shop', user: 'guest', host: '127.0.0.1' };
  service.suspendedWorkers.suspend(name, 600_000);
  service.suspendedWorkers.suspend({ ...name, user: 'other', host: '127.0.0.2' }, 1_000);
  for (const client of [here, elsewhere]) await client.consume('q', 1);
  for (const body of ['a', 'b']) here.publish('q', body);
  await here.flush();
  expect([bodies(here), bodies(elsewhere)]).toEqual([[], ['a', 'b']]);
  await elsewhere.declare('polled');
  elsewhere.publish('polled', 'c');
  await elsewhere.flush();
  const got = await gateway.answer(here.session.get({ queue: 'polled', autoAck: true, consumer: 2 }));
  expect(got).toEqual({ ok: true, value: { empty: true } });
  clock.advance(1_000);
  expect(service.suspendedWorkers.list(10)).toEqual([{ ...name, leftMs: 599_000 }]);
  service.suspendedWorkers.suspend(name, 0);
  expect(service.suspendedWorkers.list(10)).toEqual([]);
});

it.each([
  ['without a prefetch', {}],
  ['with a prefetch', { window: 1 }],
  ['with automatic acknowledgement', { autoAck: true }],
])('a client %s gets nothing while it is suspended, and others get its messages', async (_, how) => {
  const client = await Client.connect(named('resizer'));
  await client.declare('q');
  service.suspendedWorkers.suspend(RESIZER, 600_000);
  await client.consume('q', 1, how);
  client.publish('q', 'a');
  await client.flush();
  expect(bodies(client)).toEqual([]);
  const other = await Client.connect(named('other'));
  await other.consume('q', 1, how);
  await other.flush();
  expect(bodies(other)).toEqual(['a']);
  await gateway.answer(other.connection.close());
  client.publish('q', 'b');
  await client.flush();
  expect(bodies(client)).toEqual([]);
  clock.advance(600_000);
  service.offerRefused();
  await client.flush();
  expect(bodies(client).length).toBeGreaterThan(0);
});

it('an operator ends the rest early', async () => {
  service.suspendedWorkers.suspend(RESIZER, 600_000);
  const client = await Client.connect(named('resizer'));
  await client.declare('q');
  client.publish('q', 'a');
  await client.consume('q', 1);
  await client.flush();
  expect([bodies(client), suspensionOf()]).toEqual([[], 600_000]);
  service.suspendedWorkers.suspend(RESIZER, 0);
  await client.flush();
  expect([bodies(client), suspensionOf()]).toEqual([['a'], undefined]);
});

it('a suspended client that drains finds the queue empty at no cost, and gets the messages afterwards', async () => {
  service.suspendedWorkers.suspend(RESIZER, 600_000);
  const client = await Client.connect(named('resizer'));
  await client.declare('q');
  client.publish('q', 'a');
  await client.consume('q', 1, { isCredited: true });
  let ends = 0;
  client.session.setCredit(1, 10, () => ends++);
  await gateway.settle();
  const before = gateway.machine('shard').applied;
  for (let i = 0; i < 5; i++) await gateway.settle();
  expect(gateway.machine('shard').applied - before).toBe(0);
  expect([bodies(client), ends]).toEqual([[], 1]);
  service.suspendedWorkers.suspend(RESIZER, 0);
  client.session.setCredit(1, 10, () => ends++);
  for (let i = 0; i < 3; i++) await client.flush();
  expect([bodies(client), ends]).toEqual([['a'], 2]);
});

const EXPIRES: FieldTable = new Map([['x-expires', { type: 'int32', value: 900_000 }]]);

it('a queue does not expire while a suspended client polls it', async () => {
  const client = await Client.connect(named('resizer'));
  await client.declare('q', { arguments: EXPIRES });
  client.publish('q', 'a');
  await client.flush();
  service.suspendedWorkers.suspend(RESIZER, 3_600_000);
  for (let i = 0; i < 3; i++) {
    gateway.clock.advance(600_000);
    await gateway.settle();
    const got = await gateway.answer(client.session.get({ queue: 'q', autoAck: true, consumer: 1 }));
    expect(got).toEqual({ ok: true, value: { empty: true } });
  }
  expect(await countOf('q')).toBe('1/0');
});

it.each([
  ['', {}],
  [' that expires without clients', { arguments: new Map([...SINGLE_ACTIVE, ...EXPIRES]) }],
  [' that is deleted with its last consumer', { autoDelete: true }],
])(
  'a client that is suspended leaves a queue%s with a single active consumer to others, and is next',
  async (_, more) => {
    const client = await Client.connect(named('resizer'));
    await client.declare('q', { arguments: SINGLE_ACTIVE, ...more });
    clock.advance(600_000);
    service.suspendedWorkers.suspend(RESIZER, 600_000);
    await client.consume('q', 1);
    expect(await countOf('q')).toBe('0/1');
    const other = await Client.connect(named('other'));
    await other.consume('q', 1);
    client.publish('q', 'a');
    await other.flush();
    expect([bodies(client), bodies(other)]).toEqual([[], ['a']]);
    clock.advance(600_000);
    service.offerRefused();
    await client.flush();
    expect(bodies(client)).toEqual([]);
    await gateway.answer(other.connection.close());
    await client.flush();
    expect(bodies(client)).toEqual(['a']);
  },
);

it.each([
  ['cancels', (client: Client) => client.session.cancel(1)],
  ['ends', (client: Client) => client.connection.close()],
])('a client that %s while it is suspended leaves a queue with a single active consumer as it was', async (_, end) => {
  service.suspendedWorkers.suspend(RESIZER, 600_000);
  const client = await Client.connect(named('resizer'));
  await client.declare('q', { arguments: SINGLE_ACTIVE });
  await client.consume('q', 1);
  await gateway.answer(end(client));
  clock.advance(600_000);
  service.offerRefused();
  await gateway.settle();
  expect(await countOf('q')).toBe('0/0');
});

it('a client that is suspended hears that its queue was deleted', async () => {
  service.suspendedWorkers.suspend(RESIZER, 600_000);
  const client = await Client.connect(named('resizer'));
  await client.declare('q', { arguments: SINGLE_ACTIVE });
  await client.consume('q', 1);
  await gateway.answer(client.session.deleteQueue({ name: 'q', ifUnused: false, ifEmpty: false }));
  expect(client.cancelled).toEqual([1]);
});
