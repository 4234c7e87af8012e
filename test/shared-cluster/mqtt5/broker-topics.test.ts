import { describe, expect, it } from 'vitest';
import { Mqtt5, publish, rest, subscribe, will } from '../../harness/clients/mqtt5.ts';

/** `$SYS`: what a node tells its monitors. */
const mqtt = new Mqtt5();

describe('$SYS', () => {
  it('tells a monitor of the node, but no client that subscribes to all topics', async () => {
    const publisher = await mqtt.enter('publisher');
    publisher.send(publish('counted', '', { qos: 1, messageId: 1 }));
    await publisher.next('puback');
    const all = await mqtt.subscriber('all', '#', { rh: 2 });
    const monitor = await mqtt.subscriber('monitor', '$SYS/#', {}, { subscriptionIdentifier: 7 });
    const told = new Map<string, string>();
    while (told.size < 11) {
      const { topic, payload, retain, properties } = await monitor.next('publish');
      expect([retain, properties]).toEqual([true, { subscriptionIdentifier: 7 }]);
      told.set(String(topic), String(payload));
    }
    expect(told.get('$SYS/broker/version')).toMatch(/^Warren \d/);
    expect(told.get('$SYS/broker/uptime')).toMatch(/^\d+ seconds$/);
    expect(Number(told.get('$SYS/broker/clients/connected'))).toBeGreaterThanOrEqual(2);
    expect(Number(told.get('$SYS/broker/publish/messages/received'))).toBeGreaterThan(0);
    monitor.send({ cmd: 'unsubscribe', messageId: 2, unsubscriptions: ['$SYS/#'] });
    await monitor.next('unsuback');
    for (const client of [monitor, all]) expect(await rest(client)).toEqual([]);
  });

  it('tells each subscription what it asks for, once', async () => {
    const monitor = await mqtt.subscriber('monitor', '$SYS/broker/uptime');
    expect(await monitor.next('publish')).toMatchObject({ topic: '$SYS/broker/uptime' });
    monitor.send(subscribe('$SYS/+/version'));
    expect(await monitor.next('publish')).toMatchObject({ topic: '$SYS/broker/version' });
    expect(await rest(monitor)).toEqual(['suback']);
  });

  it('takes nothing from clients', async () => {
    const client = await mqtt.subscriber('liar', '$SYS/#', { rh: 2 });
    const properties = { topicAlias: 1 };
    const topics = ['$SYS/broker/version', '$SYS', ''];
    for (const [i, topic] of topics.entries()) {
      for (const retain of [false, true]) {
        client.send(publish(topic, 'mine', { qos: 1, messageId: i + 1, retain, properties }));
        expect(await client.next('puback')).toMatchObject({ messageId: i + 1, reasonCode: 0x87 });
      }
    }
    expect(await rest(client)).toEqual([]);
  });

  it('takes no wills, and nothing from clients of other protocols', async () => {
    const monitor = await mqtt.subscriber('monitor', '$SYS/#', { rh: 2 });
    monitor.send(subscribe('$share/monitors/$SYS/#'), subscribe('last'));
    for (let i = 0; i < 2; i++) await monitor.next('suback');
    for (const retain of [false, true]) {
      const liar = await mqtt.enter('liar', { will: { ...will('$SYS/broker/version', 0), retain } });
      liar.drop();
      // The next connection begins when the last one has left all it had to say.
      (await mqtt.enter('liar')).drop();
    }
    const channel = await (await mqtt.cluster.connect('guest')).createConfirmChannel();
    channel.publish('amq.topic', '$SYS.broker.version', Buffer.from('forged'));
    await channel.waitForConfirms();
    monitor.send(publish('last', ''));
    expect(await monitor.next('publish')).toMatchObject({ topic: 'last' });
    monitor.drop();
  });
});
