import { afterAll, beforeAll, expect, it } from 'vitest';
import { amqp10Peer, amqpPeer, grpcPeer, mqttPeer, type Peer, stompPeer } from '../harness/clients/every-protocol.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

/** The result of sending a message from each protocol to each other: as with RabbitMQ, where it supports both. */
let cluster: RunningCluster;
let peers: Readonly<Record<keyof typeof SEEN, Peer>>;

const MQTT5_PROPERTIES = {
  contentType: 'text/plain',
  correlationData: Buffer.from('correlation'),
  responseTopic: 'replies/a',
  messageExpiryInterval: 60,
  payloadFormatIndicator: true,
  userProperties: { text: 'x' },
};

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  const { amqp, grpc, mqtt, stomp } = cluster.ports[0]!;
  peers = {
    amqp: await amqpPeer(amqp),
    amqp10: await amqp10Peer(amqp),
    grpc: await grpcPeer(grpc),
    mqtt: await mqttPeer(mqtt, 4),
    mqtt5: await mqttPeer(mqtt, 5, MQTT5_PROPERTIES),
    stomp: await stompPeer(stomp),
  };
});

afterAll(async () => {
  for (const peer of Object.values(peers ?? {})) await peer.close();
  await cluster.stop();
});

const ROUTED = { exchange: 'amq.topic', routingKey: 'a.b' };
const TOPIC = { topic: 'a/b' };
const MESSAGE = { subscription: 'all', destination: '/topic/a.b', 'message-id': 'string', redelivered: 'false' };
/** Properties that AMQP and STOMP have in common. */
const AMQP_COMMON = {
  contentType: 'text/plain',
  deliveryMode: 2,
  priority: 3,
  correlationId: 'correlation',
  expiration: '60000',
  messageId: 'message',
  timestamp: 1_700_000_000,
  type: 'kind',
  appId: 'app',
};
const GRPC_COMMON = {
  contentType: 'text/plain',
  deliveryMode: '2',
  priority: '3',
  correlationId: 'correlation',
  expirationMs: '60000',
  messageId: 'message',
  timestampSeconds: '1700000000',
  type: 'kind',
  appId: 'app',
};
const STOMP_COMMON = {
  'content-type': 'text/plain',
  persistent: 'true',
  priority: '3',
  'correlation-id': 'correlation',
  expiration: '60000',
  'amqp-message-id': 'message',
  timestamp: '1700000000',
  type: 'kind',
  'app-id': 'app',
};
const MQTT5_COMMON = {
  contentType: 'text/plain',
  correlationData: 'correlation',
  messageExpiryInterval: expect.any(Number),
};
const AMQP10 = { durable: true, first_acquirer: true };
const AMQP10_COMMON = {
  ...AMQP10,
  priority: 3,
  ttl: 60_000,
  message_id: 'message',
  correlation_id: 'correlation',
  content_type: 'text/plain',
  creation_time: new Date(1_700_000_000_000),
  group_id: 'app',
};
const AMQP10_ROUTED = { 'x-exchange': 'amq.topic', 'x-routing-key': 'a.b' };
const NOW = expect.any(Number);
const NOW_TEXT = expect.stringMatching(/^\d+$/);

/** Sender, then receiver. */
const SEEN = {
  amqp: {
    amqp: {
      ...AMQP_COMMON,
      contentEncoding: 'identity',
      replyTo: 'replies',
      headers: { text: 'x', number: 7, truth: true, list: ['x'], nothing: null },
      body: 'from AMQP',
    },
    amqp10: {
      ...AMQP10_COMMON,
      content_encoding: 'identity',
      reply_to: 'replies',
      application_properties: { text: 'x', number: 7, truth: true, nothing: null },
      message_annotations: { ...AMQP10_ROUTED, 'x-basic-type': 'kind' },
      body: 'from AMQP',
    },
    grpc: {
      ...ROUTED,
      ...GRPC_COMMON,
      contentEncoding: 'identity',
      replyTo: 'replies',
      headers: { text: 'string', number: 'int8', truth: 'boolean', list: 'array', nothing: 'void' },
      body: 'from AMQP',
    },
    mqtt: { ...TOPIC, qos: 1, body: 'from AMQP' },
    mqtt5: {
      ...TOPIC,
      ...MQTT5_COMMON,
      qos: 1,
      userProperties: { text: 'x', number: '7', truth: 'true', nothing: '' },
      body: 'from AMQP',
    },
    stomp: {
      ...MESSAGE,
      ...STOMP_COMMON,
      'content-encoding': 'identity',
      'reply-to': '/reply-queue/replies',
      text: 'x',
      number: '7',
      truth: 'true',
      'content-length': '9',
      body: 'from AMQP',
    },
  },
  amqp10: {
    amqp: {
      contentType: 'text/plain',
      contentEncoding: 'identity',
      deliveryMode: 2,
      priority: 3,
      correlationId: 'correlation',
      replyTo: '/queues/replies',
      expiration: '60000',
      messageId: 'message',
      timestamp: 1_700_000_000,
      appId: 'app',
      headers: { text: 'x', number: 7, truth: true, 'x-own': 'y' },
      body: 'from AMQP 1.0',
    },
    amqp10: {
      ...AMQP10_COMMON,
      content_encoding: 'identity',
      reply_to: '/queues/replies',
      subject: 'subject',
      application_properties: { text: 'x', number: 7, truth: true },
      message_annotations: { ...AMQP10_ROUTED, 'x-own': 'y' },
      body: 'from AMQP 1.0',
    },
    grpc: {
      ...ROUTED,
      contentType: 'text/plain',
      contentEncoding: 'identity',
      deliveryMode: '2',
      priority: '3',
      correlationId: 'correlation',
      replyTo: '/queues/replies',
      expirationMs: '60000',
      messageId: 'message',
      timestampSeconds: '1700000000',
      appId: 'app',
      headers: { text: 'string', number: 'int8', truth: 'boolean', 'x-own': 'string' },
      body: 'from AMQP 1.0',
    },
    mqtt: { ...TOPIC, qos: 1, body: 'from AMQP 1.0' },
    mqtt5: {
      ...TOPIC,
      ...MQTT5_COMMON,
      qos: 1,
      userProperties: { text: 'x', number: '7', truth: 'true', 'x-own': 'y' },
      body: 'from AMQP 1.0',
    },
    stomp: {
      ...MESSAGE,
      'content-type': 'text/plain',
      'content-encoding': 'identity',
      persistent: 'true',
      priority: '3',
      'correlation-id': 'correlation',
      'reply-to': '/reply-queue//queues/replies',
      expiration: '60000',
      'amqp-message-id': 'message',
      timestamp: '1700000000',
      'app-id': 'app',
      text: 'x',
      number: '7',
      truth: 'true',
      'x-own': 'y',
      'content-length': '13',
      body: 'from AMQP 1.0',
    },
  },
  grpc: {
    amqp: { contentType: 'text/plain', deliveryMode: 2, headers: { text: 'x', number: 7 }, body: 'from gRPC' },
    amqp10: {
      ...AMQP10,
      content_type: 'text/plain',
      application_properties: { text: 'x', number: 7 },
      message_annotations: AMQP10_ROUTED,
      body: 'from gRPC',
    },
    grpc: {
      ...ROUTED,
      contentType: 'text/plain',
      deliveryMode: '2',
      headers: { text: 'string', number: 'int8' },
      body: 'from gRPC',
    },
    mqtt: { ...TOPIC, qos: 1, body: 'from gRPC' },
    mqtt5: {
      ...TOPIC,
      qos: 1,
      contentType: 'text/plain',
      userProperties: { text: 'x', number: '7' },
      body: 'from gRPC',
    },
    stomp: {
      ...MESSAGE,
      persistent: 'true',
      'content-type': 'text/plain',
      text: 'x',
      number: '7',
      'content-length': '9',
      body: 'from gRPC',
    },
  },
  mqtt: {
    amqp: { deliveryMode: 2, headers: { 'x-mqtt-publish-qos': 1, 'x-mqtt-dup': false }, body: 'from MQTT 4' },
    amqp10: {
      ...AMQP10,
      message_annotations: { ...AMQP10_ROUTED, 'x-mqtt-publish-qos': 1, 'x-mqtt-dup': false },
      body: 'from MQTT 4',
    },
    grpc: {
      ...ROUTED,
      deliveryMode: '2',
      headers: { 'x-mqtt-publish-qos': 'int8', 'x-mqtt-dup': 'boolean' },
      body: 'from MQTT 4',
    },
    mqtt: { ...TOPIC, qos: 1, body: 'from MQTT 4' },
    mqtt5: { ...TOPIC, qos: 1, body: 'from MQTT 4' },
    stomp: {
      ...MESSAGE,
      persistent: 'true',
      'x-mqtt-publish-qos': '1',
      'x-mqtt-dup': 'false',
      'content-length': '11',
      body: 'from MQTT 4',
    },
  },
  mqtt5: {
    amqp: {
      contentType: 'text/plain',
      deliveryMode: 2,
      correlationId: 'correlation',
      expiration: '60000',
      timestamp: NOW,
      headers: {
        'x-mqtt-publish-qos': 1,
        'x-mqtt-dup': false,
        'x-mqtt-payload-format': 1,
        'x-reply-to-topic': 'replies.a',
        text: 'x',
      },
      body: 'from MQTT 5',
    },
    amqp10: {
      ...AMQP10,
      ttl: 60_000,
      correlation_id: 'correlation',
      content_type: 'text/plain',
      creation_time: expect.any(Date),
      application_properties: { text: 'x' },
      message_annotations: {
        ...AMQP10_ROUTED,
        'x-mqtt-publish-qos': 1,
        'x-mqtt-dup': false,
        'x-mqtt-payload-format': 1,
        'x-reply-to-topic': 'replies.a',
      },
      body: 'from MQTT 5',
    },
    grpc: {
      ...ROUTED,
      contentType: 'text/plain',
      deliveryMode: '2',
      correlationId: 'correlation',
      expirationMs: '60000',
      timestampSeconds: NOW_TEXT,
      headers: {
        'x-mqtt-publish-qos': 'int8',
        'x-mqtt-dup': 'boolean',
        'x-mqtt-payload-format': 'uint8',
        'x-reply-to-topic': 'string',
        text: 'string',
      },
      body: 'from MQTT 5',
    },
    mqtt: { ...TOPIC, qos: 1, body: 'from MQTT 5' },
    mqtt5: {
      ...TOPIC,
      ...MQTT5_COMMON,
      qos: 1,
      responseTopic: 'replies/a',
      payloadFormatIndicator: true,
      userProperties: { text: 'x' },
      body: 'from MQTT 5',
    },
    stomp: {
      ...MESSAGE,
      'content-type': 'text/plain',
      persistent: 'true',
      'correlation-id': 'correlation',
      expiration: '60000',
      timestamp: NOW_TEXT,
      'x-mqtt-publish-qos': '1',
      'x-mqtt-dup': 'false',
      'x-mqtt-payload-format': '1',
      'x-reply-to-topic': 'replies.a',
      text: 'x',
      'content-length': '11',
      body: 'from MQTT 5',
    },
  },
  stomp: {
    amqp: {
      ...AMQP_COMMON,
      replyTo: '/queue/replies',
      headers: { text: 'x', number: '7', receipt: 'sent' },
      body: 'from STOMP',
    },
    amqp10: {
      ...AMQP10_COMMON,
      reply_to: '/queue/replies',
      application_properties: { text: 'x', number: '7', receipt: 'sent' },
      message_annotations: { ...AMQP10_ROUTED, 'x-basic-type': 'kind' },
      body: 'from STOMP',
    },
    grpc: {
      ...ROUTED,
      ...GRPC_COMMON,
      replyTo: '/queue/replies',
      headers: { text: 'string', number: 'string', receipt: 'string' },
      body: 'from STOMP',
    },
    mqtt: { ...TOPIC, qos: 1, body: 'from STOMP' },
    mqtt5: {
      ...TOPIC,
      ...MQTT5_COMMON,
      qos: 1,
      userProperties: { text: 'x', number: '7', receipt: 'sent' },
      body: 'from STOMP',
    },
    stomp: {
      ...MESSAGE,
      ...STOMP_COMMON,
      'reply-to': '/queue/replies',
      text: 'x',
      number: '7',
      receipt: 'sent',
      'content-length': '10',
      body: 'from STOMP',
    },
  },
};

it.each(Object.keys(SEEN) as (keyof typeof SEEN)[])('%s to every protocol', async sender => {
  await peers[sender].send();
  const seen = await Promise.all(
    Object.entries(peers).map(async ([name, peer]) => [name, { ...(await peer.receive()) }] as const),
  );
  expect(Object.fromEntries(seen)).toEqual(SEEN[sender]);
});
