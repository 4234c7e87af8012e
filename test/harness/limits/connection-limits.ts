import { deepEqual, equal, ok } from 'node:assert';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { RawMqttClient } from '../clients/mqtt-client.ts';
import { HELLO_BYTES, RawClient, spoken } from '../clients/raw-amqp-client.ts';
import { GUEST } from '../clients/raw-grpc.ts';
import { RawStompClient } from '../clients/stomp-client.ts';
import { ask, inParallel, type Limit, type Limits, must, times } from './limit.ts';

const CHANNEL_OPEN_OK = Buffer.of(0, 20, 0, 11);

const isAccepted = (port: number): Promise<boolean> =>
  new Promise(resolve => {
    const socket = connect(port, '127.0.0.1');
    socket.on('data', (bytes: Buffer) => bytes.includes(CHANNEL_OPEN_OK) && resolve(true));
    for (const event of ['error', 'close']) socket.on(event, () => resolve(false));
    socket.write(HELLO_BYTES);
  });

const stompFrames =
  (command: string, count: number, headers: (i: number) => object): Limit['fill'] =>
  async node => {
    const client = await RawStompClient.enter(node.stomp);
    const send = (i: number): void => client.send(command, { ...headers(i), receipt: i });
    times(count, send);
    for (let i = 0; i < count; i++) await client.next('RECEIPT');
    return async () => {
      send(count);
      return JSON.stringify(await client.next());
    };
  };

const mqttPublishes =
  (qos: 1 | 2, count: number, properties: (i: number) => object): Limit['fill'] =>
  async node => {
    const client = await RawMqttClient.enter(node.mqtt, {}, 5);
    const packet = (i: number) => ({
      cmd: 'publish',
      topic: 'a',
      payload: 'on',
      qos,
      messageId: i + 1,
      properties: properties(i),
    });
    client.send(...times(count, packet));
    for (let i = 0; i < count; i++)
      equal(Number((await client.next(qos === 1 ? 'puback' : 'pubrec')).reasonCode) & 0x80, 0);
    return async () => {
      client.send(packet(count));
      return JSON.stringify((await client.next('disconnect')).properties);
    };
  };

/** The counts of objects that end with their connections. */
export const CONNECTION_LIMITS: Limits = {
  connections: {
    answer: /connectionsMax/,
    async fill({ amqp, logFile }) {
      await inParallel(10_000, 16, async i => ok(await isAccepted(amqp), `connection ${i} was refused`));
      return async () => ((await isAccepted(amqp)) ? 'accepted' : readFileSync(logFile, 'utf8'));
    },
  },
  waits: {
    answer: /^429 .*10000/,
    configuration: 'connectionsMax: 15000',
    async fill(node) {
      await must(node, 'PUT', 'warren/job-queues/%2F/jobs', { settings: {} });
      const job = { routing_key: 'jobs', properties: { message_id: 'job' }, payload: '', payload_encoding: 'string' };
      await must(node, 'POST', 'exchanges/%2F/amq.default/publish', job);
      const path = 'warren/messages/%2F/job';
      await inParallel(10_000, 16, async () => {
        const socket = connect(node.management, '127.0.0.1').on('error', () => {});
        socket.write(
          `GET /api/${path}/events?queue=jobs HTTP/1.1\r\nhost: 127.0.0.1\r\nauthorization: ${GUEST.authorization}\r\n\r\n`,
        );
        const head = String(await once(socket, 'data'));
        ok(head.startsWith('HTTP/1.1 200'), head);
      });
      return () => ask(node, 'GET', `${path}?queue=jobs&wait=5`);
    },
  },
  channels: {
    answer: /channel_max \(2047\)/,
    async fill({ amqp }) {
      const client = await RawClient.open(amqp);
      client.send(Buffer.concat(times(2_046, i => spoken(`${i + 2} channel.open`))));
      for (let i = 0; i < 2_046; i++) await client.until('channel.open-ok');
      return () => {
        client.send(spoken('2048 channel.open'));
        return client.next();
      };
    },
  },
  'stomp-subscriptions': {
    answer: /ERROR.*subscriptions.*2000/,
    fill: stompFrames('SUBSCRIBE', 2_000, id => ({ id, destination: `/topic/${id}` })),
  },
  'stomp-transactions': {
    answer: /ERROR.*16 transactions/,
    fill: stompFrames('BEGIN', 16, transaction => ({ transaction })),
  },
  'mqtt-aliases': { answer: /alias.*100\b/, fill: mqttPublishes(1, 100, i => ({ topicAlias: i + 1 })) },
  'mqtt-unreleased': { answer: /10000 messages with QoS 2/, fill: mqttPublishes(2, 10_000, () => ({})) },
  'mqtt-filters': {
    answer: /^151 [\s\S]*10000 subscriptions/,
    async fill({ mqtt, logFile }) {
      const client = await RawMqttClient.enter(mqtt, { clean: false, properties: { sessionExpiryInterval: 3_600 } }, 5);
      const subscribe = (first: number, count: number) => {
        client.send({
          cmd: 'subscribe',
          messageId: 1,
          subscriptions: times(count, i => ({ topic: `device/${first + i}/+`, qos: 1 })),
        });
        return client.next('suback');
      };
      for (let done = 0; done < 10_000; done += 100)
        deepEqual((await subscribe(done, 100)).granted, Array(100).fill(1));
      return async () => {
        const { granted } = await subscribe(10_000, 1);
        return `${granted} ${readFileSync(logFile, 'utf8')}`;
      };
    },
  },
};
