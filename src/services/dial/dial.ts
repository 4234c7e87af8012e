import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { Agent, type AgentOptions, type RequestOptions } from 'node:http';
import { connect, isIP, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { SystemClock } from '../../lib/clock.ts';
import { succeeded } from '../../lib/result.ts';
import type { TlsParameters } from '../../service-definitions/shovel/amqp-address.ts';
import { tlsOptions } from '../../service-definitions/shovel/tls-options.ts';

/**
 * Each connection of a node to a server outside its cluster begins here: webhooks, shovels, federation links, databases, LDAP, the token
 * issuer and the trace collector.
 *
 * A host may have several addresses, of which the node can reach only some. They are tried as in RFC 8305: the next attempt begins when the
 * last one has failed or takes long, and earlier attempts go on. The first connection wins. The files of TLS are read for each connection, so
 * renewed certificates need no restart.
 */

/** The time until the second attempt (RFC 8305, 5). It doubles with each open attempt, which bounds their number. */
const ATTEMPT_DELAY_MS = 250;
/** The sockets are real also in the simulator, so their time is, too. */
const clock = new SystemClock();

export interface Server {
  readonly host: string;
  readonly port: number;
  /** Undefined: the connection begins without TLS. */
  readonly tls?: TlsParameters | undefined;
}

export interface DialOptions {
  /** The time for the addresses, the connection and the handshake of TLS together. */
  readonly timeoutMs: number;
  /** The addresses of the host, as they become known. The default asks the system. */
  readonly addresses?: AsyncIterable<readonly string[]>;
  /** Opens the connection to one address. The default uses TCP. */
  readonly open?: ((address: string, port: number, signal: AbortSignal) => Promise<Socket>) | undefined;
}

/** Returns an open connection. Rejects with the reason of each address. */
export async function dial(server: Server, options: DialOptions): Promise<Socket> {
  const { host, port } = server;
  const { timeoutMs, addresses = addressesOf(host), open = openTcp } = options;
  const tls = server.tls === undefined ? succeeded(undefined) : await tlsOptions({ host, tls: server.tls });
  if (!tls.ok) throw new Error(tls.error);
  const late = new AbortController();
  const cancel = clock.after(timeoutMs, () => late.abort());
  let socket: Socket | undefined;
  try {
    socket = await firstOpen(addresses, late.signal, (address, signal) => open(address, port, signal));
    if (tls.value === undefined) return socket;
    socket = connectTls({ ...tls.value, host, socket }).on('error', () => {});
    await once(socket, 'secureConnect', { signal: late.signal });
    return socket;
  } catch (error) {
    socket?.destroy();
    throw late.signal.aborted ? new Error(`no answer from ${host}:${port} within ${timeoutMs / 1_000} s`) : error;
  } finally {
    cancel();
  }
}

/** TLS for a server whose certificate is checked with the authorities in this file. Empty: with the public ones. */
export const checkedWith = (authorityFile: string): TlsParameters => ({
  authorityFile: authorityFile || undefined,
  certificateFile: undefined,
  keyFile: undefined,
  keyPassword: undefined,
  serverName: undefined,
  // The default of Node.js, which an operator can turn off for the whole process.
  isVerified: process.env.NODE_TLS_REJECT_UNAUTHORIZED !== '0',
});

/** An agent for `request` of `node:http`, also for `https:`. `open` gets the options of the request that needs a connection. */
export function agentOf<Options extends RequestOptions>(
  isSecured: boolean,
  options: AgentOptions,
  open: (request: Options) => Promise<Socket>,
): Agent {
  const createConnection: Agent['createConnection'] = (request, created) =>
    void open(request as Options).then(
      socket => created!(null, socket),
      error => created!(error, undefined!),
    );
  return Object.assign(new Agent(options), { createConnection }, isSecured && { protocol: 'https:', defaultPort: 443 });
}

/** An agent for the requests to one URL of the configuration. */
export function agentFor(url: string, authorityFile: string, timeoutMs: number, options: AgentOptions = {}): Agent {
  const isSecured = new URL(url).protocol === 'https:';
  const tls = isSecured ? checkedWith(authorityFile) : undefined;
  return agentOf(isSecured, options, ({ host, port }) => dial({ host: host!, port: Number(port), tls }, { timeoutMs }));
}

async function* addressesOf(host: string): AsyncGenerator<readonly string[]> {
  yield (await lookup(host, { all: true })).map(({ address }) => address);
}

async function openTcp(host: string, port: number, signal: AbortSignal): Promise<Socket> {
  const socket = connect({ host, port, noDelay: true, keepAlive: true }).on('error', () => {});
  try {
    await once(socket, 'connect', { signal });
    return socket;
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

function firstOpen(
  addresses: AsyncIterable<readonly string[]>,
  late: AbortSignal,
  open: (address: string, signal: AbortSignal) => Promise<Socket>,
): Promise<Socket> {
  const attempts = new Map<AbortController, Promise<void>>();
  const reasons: string[] = [];
  let isOver = false;
  return new Promise<Socket>((resolve, reject) => {
    const begin = (address: string): Promise<void> => {
      const ended = new AbortController();
      const attempt = open(address, ended.signal).then(
        socket => {
          if (isOver) socket.destroy();
          isOver = true;
          resolve(socket);
        },
        (error: Error) => {
          attempts.delete(ended);
          reasons.push(error.message);
        },
      );
      attempts.set(ended, attempt);
      return attempt;
    };
    const tryAll = async (): Promise<void> => {
      for await (const known of addresses) {
        for (const address of alternating(known)) {
          if (isOver) return;
          await waitAtMost(ATTEMPT_DELAY_MS * 2 ** attempts.size, begin(address));
        }
      }
      await Promise.all(attempts.values());
      reject(new Error([...new Set(reasons)].join('; ')));
    };
    late.addEventListener('abort', reject);
    tryAll().catch(reject);
  }).finally(() => {
    isOver = true;
    for (const ended of attempts.keys()) ended.abort();
  });
}

const waitAtMost = (delayMs: number, work: Promise<void>): Promise<void> =>
  new Promise(resolve => void work.then(clock.after(delayMs, resolve)).then(resolve));

/** Lets the families take turns, because often all addresses of one family are unreachable (RFC 8305, 4). */
function alternating(addresses: readonly string[]): readonly string[] {
  const first = addresses.filter(address => isIP(address) === isIP(addresses[0]!));
  const others = addresses.filter(address => !first.includes(address));
  return [...first.flatMap(address => [address, ...others.splice(0, 1)]), ...others];
}
