import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { CONNECT, hex, RawMqttClient } from '../harness/clients/mqtt-client.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

/** Normative statements of MQTT 3.1.1 that clients can see, by their numbers. */
const MESSAGE_BYTES_MAX = 100_000;
let cluster: RunningCluster;
let port: number;

beforeAll(async () => {
  cluster = await RunningCluster.start(1, { messageBytesMax: MESSAGE_BYTES_MAX });
  port = cluster.ports[0]!.mqtt!;
});

afterAll(() => cluster.stop());

const subscribe = (topic: string, qos = 1, messageId = 1) => ({
  cmd: 'subscribe',
  messageId,
  subscriptions: [{ topic, qos }],
});
const publish = (topic: string, payload: string, more: object = {}) => ({ cmd: 'publish', topic, payload, ...more });

describe('before CONNECT is accepted', () => {
  it.each([
    ['3.1.0-1: another packet first', 'c0 00'],
    ['HTTP', '47 45 54 20 2f 20 48 54 54 50 2f 31 2e 31 0d 0a 0d 0a'],
    ['2.2.2-2: reserved flags of the fixed header', '11 0d 00 04 4d 51 54 54 04 02 00 00 00 01 61'],
    ['3.1.2-1: another protocol name', '10 0d 00 04 4d 51 54 58 04 02 00 00 00 01 61'],
    ['3.1.2-3: the reserved connect flag', '10 0d 00 04 4d 51 54 54 04 03 00 00 00 01 61'],
    ['3.1.2-13: will QoS without a will', '10 0d 00 04 4d 51 54 54 04 0a 00 00 00 01 61'],
    ['3.1.2-14: will QoS 3', '10 13 00 04 4d 51 54 54 04 1e 00 00 00 01 61 00 01 74 00 01 6d'],
    ['3.1.2-15: will retain without a will', '10 0d 00 04 4d 51 54 54 04 22 00 00 00 01 61'],
    ['3.1.2-22: a password without a user name', '10 10 00 04 4d 51 54 54 04 42 00 00 00 01 61 00 01 70'],
    ['1.5.3-1: ill-formed UTF-8', '10 0e 00 04 4d 51 54 54 04 02 00 00 00 02 c3 28'],
    ['1.5.3-1: an encoded surrogate', '10 0f 00 04 4d 51 54 54 04 02 00 00 00 03 ed a0 80'],
    ['1.5.3-2: U+0000', '10 0e 00 04 4d 51 54 54 04 02 00 00 00 02 61 00'],
    ['1.5.3: a control character in the client id', '10 0d 00 04 4d 51 54 54 04 02 00 00 00 01 07'],
    ['bytes behind the payload', '10 0e 00 04 4d 51 54 54 04 02 00 00 00 01 61 61'],
    ['a remaining length of five bytes', '10 ff ff ff ff 01'],
  ])('closes: %s', async (_, bytes) => {
    const client = await RawMqttClient.open(port);
    client.send(hex(bytes));
    expect(await client.closed()).toEqual([]);
  });

  it.each([
    ['3.1.2-2: an unknown protocol level', hex('10 0d 00 04 4d 51 54 54 07 02 00 00 00 01 61'), 1],
    ['3.1.3-8: no client id for a session that stays', hex('10 0c 00 04 4d 51 54 54 04 00 00 00 00 00'), 2],
    ['a client id that is too long', { ...CONNECT, clientId: 'x'.repeat(300) }, 2],
    ['a wrong password', { ...CONNECT, username: 'guest', password: Buffer.from('wrong') }, 4],
    ['a vhost that is not there', { ...CONNECT, username: 'nowhere:guest', password: Buffer.from('guest') }, 4],
  ])('refuses with a return code, and closes: %s', async (_, packet, returnCode) => {
    const client = await RawMqttClient.open(port);
    client.send(packet);
    expect(await client.next('connack')).toMatchObject({ returnCode, sessionPresent: false });
    expect(await client.closed()).toEqual([]);
  });

  it('3.1.3-6: gives a client without an id one of its own', async () => {
    const clients = await Promise.all([1, 2].map(() => RawMqttClient.enter(port, { clientId: '' })));
    for (const client of clients) {
      client.send({ cmd: 'pingreq' });
      await client.next('pingresp');
      client.drop();
    }
  });

  it('takes packets that come with CONNECT', async () => {
    const client = await RawMqttClient.open(port);
    client.send(CONNECT, subscribe('early'), publish('early', 'bird'));
    await client.next('connack');
    const [first, second] = [await client.next('suback'), await client.next('publish')];
    expect([first.granted, String(second.payload)]).toEqual([[1], 'bird']);
    client.drop();
  });
});

describe('once connected', () => {
  it.each([
    ['3.1.0-2: a second CONNECT', CONNECT],
    ['3.3.1-2: a duplicate with QoS 0', hex('38 03 00 01 74')],
    ['3.3.1-4: QoS 3', hex('36 05 00 01 74 00 01')],
    ['3.3.2-2: a wildcard in the topic of PUBLISH', hex('30 03 00 01 23')],
    ['4.7.3-1: an empty topic', hex('30 02 00 00')],
    ['2.3.1-1: packet identifier 0', hex('32 05 00 01 74 00 00')],
    ['3.6.1-1: flags of PUBREL', hex('60 02 00 01')],
    ['3.8.1-1: flags of SUBSCRIBE', hex('80 06 00 01 00 01 74 00')],
    ['3.8.3-3: SUBSCRIBE without a filter', hex('82 02 00 01')],
    ['3.8.3-4: reserved bits of the requested QoS', hex('82 06 00 01 00 01 74 04')],
    ['3.8.3-4: QoS 3 requested', hex('82 06 00 01 00 01 74 03')],
    ['3.10.1-1: flags of UNSUBSCRIBE', hex('a0 05 00 01 00 01 74')],
    ['3.10.3-2: UNSUBSCRIBE without a filter', hex('a2 02 00 01')],
    ['3.14.1-1: flags of DISCONNECT', hex('e1 00')],
    ['a packet of the server', hex('d0 00')],
    ['packet type 0', hex('00 00')],
    ['packet type 15', hex('f0 00')],
  ])('closes: %s', async (_, packet) => {
    const client = await RawMqttClient.enter(port);
    client.send(packet);
    expect(await client.closed()).toEqual([]);
  });

  it('3.12.4-1: answers PINGREQ', async () => {
    const client = await RawMqttClient.enter(port);
    client.send({ cmd: 'pingreq' });
    await client.next('pingresp');
    client.send({ cmd: 'disconnect' });
    expect(await client.closed()).toEqual([]);
  });

  it('3.1.2-24: ends a silent client after one and a half times its keep-alive', async () => {
    const client = await RawMqttClient.enter(port, { keepalive: 1 });
    const begunMs = performance.now();
    expect(await client.closed()).toEqual([]);
    expect(performance.now() - begunMs).toBeGreaterThan(1_400);
  });

  it('4.6.0-2: answers publishes in their order', async () => {
    const client = await RawMqttClient.enter(port);
    // The first one leads nowhere and is decided at once, the others by their queue.
    client.send(subscribe('order', 0));
    await client.next('suback');
    client.send(
      ...Array.from({ length: 50 }, (_, i) => publish(i % 3 ? 'order' : 'nowhere', '', { qos: 1, messageId: i + 1 })),
    );
    const ids: unknown[] = [];
    while (ids.length < 50) ids.push((await client.next('puback')).messageId);
    expect(ids).toEqual(Array.from({ length: 50 }, (_, i) => i + 1));
    client.drop();
  });

  // A client that lost its connection over one would send it again, before all others, for ever.
  it.each([
    ['with a topic of 300 bytes', publish('x'.repeat(300), 'x')],
    ['to a topic of the broker', publish('$SYS/mine', 'x')],
  ])('3.3.5-2: answers a message %s, drops it, and goes on', async (_, message) => {
    const [receiver, sender] = [await RawMqttClient.enter(port, { clientId: 'r' }), await RawMqttClient.enter(port)];
    receiver.send(subscribe('#', 0));
    await receiver.next('suback');
    sender.send(message, { ...message, qos: 1, messageId: 1 }, { ...message, qos: 2, messageId: 2 });
    expect(await sender.next('puback')).toMatchObject({ messageId: 1 });
    expect(await sender.next('pubrec')).toMatchObject({ messageId: 2 });
    sender.send({ cmd: 'pubrel', messageId: 2 }, publish('good', 'x', { qos: 1, messageId: 3 }));
    expect(await sender.next('pubcomp')).toMatchObject({ messageId: 2 });
    expect(await sender.next('puback')).toMatchObject({ messageId: 3 });
    expect(await receiver.next('publish')).toMatchObject({ topic: 'good' });
    for (const client of [receiver, sender]) client.drop();
  });

  it('4.3.2: does not acknowledge a message that is too large', async () => {
    const client = await RawMqttClient.enter(port);
    client.send(publish('large', 'x'.repeat(MESSAGE_BYTES_MAX + 1), { qos: 1, messageId: 1 }));
    expect(await client.closed()).toEqual([]);
  });

  it('takes topics and filters with control characters, and lets a client in whose will could not be published', async () => {
    const will = { topic: 'x'.repeat(300), payload: Buffer.from('x'), qos: 1, retain: false };
    const client = await RawMqttClient.enter(port, { will });
    client.send(subscribe('a\tb\nc'));
    expect(await client.next('suback')).toMatchObject({ granted: [1] });
    client.send(publish('a\tb\nc', 'x'));
    expect(await client.next('publish')).toMatchObject({ topic: 'a\tb\nc' });
    client.drop();
  });

  it.each(['line/a\nb', 'line/+'])(
    'retains a message with a line feed in its topic for the filter %j',
    async filter => {
      const client = await RawMqttClient.enter(port);
      client.send(publish('line/a\nb', 'x', { qos: 1, messageId: 1, retain: true }));
      await client.next('puback');
      client.send(subscribe(filter, 0));
      expect(await client.next('publish')).toMatchObject({ topic: 'line/a\nb', retain: true });
      client.send(publish('line/a\nb', '', { qos: 1, messageId: 2, retain: true }));
      await client.next('puback');
      client.drop();
    },
  );

  it('4.3.3: a message of QoS 2 goes on once, however often it comes', async () => {
    const [receiver, sender] = [await RawMqttClient.enter(port, { clientId: 'r' }), await RawMqttClient.enter(port)];
    receiver.send(subscribe('once', 0));
    await receiver.next('suback');
    const message = publish('once', 'a', { qos: 2, messageId: 7 });
    sender.send(message, { ...message, dup: true });
    for (let i = 0; i < 2; i++) expect(await sender.next('pubrec')).toMatchObject({ messageId: 7 });
    sender.send({ cmd: 'pubrel', messageId: 7 });
    await sender.next('pubcomp');
    sender.send(publish('once', 'b', { qos: 2, messageId: 7 }));
    await sender.next('pubrec');
    expect(String((await receiver.next('publish')).payload)).toBe('a');
    expect(String((await receiver.next('publish')).payload)).toBe('b');
    for (const client of [receiver, sender]) client.drop();
  });

  it('3.3.5-1: filters that overlap deliver with the highest QoS, once', async () => {
    const client = await RawMqttClient.enter(port);
    client.send({
      cmd: 'subscribe',
      messageId: 1,
      subscriptions: [
        { topic: 'over/#', qos: 2 },
        { topic: 'over/+', qos: 1 },
        { topic: 'over/lap', qos: 0 },
      ],
    });
    expect(await client.next('suback')).toMatchObject({ granted: [2, 1, 0] });
    client.send(publish('over/lap', 'x', { qos: 2, messageId: 9 }));
    await client.next('pubrec');
    expect(await client.next('publish')).toMatchObject({ qos: 2, topic: 'over/lap' });
    client.send({ cmd: 'disconnect' });
    expect(await client.closed()).toEqual([]);
  });

  it('4.7.2-1: wildcards in front do not match topics that begin with $', async () => {
    const client = await RawMqttClient.enter(port);
    client.send(subscribe('#'), subscribe('+/dollar', 1, 2), subscribe('$own/#', 1, 3));
    client.send(publish('$other/dollar', 'no'), publish('$own/dollar', 'yes'));
    expect(String((await client.next('publish')).payload)).toBe('yes');
    client.send({ cmd: 'disconnect' });
    expect(await client.closed()).toEqual(['suback', 'suback', 'suback']);
  });

  it('3.1.2-8: publishes the will of a client that is gone, and 3.14.4-3: not that of one that says goodbye', async () => {
    const watcher = await RawMqttClient.enter(port, { clientId: 'watcher' });
    watcher.send(subscribe('will/#'));
    await watcher.next('suback');
    const will = (payload: string) => ({
      topic: `will/${payload}`,
      payload: Buffer.from(payload),
      qos: 1,
      retain: false,
    });
    const polite = await RawMqttClient.enter(port, { clientId: 'polite', will: will('no') });
    polite.send({ cmd: 'disconnect' });
    await polite.closed();
    const gone = await RawMqttClient.enter(port, { clientId: 'gone', will: will('yes') });
    gone.drop();
    expect(await watcher.next('publish')).toMatchObject({ topic: 'will/yes', qos: 1 });
    watcher.send({ cmd: 'disconnect' });
    expect(await watcher.closed()).toEqual([]);
  });

  it('4.2.0-1: hears all that a client says before it closes', async () => {
    const watcher = await RawMqttClient.enter(port, { clientId: 'watcher' });
    watcher.send(subscribe('last/#'));
    await watcher.next('suback');
    const will = { topic: 'last/will', payload: Buffer.from('gone'), qos: 1, retain: false };
    const hasty = await RawMqttClient.open(port);
    hasty.send({ ...CONNECT, clientId: 'hasty', will }, subscribe('any'), publish('last/word', ''), {
      cmd: 'disconnect',
    });
    hasty.finish();
    await hasty.closed();
    expect(await watcher.next('publish')).toMatchObject({ topic: 'last/word' });
    watcher.send({ cmd: 'disconnect' });
    expect(await watcher.closed()).toEqual([]);
  });

  it('3.1.4-2: a client that comes again takes the place of its earlier connection', async () => {
    const first = await RawMqttClient.enter(port, { clientId: 'twice' });
    const second = await RawMqttClient.enter(port, { clientId: 'twice' });
    expect(await first.closed()).toEqual([]);
    second.send({ cmd: 'pingreq' });
    await second.next('pingresp');
    second.drop();
  });

  it('3.3.1-5 to -12: keeps the last retained message of a topic for those who subscribe later', async () => {
    const sender = await RawMqttClient.enter(port, { clientId: 'sender' });
    const keep = (topic: string, payload: string, messageId: number) =>
      publish(topic, payload, { qos: 1, messageId, retain: true });
    sender.send(keep('kept/a', 'old', 1), keep('kept/a', 'new', 2), keep('kept/b', 'b', 3), keep('kept/c', 'c', 4));
    sender.send(keep('kept/c', '', 5));
    for (let id = 1; id <= 5; id++) expect(await sender.next('puback')).toMatchObject({ messageId: id });
    const late = await RawMqttClient.enter(port, { clientId: 'late' });
    late.send(subscribe('kept/#'));
    await late.next('suback');
    const found = [await late.next('publish'), await late.next('publish')];
    expect(found.map(({ topic, payload, retain, qos }) => [topic, String(payload), retain, qos]).sort()).toEqual([
      ['kept/a', 'new', true, 1],
      ['kept/b', 'b', true, 1],
    ]);
    sender.send(keep('kept/a', 'live', 6));
    expect(await late.next('publish')).toMatchObject({ topic: 'kept/a', retain: false });
    late.send({ cmd: 'disconnect' });
    expect(await late.closed()).toEqual([]);
    sender.drop();
  });

  it('3.3.1-6: finds what it has told the server to retain just before', async () => {
    const client = await RawMqttClient.enter(port, { clientId: 'quick' });
    client.send(publish('quick/a', 'old', { retain: true }), publish('quick/a', 'new', { retain: true }));
    client.send(subscribe('quick/+'));
    expect(String((await client.next('publish')).payload)).toBe('new');
    client.send({ cmd: 'disconnect' });
    expect(await client.closed()).toEqual(['suback']);
  });
});
