import { readFileSync } from 'node:fs';
import { createServer, type RequestListener, type Server } from 'node:http';
import { createServer as createSecured } from 'node:https';
import { type AddressInfo, connect as connectTo } from 'node:net';
import { afterAll, afterEach, describe, expect, it } from 'vitest';
import { SystemClock } from '../../../../src/lib/clock.ts';
import { type HttpAddress, parseEndpoint } from '../../../../src/service-definitions/shovel/http-address.ts';
import { checkedWith } from '../../../../src/services/dial/dial.ts';
import { HttpCaller, type HttpCallerDependencies } from '../../../../src/services/webhooks/http-caller.ts';
import { RESPONSE_TEXT_BYTES } from '../../../../src/services/webhooks/responses.ts';
import { WebhookHosts } from '../../../../src/services/webhooks/webhook-hosts.ts';
import { Certificates } from '../../../harness/nodes/certificates.ts';

const certificates = new Certificates();
afterAll(() => certificates.remove());

const callers: HttpCaller[] = [];
const servers: Server[] = [];

afterEach(() => {
  for (const caller of callers.splice(0)) caller.close();
  for (const server of servers.splice(0)) {
    server.closeAllConnections();
    server.close();
  }
});

function callerOf(entries: readonly string[], more: Partial<HttpCallerDependencies> = {}) {
  const caller = new HttpCaller({
    clock: new SystemClock(),
    hosts: new WebhookHosts(entries),
    names: answering('127.0.0.1'),
    proxy: undefined,
    timeoutMs: 60_000,
    ...more,
  });
  callers.push(caller);
  return (url: string, headers = {}, body = new Uint8Array([97]), isSentOnce = false) =>
    caller
      .call({
        address: addressOf(url),
        headers: { 'content-length': `${body.length}`, ...headers },
        body: [body],
        isSentOnce,
      })
      .then(answer => (answer.ok ? answer.value : answer.error));
}

function addressOf(url: string): HttpAddress {
  const address = parseEndpoint(url);
  if (!address.ok) throw new Error(address.error);
  return { ...address.value, tls: checkedWith(certificates.tls.authorityFile) };
}

async function serve(listener: RequestListener, isSecured = false): Promise<string> {
  const { certificateFile, keyFile } = certificates.tls;
  const server = isSecured
    ? createSecured({ cert: readFileSync(certificateFile), key: readFileSync(keyFile) }, listener)
    : createServer(listener);
  servers.push(server);
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve));
  return `${isSecured ? 'https' : 'http'}://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Each look-up of a name gets the next of these addresses. */
function answering(...addresses: readonly string[]): HttpCallerDependencies['names'] {
  let lookups = 0;
  return {
    find: async () => {
      const address = addresses[Math.min(lookups++, addresses.length - 1)]!;
      return { first: [address] };
    },
  };
}

/** Notes the addresses to which Node.js would connect, and connects to none. */
function recorder() {
  const tried: string[] = [];
  const open = (address: string): Promise<never> => {
    tried.push(address);
    return Promise.reject(new Error('noted'));
  };
  return { tried, open };
}

it('reports a call that Node.js refuses to send', async () => {
  const url = await serve((_, response) => response.end());
  const answer = await callerOf(['127.0.0.1'])(url, { 'x-a': 'two\nlines' });
  expect(answer).toEqual({ reason: 'Invalid character in header content ["x-a"]', stage: 'call' });
});

describe('a name that leads to a private address', () => {
  it.each(['127.0.0.1', '10.0.0.1', '192.168.0.1', '169.254.1.1', '::1', 'fe80::1', 'fd00::1'])(
    'gets no connection to %s',
    async address => {
      const { tried, open } = recorder();
      const answer = await callerOf(['*'], { open, names: answering(address) })('http://hooks.example.com/');
      expect(answer).toEqual({
        reason: `hooks.example.com has the address ${address}, which 'push.hosts' does not allow`,
        stage: 'refused',
      });
      expect(tried).toEqual([]);
    },
  );

  it('gets no connection if it had another address before', async () => {
    const { tried, open } = recorder();
    const call = callerOf(['*'], { open, names: answering('8.8.8.8', '127.0.0.1') });
    expect(await call('https://hooks.example.com/')).toEqual({ reason: 'noted', stage: 'connection' });
    expect(await call('https://hooks.example.com/')).toMatchObject({ stage: 'refused' });
    expect(tried).toEqual(['8.8.8.8']);
  });

  it('is called if the operator has named it', async () => {
    const port = new URL(await serve((_, response) => response.end('here'))).port;
    const call = callerOf(['hooks.internal'], { names: answering('127.0.0.1') });
    expect(await call(`http://hooks.internal:${port}/`)).toMatchObject({ status: 200, text: 'here' });
  });
});

it.each(['http://127.0.0.1/', 'http://2130706433/', 'http://0x7f.1/', 'http://[::1]/', 'http://[::ffff:7f00:1]/'])(
  'no spelling of an address is a way around the check: %s',
  async url => {
    const { tried, open } = recorder();
    expect(await callerOf(['*'], { open })(url)).toMatchObject({ stage: 'refused' });
    expect(tried).toEqual([]);
  },
);

it('a connection that the endpoint has closed in the meantime is no failure', async () => {
  let calls = 0;
  const url = await serve((request, response) => {
    calls++;
    request.resume();
    response.end(`${calls}`);
    // The client learns of the end only with its next call.
    response.on('finish', () => setImmediate(() => request.socket.resetAndDestroy()));
  });
  const call = callerOf(['127.0.0.1']);
  for (let i = 1; i <= 20; i++) expect(await call(url)).toMatchObject({ status: 200 });
  expect(calls).toBe(20);
});

it.each([
  [false, 2],
  [true, 1],
])(
  'repeats a request after which the endpoint has crashed, unless it is sent once: %s',
  async (isSentOnce, expected) => {
    let crashes = 0;
    const url = await serve((request, response) => {
      if (request.url !== '/crash') return void response.end();
      crashes++;
      request.resume().on('end', () => request.socket.destroy());
    });
    const call = callerOf(['127.0.0.1']);
    await call(url);
    expect(await call(`${url}/crash`, {}, Uint8Array.of(97), isSentOnce)).toMatchObject({ stage: 'call' });
    expect(crashes).toBe(expected);
  },
);

it('reads a long answer to its end, and counts no status of one that breaks off or does not end', async () => {
  const url = await serve((request, response) => {
    response.write('x'.repeat(10_000_000), () => {
      if (request.url === '/long') response.end();
      if (request.url === '/broken') response.destroy();
    });
  });
  const call = callerOf(['127.0.0.1']);
  expect(await call(`${url}/long`)).toMatchObject({ status: 200, text: 'x'.repeat(RESPONSE_TEXT_BYTES) });
  expect(await call(`${url}/broken`)).toEqual({ stage: 'call', reason: 'the connection was closed during the answer' });
  expect(await callerOf(['127.0.0.1'], { timeoutMs: 1_000 })(`${url}/endless`)).toMatchObject({
    stage: 'call',
    reason: expect.stringContaining('answer within 1 s'),
  });
});

it.each([false, true])('counts the answer of an endpoint that has not read the request; TLS: %s', async isSecured => {
  const url = await serve(({ socket }, response) => response.end('early', () => socket.destroy()), isSecured);
  const [call, body] = [callerOf(['127.0.0.1']), new Uint8Array(20_000_000)];
  for (let i = 0; i < 5; i++) expect(await call(url, {}, body)).toMatchObject({ status: 200, text: 'early' });
});

it('repeats a call once, on a new connection, if the endpoint closes a connection at its reuse', async () => {
  const paths: string[] = [];
  const used = new Set<unknown>();
  const url = await serve((request, response) => {
    paths.push(request.url!);
    if (request.url === '/half') request.socket.end('HTTP/1.1 2');
    else if (request.url === '/breaks' || used.has(request.socket)) request.socket.destroy();
    else response.end();
    used.add(request.socket);
  });
  const call = callerOf(['127.0.0.1']);
  await Promise.all([call(url), call(url), call(url), call(url)]);
  paths.length = 0;
  expect(await call(`${url}/reuse`)).toMatchObject({ status: 200 });
  expect(await call(`${url}/breaks`)).toMatchObject({ stage: 'call' });
  expect(await call(`${url}/half`)).toMatchObject({ stage: 'call' });
  expect(paths).toEqual(['/reuse', '/reuse', '/breaks', '/breaks', '/half']);
});

it('tells a failed connection from a call without an answer', async () => {
  const url = await serve(() => {});
  const call = callerOf(['127.0.0.1', 'slow.test'], { timeoutMs: 1_000, names: { find: () => new Promise(() => {}) } });
  const answers = [url, url.replace('http:', 'https:'), url.replace('127.0.0.1', 'slow.test')].map(one => call(one));
  expect(await Promise.all(answers)).toMatchObject([
    { stage: 'call', reason: 'no answer within 1 s' },
    { stage: 'connection' },
    { stage: 'connection', reason: 'no connection within 1 s' },
  ]);
});

it('uses an address that comes late, and checks it like the others', async () => {
  const { tried, open } = recorder();
  const names = { find: async () => ({ first: ['127.0.0.2'], later: Promise.resolve(['127.0.0.3', '127.0.0.1']) }) };
  const answer = await callerOf(['*', '127.0.0.1'], { open, names })('http://hooks.test/');
  expect([answer, tried]).toEqual([{ reason: 'noted', stage: 'connection' }, ['127.0.0.1']]);
});

it('sends the query as it was typed', async () => {
  const url = await serve((request, response) => response.end(request.url));
  const query = "?a=it's%20+%7e&&b&c=[1]|{2}";
  expect(await callerOf(['127.0.0.1'])(`${url}/in${query}&d=é f#g`)).toMatchObject({
    text: `/in${query}&d=%C3%A9%20f`,
  });
});

describe('a proxy', () => {
  const LOGIN = `Basic ${btoa('me:p@ss')}`;

  /** It answers plain requests itself, and opens tunnels to loopback only. */
  async function proxyOf(login = 'me:p%40ss@', isSecured = false) {
    const seen: string[] = [];
    const url = await serve((request, response) => {
      seen.push(`${request.url} ${request.headers.host}`);
      response.writeHead(request.headers['proxy-authorization'] === LOGIN ? 204 : 407).end();
    }, isSecured);
    servers.at(-1)!.on('connect', (request, socket) => {
      seen.push(`CONNECT ${request.url}`);
      socket.on('error', () => {});
      if (request.headers['proxy-authorization'] !== LOGIN) return void socket.end('HTTP/1.1 407 Login\r\n\r\n');
      const onward = connectTo(Number(request.url!.split(':').at(-1)), '127.0.0.1', () => {
        socket.write('HTTP/1.1 200 OK\r\n\r\n');
        socket.pipe(onward).pipe(socket);
      });
      onward.on('error', () => socket.destroy());
    });
    return { seen, proxy: { address: addressOf(url.replace('//', `//${login}`)), exceptions: [] } };
  }

  const endpointOf = (isSecured: boolean): Promise<string> =>
    serve((request, response) => response.end(`${request.headers['proxy-authorization']}`), isSecured);

  it('has one tunnel for the calls to a host, whose certificate is checked', async () => {
    const { seen, proxy } = await proxyOf();
    const url = await endpointOf(true);
    const { port } = new URL(url);
    const call = callerOf(['127.0.0.1', 'other.test'], { proxy });
    for (let i = 0; i < 3; i++) expect(await call(url)).toMatchObject({ status: 200, text: 'undefined' });
    const wrong = await call(`https://other.test:${port}`);
    expect(wrong).toMatchObject({ stage: 'connection', reason: expect.stringMatching(/altnames/) });
    expect(seen).toEqual([`CONNECT 127.0.0.1:${port}`, `CONNECT other.test:${port}`]);
  });

  it.each([false, true])(
    'with TLS has tunnels in which a call without an answer is no failed connection (TLS: %s)',
    async isSecured => {
      const { proxy } = await proxyOf(undefined, true);
      const url = await serve(
        (request, response) => (request.url === '/breaks' ? response.destroy() : response.end()),
        isSecured,
      );
      const named = url.replace('127.0.0.1', 'localhost');
      const call = callerOf(['127.0.0.1', '*'], { proxy });
      expect(await call(`${named}/breaks`)).toMatchObject({ stage: 'call' });
      expect(await call(named)).toMatchObject({ status: 200 });
    },
  );

  it('gets the whole address of a call without TLS', async () => {
    const { seen, proxy } = await proxyOf();
    const authority = `hooks.test:${new URL(await endpointOf(false)).port}`;
    expect(await callerOf(['hooks.test'], { proxy })(`http://${authority}/in?a`)).toMatchObject({ status: 204 });
    expect(seen).toEqual([`http://${authority}/in?a ${authority}`]);
  });

  it.each([false, true])('that refuses the login is a failed connection (TLS: %s)', async isSecured => {
    const { proxy } = await proxyOf('');
    const answer = await callerOf(['127.0.0.1'], { proxy })(await endpointOf(isSecured));
    expect(answer).toMatchObject({ stage: 'connection', reason: expect.stringMatching(/proxy has answered 407/) });
  });

  it.each([false, true])('is no way around push.hosts, and gets the checked address (TLS: %s)', async isSecured => {
    const { seen, proxy } = await proxyOf();
    const url = await endpointOf(isSecured);
    const named = url.replace('127.0.0.1', 'localhost');
    for (const one of [url, named]) expect(await callerOf(['*'], { proxy })(one)).toMatchObject({ stage: 'refused' });
    expect(seen).toEqual([]);
    expect(await callerOf(['*', '127.0.0.1'], { proxy })(named)).toMatchObject({ status: 200 });
    expect(seen).toEqual([`CONNECT 127.0.0.1:${new URL(url).port}`]);
  });
});

it('the status counts although the headers are long', async () => {
  const url = await serve((_, response) => {
    response.writeHead(204, { 'x-long': 'x'.repeat(100_000) });
    response.end();
  });
  expect(await callerOf(['127.0.0.1'])(url)).toMatchObject({ status: 204 });
});
