import { once } from 'node:events';
import { copyFileSync, readFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { dirname, join } from 'node:path';
import { TLSSocket } from 'node:tls';
import { pino } from 'pino';
import { afterAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { SystemClock } from '../../../../src/lib/clock.ts';
import { DirectoryConnection } from '../../../../src/node/directory/connection.ts';
import { Issuer } from '../../../../src/node/tokens/issuer.ts';
import { Collector } from '../../../../src/node/tracing/collector.ts';
import { parseAmqpAddress, type RemoteAddress } from '../../../../src/service-definitions/shovel/amqp-address.ts';
import {
  type DatabaseAddress,
  parseDatabaseAddress,
} from '../../../../src/service-definitions/shovel/database-address.ts';
import { type HttpAddress, parseHttpAddress } from '../../../../src/service-definitions/shovel/http-address.ts';
import { checkedWith, dial } from '../../../../src/services/dial/dial.ts';
import { reachAlone } from '../../../../src/services/ends/reach.ts';
import { openDatabase } from '../../../../src/services/outbox/open-database.ts';
import { HttpCaller } from '../../../../src/services/webhooks/http-caller.ts';
import { NameResolver } from '../../../../src/services/webhooks/name-resolver.ts';
import { WebhookHosts } from '../../../../src/services/webhooks/webhook-hosts.ts';
import { Certificates } from '../../../harness/nodes/certificates.ts';
import { valueOrError } from '../../../harness/results.ts';

const HOST = '127.0.0.1';
const timeoutMs = 30_000;
const clock = new SystemClock();
const ignore = (): void => {};
const [own, other] = [new Certificates(), new Certificates()];
afterAll(() => [own, other].map(one => one.remove()));

async function listen(serve: (socket: Socket) => unknown): Promise<number> {
  const server = createServer(socket => void serve(socket.on('error', ignore))).listen(0, HOST);
  await once(server, 'listening');
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

async function closedPort(): Promise<number> {
  const server = createServer().listen(0, HOST);
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  await once(server.close(), 'close');
  return port;
}

/** Reads exactly this number of bytes, and leaves the rest to TLS. */
async function read(socket: Socket, bytes: number): Promise<Buffer> {
  for (;;) {
    const found = socket.read(bytes);
    if (found !== null) return found;
    await once(socket, 'readable');
  }
}

interface User {
  /** Returns a function that connects once, and resolves with the reason of the failure. */
  readonly at: (port: number, authorityFile: string) => () => Promise<unknown>;
  /** The part of the server before TLS begins. */
  readonly greet?: (socket: Socket) => Promise<void>;
}

const database =
  (scheme: string): User['at'] =>
  (port, file) => {
    const address = parseDatabaseAddress(`${scheme}://u:p@${HOST}:${port}/shop?sslmode=verify-full&cacertfile=${file}`);
    return () =>
      openDatabase(valueOrError(address) as DatabaseAddress, { lost: ignore, woken: ignore }).then(valueOrError);
  };

const directory =
  (useTls: boolean): User['at'] =>
  (port, authorityFile) =>
  () => {
    const account = { userDn: 'cn=warren', password: 'secret' };
    const options = { host: HOST, port, timeoutMs, useTls, useStartTls: !useTls, authorityFile, account };
    return new DirectoryConnection(options, clock).opened.catch(String);
  };

const USERS: Readonly<Record<string, User>> = {
  'a webhook': {
    at: (port, file) => {
      const address = valueOrError(parseHttpAddress(`https://${HOST}:${port}/?cacertfile=${file}`)) as HttpAddress;
      const [hosts, names] = [new WebhookHosts([HOST]), new NameResolver(clock)];
      const caller = new HttpCaller({ clock, hosts, names, proxy: undefined, timeoutMs });
      return () => caller.call({ address, headers: {}, body: [] }).then(JSON.stringify);
    },
  },
  'a shovel or link': {
    at: (port, file) => {
      const address = valueOrError(parseAmqpAddress(`amqps://${HOST}:${port}?cacertfile=${file}`)) as RemoteAddress;
      const listener = { delivered: ignore, returned: ignore, decided: ignore, blocked: ignore, ended: ignore };
      return () => reachAlone({ clock, name: 'test', version: '1' })(address, listener).then(valueOrError);
    },
  },
  PostgreSQL: {
    at: database('postgresql'),
    greet: async socket => {
      await read(socket, 8);
      socket.write('S');
    },
  },
  MySQL: {
    at: database('mysql'),
    greet: async socket => {
      const parts = [[10], '8.0.33\0', [1, 0, 0, 0], 'x'.repeat(8), [0, 0x00, 0x8a, 45, 2, 0, 0x08, 0x00, 21]];
      const rest = [Array(10).fill(0), `${'x'.repeat(12)}\0`, 'mysql_native_password\0'];
      const greeting = Buffer.concat([...parts, ...rest].map(part => Buffer.from(part as string)));
      socket.write(Buffer.concat([Buffer.from([greeting.length, 0, 0, 0]), greeting]));
      await read(socket, 36);
    },
  },
  LDAP: { at: directory(true) },
  'LDAP with StartTLS': {
    at: directory(false),
    greet: async socket => {
      const id = (await read(socket, 31))[4]!;
      socket.write(Buffer.from([0x30, 12, 2, 1, id, 0x78, 7, 0x0a, 1, 0, 4, 0, 4, 0]));
    },
  },
  'the token issuer': {
    at: (port, authorityFile) => async () => {
      const options = { issuer: `https://${HOST}:${port}`, jwksUrl: '', pageClientId: '', authorityFile };
      const issuer = new Issuer(options, { clock, logger: pino({ enabled: false }) });
      await issuer.refresh();
      issuer.close();
      return issuer.trouble;
    },
  },
  'the trace collector': {
    at: (port, authorityFile) => {
      const options = { url: `https://${HOST}:${port}`, headers: {}, authorityFile, timeoutMs };
      const collector = new Collector({ ...options, envelope: { head: '', tail: '' } }, clock);
      return () => collector.send(new Uint8Array(1)).then(JSON.stringify);
    },
  },
};

describe.each(Object.entries(USERS))('%s', (name, { at, greet }) => {
  /** A server that counts the clients that have sent something over TLS, and then ends their connections. */
  async function secured(hosts: readonly string[]) {
    const { certificate: cert, key } = own.issue({ hosts });
    const seen = { clients: 0 };
    const port = await listen(async socket => {
      await greet?.(socket);
      const tls = new TLSSocket(socket, { isServer: true, cert, key }).on('error', ignore);
      tls.once('data', () => {
        seen.clients++;
        tls.destroy();
      });
    });
    return { port, seen };
  }

  it('says why a connection fails', async () => {
    const port = await closedPort();
    expect(await at(port, own.tls.authorityFile)()).toContain(`ECONNREFUSED ${HOST}:${port}`);
  });

  it('sends nothing to an unknown authority, and reads a renewed one', async () => {
    const { port, seen } = await secured([HOST]);
    const { authorityFile } = other.files(name.replaceAll(' ', '-'));
    const connectOnce = at(port, authorityFile);
    expect([await connectOnce(), seen.clients]).toEqual([expect.stringMatching(/certificate/), 0]);
    copyFileSync(own.tls.authorityFile, authorityFile);
    await connectOnce();
    expect(seen.clients).toBe(1);
  });

  it('sends nothing to an IP address whose certificate is for "localhost"', async () => {
    const { port, seen } = await secured(['localhost']);
    expect([await at(port, own.tls.authorityFile)(), seen.clients]).toEqual([expect.stringMatching(/altnames/), 0]);
  });
});

it('PostgreSQL takes a host that begins with a slash for the directory of a Unix-domain socket', async () => {
  const directory = dirname(own.tls.authorityFile);
  const seen: string[] = [];
  const server = createServer(socket =>
    socket.once('data', startup => {
      seen.push(String(startup));
      socket.end();
    }),
  );
  await once(server.listen(join(directory, '.s.PGSQL.5432')), 'listening');
  onTestFinished(() => void server.close());
  const address = valueOrError(
    parseDatabaseAddress(`postgresql://u:p@${encodeURIComponent(directory)}/shop`),
  ) as DatabaseAddress;
  const reason = await openDatabase(address, { lost: ignore, woken: ignore });
  expect([valueOrError(reason), seen]).toEqual([
    expect.stringMatching(/terminated/),
    [expect.stringContaining('shop')],
  ]);
});

async function* answers(...all: readonly (readonly string[] | Promise<readonly string[]>)[]) {
  yield* all;
}

it('names the reason of each address', async () => {
  const port = await closedPort();
  await expect(
    dial({ host: 'two.test', port }, { timeoutMs, addresses: answers([HOST, '127.0.0.2']) }),
  ).rejects.toThrow(`connect ECONNREFUSED ${HOST}:${port}; connect ECONNREFUSED 127.0.0.2:${port}`);
});

it('goes on waiting for a slow address while it tries others, of both families in turn', async () => {
  const port = await listen(ignore);
  const signals = new Map<string, AbortSignal>();
  let answer = ignore;
  const open = (address: string, _: number, signal: AbortSignal): Promise<Socket> =>
    new Promise(resolve => {
      if (signals.set(address, signal).size === 1) answer = () => resolve(connect(port, HOST));
      else answer();
    });
  (await dial({ host: 'far.test', port }, { timeoutMs, addresses: answers(['::1', '::2', HOST]), open })).destroy();
  expect([...signals.keys()]).toEqual(['::1', HOST]);
  expect(signals.get(HOST)!.aborted).toBe(true);
});

it('does not wait for further addresses when one works, and gives up when none comes', async () => {
  const server = { host: 'slow.test', port: await listen(ignore) };
  const never = new Promise<never>(ignore);
  (await dial(server, { timeoutMs, addresses: answers([HOST], never) })).destroy();
  await expect(dial(server, { timeoutMs: 10, addresses: answers(never) })).rejects.toThrow(/no answer from slow.test/);
});

it('accepts an unknown authority only if the variable of Node.js turns the check off', async () => {
  const context = { cert: readFileSync(own.tls.certificateFile), key: readFileSync(own.tls.keyFile) };
  const port = await listen(socket => void new TLSSocket(socket, { ...context, isServer: true }).on('error', ignore));
  const connectOnce = () => dial({ host: HOST, port, tls: checkedWith('') }, { timeoutMs });
  await expect(connectOnce()).rejects.toThrow(/certificate/);
  vi.stubEnv('NODE_TLS_REJECT_UNAUTHORIZED', '0');
  onTestFinished(() => void vi.unstubAllEnvs());
  (await connectOnce()).destroy();
});

it('shows a renewed client certificate', async () => {
  const context = { cert: readFileSync(own.tls.certificateFile), key: readFileSync(own.tls.keyFile) };
  const port = await listen(socket => {
    const tls = new TLSSocket(socket, { ...context, isServer: true, requestCert: true }).on('error', ignore);
    tls.once('data', () => tls.end(String(tls.getPeerCertificate().subject.CN)));
  });
  for (const CN of ['old', 'new']) {
    const files = own.files('client', { subject: { CN } });
    const tls = { ...files, keyPassword: undefined, serverName: undefined, isVerified: true };
    const socket = await dial({ host: HOST, port, tls }, { timeoutMs });
    socket.write('?');
    expect((await socket.toArray()).join('')).toBe(CN);
  }
});
