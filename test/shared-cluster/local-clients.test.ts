import { once } from 'node:events';
import { get } from 'node:http';
import { connect as connectHttp2 } from 'node:http2';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { connectAsync } from 'mqtt';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { WebSocket } from 'ws';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

/** `guest` can log in only from the node's machine. All connections here come from loopback, as those of a browser or a proxy there do. */
let cluster: RunningCluster;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  const administration = cluster.administration();
  await administration.putUser({ user: 'ann', password: { clear: 'ann' }, tags: ['administrator'] });
  await administration.setPermissions({ user: 'ann', vhost: '/', configure: '.*', write: '.*', read: '.*' });
});

afterAll(() => cluster.stop());

type Headers = Readonly<Record<string, string>>;

const ports = () => cluster.ports[0]!;
const basic = (user: string): string => `Basic ${btoa(`${user}:${user}`)}`;

/** Each returns whether the node admits the user. Without a login, STOMP and MQTT take a client for `guest`. */
const WAYS: Readonly<Record<string, (user: string, headers: Headers) => Promise<boolean>>> = {
  async HTTP(user, headers) {
    const options = { port: ports().management, headers: { ...headers, authorization: basic(user) }, agent: false };
    const [response] = await once(get('http://127.0.0.1/api/whoami', options), 'response');
    expect([200, 401]).toContain(response.resume().statusCode);
    return response.statusCode === 200;
  },
  async gRPC(user, { host = '127.0.0.1', ...headers }) {
    const session = connectHttp2(`http://127.0.0.1:${ports().grpc}`);
    const call = session.request({
      ...headers,
      ':method': 'POST',
      ':authority': host,
      ':path': '/warren.v1.AdminService/ListQueues',
      'content-type': 'application/grpc',
      authorization: basic(user),
    });
    const statuses: unknown[] = [];
    for (const event of ['response', 'trailers']) call.on(event, fields => statuses.push(fields['grpc-status']));
    await once(call.end(Buffer.alloc(5)).resume(), 'close');
    session.close();
    expect(['0', '16']).toContain(statuses.at(-1));
    return statuses.at(-1) === '0';
  },
  async 'STOMP over WebSocket'(user, headers) {
    const socket = new WebSocket(`ws://127.0.0.1:${ports().stompWeb}/ws`, { headers });
    await once(socket, 'open');
    socket.send(
      `CONNECT\naccept-version:1.2\nhost:/\n${user === 'guest' ? '' : `login:${user}\npasscode:${user}\n`}\n\0`,
    );
    const [frame] = await once(socket, 'message');
    socket.terminate();
    return String(frame).startsWith('CONNECTED');
  },
  async 'MQTT over WebSocket'(user, headers) {
    const login = user === 'guest' ? {} : { username: user, password: user };
    const options = { ...login, wsOptions: { headers }, reconnectPeriod: 0 };
    return connectAsync(`ws://127.0.0.1:${ports().mqttWeb}/ws`, options).then(
      client => client.endAsync().then(() => true),
      error => {
        expect(error.message).toMatch(/^Connection refused/);
        return false;
      },
    );
  },
};

const LOCAL: readonly Headers[] = [
  {},
  { host: 'localhost:15672', origin: 'http://localhost:5173' },
  { host: '[::1]:15672', origin: 'https://shop.localhost' },
];
const FOREIGN: readonly Headers[] = [
  { origin: 'https://other-site.example' },
  { origin: 'http://localhost.other-site.example' },
  { origin: 'null' },
  { host: 'rebound.example:15672' },
  { host: '127.0.0.1.rebound.example' },
  { 'x-forwarded-for': '192.0.2.7' },
  { 'x-forwarded-for': '127.0.0.1' },
  { 'x-forwarded-proto': 'https' },
  { 'x-real-ip': '192.0.2.7' },
  { forwarded: 'for=192.0.2.7' },
  { via: '1.1 proxy' },
];

describe.each(Object.entries(WAYS))('%s', (_, admits) => {
  it.each(LOCAL)('admits guest with %j', async headers => {
    expect(await admits('guest', headers)).toBe(true);
  });

  it.each(FOREIGN)('admits only a real user with %j', async headers => {
    expect([await admits('guest', headers), await admits('ann', headers)]).toEqual([false, true]);
  });
});

/** Returns all that the node sends until it closes the connection. */
function answerTo(port: number, bytes: string): Promise<string> {
  const socket = connect(port, '127.0.0.1');
  socket.write(bytes);
  return text(socket);
}

it('judges each request of a connection, because a proxy shares one among its clients', async () => {
  const request = (version: string, more = ''): string =>
    `GET /api/whoami HTTP/${version}\r\nhost: 127.0.0.1\r\nauthorization: ${basic('guest')}\r\n${more}\r\n`;
  const requests = [request('1.1'), request('1.1', 'via: 1.1 proxy\r\n'), request('1.1'), request('1.0')];
  const answers = await answerTo(ports().management, requests.join(''));
  expect(answers.match(/(?<=HTTP\/1\.1 )\d+/g)).toEqual(['200', '401', '200', '401']);
});

it('does not read the body of a form that a page posts to the port of another protocol', async () => {
  const post = (body: string): string => `POST / HTTP/1.1\r\nhost:localhost\r\n\r\n\0${body}`;
  const stomp = await answerTo(ports().stomp, post('CONNECT\naccept-version:1.2\nhost:/\n\n\0'));
  expect(stomp).toMatch(/^ERROR\n[^\0]*\0\n?$/);
  expect(await answerTo(ports().mqtt, post('\x10\x0d\0\x04MQTT\x04\x02\0\0\0\x01a'))).toBe('');
  expect(await answerTo(ports().amqp, post('AMQP\0\0\x09\x01'))).toBe('AMQP\0\0\x09\x01');
});
