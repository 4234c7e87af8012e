import { describe, expect, it } from 'vitest';
import { CONNECT } from '../../harness/clients/mqtt-client.ts';
import { Mqtt5, publish, rest, subscribe, will } from '../../harness/clients/mqtt5.ts';

/** MQTT 5 beyond 3.1.1, by the numbers of its normative statements: messages and their properties. */
const mqtt = new Mqtt5();

describe('messages', () => {
  it('3.3.2-4 to -20: keep their properties, and the order of those of the user', async () => {
    const receiver = await mqtt.subscriber('props', 'props/#', {}, { subscriptionIdentifier: 268_435_455 });
    const properties = {
      payloadFormatIndicator: true,
      messageExpiryInterval: 60,
      contentType: 'text/plain',
      responseTopic: 'answers/1.5',
      correlationData: Buffer.from([0, 255, 7]),
      userProperties: { a: ['1', '2'], b: '3', 'x-mqtt-dup': 'mine' },
    };
    receiver.send(publish('props/1', 'x', { properties }));
    const message = await receiver.next('publish');
    const { messageExpiryInterval, ...kept } = properties;
    expect(message.properties).toMatchObject({ ...kept, subscriptionIdentifier: 268_435_455 });
    // What is left of it: a busy machine may take some seconds.
    const left = (message.properties as { messageExpiryInterval?: number }).messageExpiryInterval;
    expect(left).toBeLessThanOrEqual(messageExpiryInterval);
    expect(left).toBeGreaterThan(0);
    expect(await rest(receiver)).toEqual([]);
  });

  it('3.3.4-3: name the subscriptions that they match', async () => {
    const receiver = await mqtt.subscriber('ids', 'ids/#', {}, { subscriptionIdentifier: 1 });
    receiver.send(subscribe('ids/+', {}, { subscriptionIdentifier: 2 }), subscribe('ids/x'));
    for (let i = 0; i < 2; i++) await receiver.next('suback');
    receiver.send(publish('ids/x', ''));
    expect((await receiver.next('publish')).properties).toMatchObject({ subscriptionIdentifier: [1, 2] });
    expect(await rest(receiver)).toEqual([]);
  });

  it('3.8.3-3: do not come back to a client that does not want its own', async () => {
    const client = await mqtt.subscriber('selfless', 'nl/#', { nl: true });
    const other = await mqtt.subscriber('other', 'nl/#');
    client.send(publish('nl/1', 'mine'));
    expect(String((await other.next('publish')).payload)).toBe('mine');
    other.send(publish('nl/2', 'theirs'));
    expect(String((await client.next('publish')).payload)).toBe('theirs');
    expect(await rest(client)).toEqual([]);
    other.drop();
  });

  it('3.8.3-3: nor do retained ones, and wills', async () => {
    const client = await mqtt.enter('selfless', {
      will: will('nl/will', 1),
      properties: { sessionExpiryInterval: 30 },
    });
    client.send(publish('nl/own', 'mine', { retain: true, qos: 1, messageId: 1 }));
    await client.next('puback');
    const other = await mqtt.enter('other');
    other.send(publish('nl/theirs', 'theirs', { retain: true, qos: 1, messageId: 1 }));
    await other.next('puback');
    client.send(subscribe('nl/#', { nl: true }));
    const theirs = await client.next('publish');
    expect(theirs).toMatchObject({ topic: 'nl/theirs', retain: true });
    client.send({ cmd: 'puback', messageId: theirs.messageId, reasonCode: 0 });
    other.send(subscribe('nl/will'));
    await other.next('suback');
    client.drop();
    expect(await other.next('publish')).toMatchObject({ topic: 'nl/will' });
    const again = await mqtt.enter('selfless', { clean: false });
    other.send(publish('nl/last', ''));
    expect(await again.next('publish')).toMatchObject({ topic: 'nl/last' });
    for (const left of [again, other]) left.drop();
  });

  it('3.3.1-12, -13: keep their retain flag for those who ask for it', async () => {
    const client = await mqtt.subscriber('flags', 'flag/#', { rap: true });
    client.send(publish('flag/1', 'x', { retain: true }), publish('flag/2', 'y'));
    expect(await client.next('publish')).toMatchObject({ topic: 'flag/1', retain: true });
    expect(await client.next('publish')).toMatchObject({ topic: 'flag/2', retain: false });
    client.drop();
  });

  it('3.3.1-9 to -11: retained ones come as the subscription says', async () => {
    const client = await mqtt.enter('handling');
    client.send(publish('handled', 'kept', { retain: true, qos: 1, messageId: 1 }));
    await client.next('puback');
    client.send(subscribe('handled', { rh: 2 }), subscribe('handled', { rh: 1 }), subscribe('handled', { rh: 0 }));
    for (let i = 0; i < 3; i++) await client.next('suback');
    expect(await client.next('publish')).toMatchObject({ topic: 'handled', retain: true });
    expect(await rest(client)).toEqual([]);
  });

  it('retained ones are left out if a newer one of their topic has come before them', async () => {
    const client = await mqtt.enter('display');
    const topics = Array.from({ length: 200 }, (_, i) => `state/${i}`);
    const states = (payload: string, qos: 0 | 1 = 0) =>
      topics.map((topic, i) => publish(topic, payload, { retain: true, qos, messageId: i + 1 }));
    client.send(...states('0', 1));
    for (const _ of topics) await client.next('puback');
    client.send(subscribe('state/#'));
    await client.next('suback');
    const latest = new Map<unknown, number>();
    const old: unknown[] = [];
    for (let turn = 1; turn <= 50; turn++) {
      client.send(...states(String(turn)), publish('state/turn', ''));
      for (let topic: unknown; topic !== 'state/turn';) {
        const message = await client.next('publish');
        topic = message.topic;
        const value = Number(message.payload);
        if (value < (latest.get(topic) ?? 0)) old.push(topic);
        latest.set(topic, value);
      }
    }
    expect(old).toEqual([]);
    client.send(...states(''));
    client.drop();
  });

  it('4.7.3-3: retained ones may have topics of any length that a topic can have', async () => {
    const client = await mqtt.enter('verbose');
    const topics = [241, 242, 255].map(bytes => `${'long/€/'.padEnd(bytes - 4, 'x')}/${bytes % 10}`);
    for (const topic of topics) expect(Buffer.byteLength(topic)).toBeLessThanOrEqual(255);
    const send = async (payload: string): Promise<void> => {
      client.send(...topics.map((topic, i) => publish(topic, payload, { retain: true, qos: 1, messageId: i + 1 })));
      for (const _ of topics) expect((await client.next('puback')).reasonCode).toBeLessThan(0x80);
    };
    const received = async (...filters: string[]): Promise<unknown> => {
      const late = await mqtt.enter('late');
      for (const filter of [...filters, 'short']) late.send(subscribe(filter));
      for (const _ of [...filters, 'short']) await late.next('suback');
      const found: unknown[] = [];
      for (const _ of topics) found.push((await late.next('publish')).topic);
      late.drop();
      return found.sort();
    };
    await send('old');
    await send('new');
    expect(await received(...topics)).toEqual(topics);
    expect(await received('long/+/+/#')).toEqual(topics);
    await send('');
    const late = await mqtt.subscriber('late', 'long/#');
    late.send(publish('long/last', ''));
    expect(await late.next('publish')).toMatchObject({ topic: 'long/last' });
    for (const left of [client, late]) left.drop();
  });

  it('3.3.2-7 to -12: may name their topic by a number, in both directions', async () => {
    const client = await mqtt.enter('alias', { properties: { topicAliasMaximum: 1 } });
    client.send(subscribe('al/#'));
    await client.next('suback');
    client.send(
      publish('al/1', 'a', { properties: { topicAlias: 5 } }),
      publish('', 'b', { properties: { topicAlias: 5 } }),
    );
    client.send(publish('al/2', 'c'));
    const seen: unknown[] = [];
    for (let i = 0; i < 3; i++) {
      const { topic, properties } = (await client.next('publish')) as unknown as {
        topic: string;
        properties?: { topicAlias?: number };
      };
      seen.push([topic, properties?.topicAlias]);
    }
    expect(seen).toEqual([
      ['al/1', 1],
      ['', 1],
      ['al/2', undefined],
    ]);
    client.send(publish('', 'x', { properties: { topicAlias: 6 } }));
    expect(await client.next('disconnect')).toMatchObject({ reasonCode: 0x82 });
  });

  it('3.1.2-24: are not sent if they are too large for the client', async () => {
    const client = await mqtt.enter('small', { properties: { maximumPacketSize: 100 } });
    client.send(subscribe('size'));
    await client.next('suback');
    client.send(publish('size', 'x'.repeat(200)), publish('size', 'fits'));
    expect(String((await client.next('publish')).payload)).toBe('fits');
    expect(await rest(client)).toEqual([]);
  });

  it('4.4.0-1: with QoS 1 come again under their identifiers, which late answers mean', async () => {
    const session = { properties: { sessionExpiryInterval: 30 } };
    const first = await mqtt.enter('late answers', session);
    first.send(subscribe('again'));
    await first.next('suback');
    for (let i = 1; i <= 3; i++) first.send(publish('again', `${i}`, { qos: 1, messageId: i }));
    const ids: unknown[] = [];
    while (ids.length < 3) ids.push((await first.next('publish')).messageId);
    first.send({ cmd: 'puback', messageId: ids[0], reasonCode: 0 });
    first.drop();
    const second = await mqtt.enter('late answers', { ...session, clean: false });
    expect(await second.next('publish')).toMatchObject({ messageId: ids[1], dup: true });
    expect(await second.next('publish')).toMatchObject({ messageId: ids[2], dup: true });
    second.send(...ids.slice(0, 2).map(messageId => ({ cmd: 'puback', messageId, reasonCode: 0 })));
    second.drop();
    const third = await mqtt.enter('late answers', { ...session, clean: false });
    const left = await third.next('publish');
    expect([String(left.payload), left.messageId]).toEqual(['3', ids[2]]);
    expect(await rest(third)).toEqual([]);
  });

  it('3.3.4-9: come only as many at a time as the client takes', async () => {
    const client = await mqtt.enter('window', { properties: { receiveMaximum: 2 } });
    client.send(subscribe('window'));
    await client.next('suback');
    for (let i = 1; i <= 5; i++) client.send(publish('window', `${i}`, { qos: 1, messageId: i }));
    for (let i = 1; i <= 5; i++) await client.next('puback');
    const first = await client.next('publish');
    await client.next('publish');
    client.send({ cmd: 'pingreq' });
    await client.next('pingresp');
    expect(client.waiting).toEqual([]);
    client.send({ cmd: 'puback', messageId: first.messageId, reasonCode: 0 });
    expect(String((await client.next('publish')).payload)).toBe('3');
    client.drop();
  });

  it('3.3.4-9: of shared subscriptions count, too', async () => {
    const client = await mqtt.enter('windows', { properties: { receiveMaximum: 2 } });
    client.send(subscribe('$share/w/windows/1'), subscribe('$share/w/windows/2'), subscribe('windows/3'));
    for (let i = 1; i <= 3; i++) await client.next('suback');
    for (let i = 1; i <= 6; i++) client.send(publish(`windows/${(i % 3) + 1}`, '', { qos: 1, messageId: i }));
    for (let i = 1; i <= 6; i++) await client.next('puback');
    const found = [await client.next('publish'), await client.next('publish')];
    for (let i = 1; i <= 4; i++) {
      client.send({ cmd: 'pingreq' });
      await client.next('pingresp');
      expect(client.waiting).toEqual([]);
      client.send({ cmd: 'puback', messageId: found.shift()!.messageId, reasonCode: 0 });
      found.push(await client.next('publish'));
    }
    client.drop();
  });

  it('3.3.4-7: of QoS 2 are as many at most as the server says', async () => {
    const client = await mqtt.open();
    client.send({ ...CONNECT, protocolVersion: 5, clientId: 'flood' });
    const { properties } = (await client.next('connack')) as unknown as { properties: { receiveMaximum: number } };
    const ids = Array.from({ length: properties.receiveMaximum + 1 }, (_, i) => i + 1);
    client.send(...ids.map(messageId => publish('nobody', '', { qos: 2, messageId })));
    expect(await client.next('disconnect')).toMatchObject({ reasonCode: 0x93 });
  });

  it('tell their publisher that there is no subscriber', async () => {
    const client = await mqtt.enter('alone');
    client.send(publish('nobody', '', { qos: 1, messageId: 3 }), publish('nobody', '', { qos: 2, messageId: 4 }));
    expect(await client.next('puback')).toMatchObject({ messageId: 3, reasonCode: 0x10 });
    expect(await client.next('pubrec')).toMatchObject({ messageId: 4, reasonCode: 0x10 });
    client.send({ cmd: 'pubrel', messageId: 9, reasonCode: 0 });
    expect(await client.next('pubcomp')).toMatchObject({ messageId: 9, reasonCode: 0x92 });
    client.drop();
  });

  it('stop while their user may not read the topic, also after a new login', async () => {
    const administration = mqtt.cluster.administration();
    const [user, vhost, all] = ['reader', '/', { configure: '.*', write: '.*', read: '.*' }];
    await administration.putUser({ user, password: { clear: user } });
    await administration.setPermissions({ user, vhost, ...all });
    const login = { username: user, password: user, clean: false, properties: { sessionExpiryInterval: 30 } };
    let reader = await mqtt.enter(user, login);
    reader.send(subscribe('open'), subscribe('secret/+'), subscribe('$share/group/secret/#'));
    for (let i = 0; i < 3; i++) await reader.next('suback');
    const publisher = await mqtt.enter('publisher');
    /** Publishes until three messages in a row have reached this number of the reader's subscriptions. */
    const receives = async (expected: number): Promise<void> => {
      for (let inRow = 0; inRow < 3;) {
        publisher.send(publish('secret/1', 'x'), publish('open', 'x'));
        let received = 0;
        while ((await reader.next('publish')).topic !== 'open') received++;
        inRow = received === expected ? inRow + 1 : 0;
      }
    };
    const permit = (read: string): Promise<unknown> =>
      administration.setTopicPermissions({ user, vhost, exchange: 'amq.topic', write: '', read });
    await receives(2);
    await permit('^open$');
    await receives(0);
    reader.drop();
    reader = await mqtt.enter(user, login);
    await receives(0);
    await permit('.*');
    await receives(2);
    for (const client of [reader, publisher]) client.drop();
  });
});
