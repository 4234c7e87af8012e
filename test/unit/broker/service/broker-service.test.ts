import { beforeEach, describe, expect, it } from 'vitest';
import { StoredIdentity } from '../../../../src/broker/access/stored-users.ts';
import { InternalClient } from '../../../../src/broker/internal/internal-client.ts';
import { DIRECT } from '../../../../src/broker/port/broker.ts';
import { NO_EVENTS } from '../../../../src/broker/port/no-events.ts';
import { BrokerFacade } from '../../../../src/broker/service/broker-facade.ts';
import { failed, succeeded } from '../../../../src/lib/result.ts';
import { begin, Client, countOf, gateway, SERVER_INFO, service } from '../../../harness/broker/session-client.ts';

beforeEach(() => begin());

describe('the end of a connection', () => {
  it('gives back everything unsettled, of consumers and of get', async () => {
    const client = await Client.connect();
    await client.declare('q');
    for (const body of ['a', 'b', 'c']) client.publish('q', body);
    await gateway.settle();
    await client.consume('q', 1, { window: 1 });
    await client.get('q', 9);
    await gateway.answer(client.connection.close());
    expect(await countOf('q')).toBe('3/0');
    expect(service.connectionCount).toBe(1);
    await gateway.answer(client.connection.close());
  });

  it('comes to its end also with a consumer that is just being opened', async () => {
    const client = await Client.connect();
    await client.declare('q');
    client.publish('q', 'a');
    const request = { queue: 'q', consumer: 1, tag: '', autoAck: false, exclusive: false, window: undefined };
    const opened = client.session.consume({ ...request, arguments: new Map() });
    await gateway.answer(Promise.all([client.connection.close(), opened]));
    expect(await countOf('q')).toBe('1/0');
    expect(client.taken).toEqual([]);
  });

  it('ends its exclusive queues, the one that is just being declared among them', async () => {
    const client = await Client.connect();
    const other = await Client.connect();
    await client.declare('mine', { exclusive: true });
    expect(await other.declare('mine', { passive: true })).toMatchObject({ ok: false, error: { code: 'locked' } });
    const request = { passive: false, durable: false, exclusive: true, autoDelete: false, arguments: new Map() };
    void client.session.declareQueue({ name: 'late', ...request });
    await gateway.answer(client.connection.close());
    expect(gateway.topology.queues().length).toBe(0);
  });

  it('asks nothing of group 0 if the connection had no queues of its own', async () => {
    const client = await Client.connect();
    await client.declare('q');
    await gateway.answer(client.connection.close());
    expect(gateway.closedOwners).toEqual([]);
  });
});

describe('the broker of a node', () => {
  it('lets guest in from the machine itself, and tells the one who knows the password what to do elsewhere', async () => {
    const logIn = (proof: string, from: string) => service.authenticate(succeeded({ user: 'guest', proof }), from);
    expect(await logIn('guest', '127.0.0.1')).toMatchObject({ ok: true, value: { name: 'guest' } });
    const text = expect.stringMatching(
      /^user 'guest' can only connect via localhost: .*warren users add.*loopbackUsers/,
    );
    expect(await logIn('guest', '10.0.0.1')).toEqual(failed({ code: 'login-refused', text, isProven: true }));
    const refused = failed({ code: 'login-refused', text: "user 'guest' - invalid credentials" });
    expect(await logIn('wrong', '10.0.0.1')).toEqual(refused);
    expect(await logIn('wrong', '127.0.0.1')).toEqual(refused);
  });

  it('declares a queue again that its home has deleted already, while its name is being removed', async () => {
    const [client, other] = [await Client.connect(), await Client.connect()];
    await client.declare('q', { autoDelete: true });
    await client.consume('q', 1);
    await gateway.answer(client.session.cancel(1));
    expect(gateway.topology.queue('/', 'q')).toBeDefined();
    expect(await other.declare('q', { autoDelete: true })).toMatchObject({ ok: true, value: { messageCount: 0 } });
    other.publish('q', 'to the new one');
    await gateway.settle();
    expect(await other.get('q', 9)).toMatchObject({ body: 'to the new one' });
  });

  it('counts the clients that it lists, and not what it does as one itself', async () => {
    const before = service.counts();
    const internal = await service.connectInternally({ vhost: '/' }, NO_EVENTS);
    if (!internal.ok) throw new Error('no connection');
    internal.value.openSession(NO_EVENTS);
    expect([service.counts(), service.connectionCount]).toEqual([before, before.connections]);
    await gateway.answer(internal.value.close());
  });

  it('counts the messages of shovels and schedules, but not those of its own notes', async () => {
    await (await Client.connect()).declare('q');
    for (const request of [{ vhost: '/', protocol: DIRECT } as const, { vhost: '/' }]) {
      const opened = await InternalClient.open(service, request, () => {});
      if (!opened.ok) throw new Error('no connection');
      const message = { exchange: '', routingKey: 'q', properties: new Uint8Array(2), body: [], bodyBytes: 0 };
      const published = opened.value.publish(message);
      await gateway.settle();
      expect(await published).toBe('safe');
      expect(service.traffic().get(DIRECT)).toMatchObject({ published: 1 });
      opened.value.close();
      await gateway.settle();
    }
    expect([...service.traffic().keys()]).not.toContain('');
    expect(service.traffic().get(DIRECT)).toMatchObject({ published: 1 });
  });

  it('has a limited number of connections, and room again when one ends', async () => {
    const clients = await Promise.all(Array.from({ length: 10 }, () => Client.connect()));
    await expect(Client.connect()).rejects.toThrow('unavailable');
    await gateway.answer(clients[0]!.connection.close());
    await Client.connect();
  });

  it('knows no other vhosts than those declared', async () => {
    const identity = new StoredIdentity('guest', gateway.access);
    const request = { identity, vhost: 'other', protocol: 'test', peerAddress: '', clientName: undefined };
    const listener = { held: () => {}, resumed: () => {}, closed: () => {}, dismissed: () => {} };
    expect(await service.connect(request, listener)).toMatchObject({ ok: false, error: { code: 'no-vhost' } });
  });

  it('disconnects all clients when its incarnation has ended, and accepts none before the next', async () => {
    const facade = new BrokerFacade(SERVER_INFO, () => 'the node waits for n2');
    await expect(Client.connect(facade)).rejects.toThrow('unavailable');
    facade.serve(service);
    const client = await Client.connect(facade);
    facade.serve(undefined);
    service.expel('this node has lost its lease');
    expect(client.closedReason).toBe('this node has lost its lease');
    const known = await facade.authenticate(succeeded({ user: 'guest', proof: 'guest' }), '127.0.0.1');
    const text = 'the node waits for n2; the request had no effect';
    expect(known).toEqual({ ok: false, error: { code: 'unavailable', text } });
  });
});
