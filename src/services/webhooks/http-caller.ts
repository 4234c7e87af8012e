import {
  type Agent,
  type AgentOptions,
  type ClientRequest,
  type IncomingMessage,
  type RequestOptions,
  request as send,
} from 'node:http';
import { isIP, type Socket } from 'node:net';
import type { Clock } from '../../lib/clock.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { surviveFailedWrites } from '../../protocols/socket/last-input.ts';
import { basicAuthorization, type HttpAddress } from '../../service-definitions/shovel/http-address.ts';
import { agentOf, checkedWith, type DialOptions, dial } from '../dial/dial.ts';
import type { NameResolver } from './name-resolver.ts';
import { type CallResult, type EndpointResponse, type NoResponse, RESPONSE_TEXT_BYTES } from './responses.ts';
import type { WebhookHosts } from './webhook-hosts.ts';
import { type ProxySettings, proxyFor } from './webhook-proxy.ts';
import { BROKEN_OFF, readToEnd } from './whole-response.ts';

/** An answer with longer headers has no status, so it counts as none. */
export const HEADER_BYTES_MAX = 256 * 1024;
/** Connections without a call are closed after this time. */
const IDLE_MS = 30_000;
/** While there are connections without a call to this number of hosts, further ones end with their call. */
const IDLE_HOSTS_MAX = 500;
const PROXY_LOGIN_REQUIRED = 407;

export interface Call {
  readonly address: Pick<HttpAddress, 'origin' | 'isSecured' | 'host' | 'port' | 'target' | 'tls'>;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: readonly Uint8Array[];
  /**
   * Set if the request must not be sent twice. It then gets a new connection, because an endpoint that has closed an idle one looks like an
   * endpoint that has crashed during the request.
   */
  readonly isSentOnce?: boolean;
}

export interface HttpCallerDependencies {
  readonly clock: Pick<Clock, 'after'>;
  readonly hosts: WebhookHosts;
  readonly names: Pick<NameResolver, 'find'>;
  readonly proxy: ProxySettings | undefined;
  readonly timeoutMs: number;
  /** Opens connections without a proxy. Undefined: TCP is used. */
  readonly open?: DialOptions['open'];
}

/** One request of a call. */
interface Attempt {
  request: ClientRequest | undefined;
  isConnected: boolean;
  hasResponse: boolean;
}

/** `isStale`: the endpoint closed a connection of an earlier call before it had answered anything. */
type Failed = NoResponse & { readonly isStale: boolean };

/** Node.js passes the options of a request on to its agent, which calls `connect` if it has no connection for it. */
type CallOptions = RequestOptions & { readonly connect: () => Promise<Socket> };

async function opened(connect: CallOptions['connect']): Promise<Socket> {
  const socket = await connect();
  surviveFailedWrites(socket, () => {});
  return socket;
}

class Refused extends Error {}

/** Calls endpoints by POST, and keeps the connections. Redirects are not followed. */
export class HttpCaller {
  readonly #deps: HttpCallerDependencies;
  /** The agents for `http` and `https`: those that keep connections, and those that always open new ones. */
  readonly #keeping: readonly Agent[];
  readonly #fresh: readonly Agent[];
  /** Each of them ends a call with a reason. */
  readonly #inFlight = new Set<(why: string) => void>();

  constructor(deps: HttpCallerDependencies) {
    this.#deps = deps;
    const agents = (options: AgentOptions) =>
      [false, true].map(isSecured => agentOf(isSecured, options, ({ connect }: CallOptions) => opened(connect)));
    this.#keeping = agents({ keepAlive: true, timeout: IDLE_MS });
    this.#fresh = agents({ keepAlive: false });
  }

  call(call: Call): Promise<CallResult> {
    const refusal = this.#deps.hosts.refusalOf(call.address);
    if (refusal !== undefined) return Promise.resolve(failed({ reason: refusal, stage: 'refused' }));
    return new Promise(resolve => {
      const attempt: Attempt = { request: undefined, isConnected: false, hasResponse: false };
      let isOver = false;
      const finish = this.#limited(why => {
        isOver = true;
        attempt.request?.destroy();
        const [what, stage] = attempt.isConnected ? ['answer', 'call' as const] : ['connection', 'connection' as const];
        resolve(failed({ reason: `no ${attempt.hasResponse ? 'end of the answer' : what} ${why}`, stage }));
      });
      const run = async (): Promise<CallResult> => {
        let result = await this.#request(call, call.isSentOnce ? this.#fresh : this.#keeping, attempt);
        if (!result.ok && result.error.isStale && !isOver) result = await this.#request(call, this.#fresh, attempt);
        return result.ok ? result : failed({ reason: result.error.reason, stage: result.error.stage });
      };
      void run()
        // Node.js refuses to send it.
        .catch((error: Error): CallResult => failed({ reason: error.message, stage: 'call' }))
        .then(result => {
          finish();
          resolve(result);
        });
    });
  }

  /** Ends all calls in flight. */
  close(): void {
    for (const end of [...this.#inFlight]) end('before the shovel stopped');
    for (const agent of [...this.#keeping, ...this.#fresh]) agent.destroy();
  }

  /** Calls `end` after the timeout or at `close`, unless the returned function was called before. */
  #limited(end: (why: string) => void): () => void {
    const { clock, timeoutMs } = this.#deps;
    const finish = (): void => {
      cancel();
      this.#inFlight.delete(once);
    };
    const once = (why: string): void => {
      finish();
      end(why);
    };
    const cancel = clock.after(timeoutMs, () => once(`within ${timeoutMs / 1_000} s`));
    this.#inFlight.add(once);
    return finish;
  }

  #request(call: Call, agents: readonly Agent[], attempt: Attempt): Promise<Result<EndpointResponse, Failed>> {
    return new Promise(resolve => {
      const { isSecured, options, isForwarded } = this.#nextHopOf(call);
      const agent = agents[isSecured ? 1 : 0]!;
      const isLast = Object.keys(agent.freeSockets).length >= IDLE_HOSTS_MAX;
      const headers = isLast ? { ...options.headers, connection: 'close' } : options.headers;
      const request = send({ ...options, method: 'POST', agent, maxHeaderSize: HEADER_BYTES_MAX, headers });
      attempt.request = request;
      attempt.isConnected = false;
      let isUnanswered = (): boolean => false;
      request.on('socket', socket => {
        const { bytesRead } = socket;
        isUnanswered = () => socket.bytesRead === bytesRead;
        attempt.isConnected = true;
      });
      request.on('response', response => {
        attempt.hasResponse = true;
        const isOfProxy = isForwarded && response.statusCode === PROXY_LOGIN_REQUIRED;
        void readToEnd(response, RESPONSE_TEXT_BYTES).then(body => {
          const { statusCode: status = 0, headers } = response;
          if (isOfProxy) resolve(failed({ reason: proxyFault(response), stage: 'connection', isStale: false }));
          else if (body === undefined) resolve(failed({ reason: BROKEN_OFF, stage: 'call', isStale: false }));
          else resolve(succeeded({ status, text: body.start.toString(), retryAfter: headers['retry-after'] }));
        });
      });
      const ended = (failure?: Error): void => {
        if (attempt.hasResponse) return;
        const reason = failure?.message ?? 'the connection was closed without an answer';
        const stage = failure instanceof Refused ? 'refused' : attempt.isConnected ? 'call' : 'connection';
        resolve(failed({ reason, stage, isStale: request.reusedSocket && isUnanswered() }));
      };
      request.on('error', ended).on('close', ended);
      for (const piece of call.body.slice(0, -1)) request.write(piece);
      request.end(call.body.at(-1));
    });
  }

  /** The next hop of a call. `isForwarded`: it is a proxy that reads the request. */
  #nextHopOf({ address, headers }: Call): { isSecured: boolean; isForwarded: boolean; options: CallOptions } {
    const { origin, isSecured, host, port, target } = address;
    const proxy = proxyFor(this.#deps.proxy, address);
    const authority = origin.slice(origin.indexOf('//') + 2);
    // Many proxies allow tunnels only to port 443.
    if (proxy !== undefined && !isSecured && this.#deps.hosts.isListed(address)) {
      const options = this.#toProxy(proxy, `${origin}${target}`, { ...headers, host: authority });
      return { isSecured: proxy.isSecured, isForwarded: true, options };
    }
    const connect = () => this.#dial(address, this.#allowedAddresses(address, proxy), proxy && this.#tunnels(proxy));
    return {
      isSecured,
      isForwarded: false,
      options: { ...schemeOf(address), host, port, path: target, headers, connect },
    };
  }

  #toProxy(proxy: HttpAddress, path: string, headers: Call['headers']): CallOptions {
    const { host, port, login } = proxy;
    return {
      ...schemeOf(proxy),
      host,
      port,
      path,
      headers: login === undefined ? headers : { ...headers, 'proxy-authorization': basicAuthorization(login) },
      connect: () => this.#dial(proxy, this.#addressesOf(host)),
    };
  }

  #dial(server: Call['address'], addresses: AsyncIterable<readonly string[]>, open = this.#deps.open): Promise<Socket> {
    const { host, port, isSecured, tls = checkedWith('') } = server;
    return dial({ host, port, tls: isSecured ? tls : undefined }, { timeoutMs: this.#deps.timeoutMs, addresses, open });
  }

  async *#addressesOf(host: string): AsyncGenerator<readonly string[]> {
    const { first, later = [] } = isIP(host) === 0 ? await this.#deps.names.find(host) : { first: [host] };
    yield first;
    yield await later;
  }

  /**
   * The addresses that a connection may use. A separate look-up for the check could find others. A proxy gets the name instead if `push.hosts`
   * lists it.
   */
  async *#allowedAddresses(server: Call['address'], proxy: HttpAddress | undefined): AsyncGenerator<readonly string[]> {
    const { hosts } = this.#deps;
    if (proxy !== undefined && hosts.isListed(server)) return yield [server.host];
    const all: string[] = [];
    for await (const found of this.#addressesOf(server.host)) {
      all.push(...found);
      yield found.filter(address => hosts.allows(server, address));
    }
    if (all.some(address => hosts.allows(server, address))) return;
    throw new Refused(`${server.host} has the address ${all.join(', ')}, which 'push.hosts' does not allow`);
  }

  /** Returns a function that opens connections through the proxy. */
  #tunnels(proxy: HttpAddress): DialOptions['open'] {
    const agent = this.#fresh[proxy.isSecured ? 1 : 0];
    return (host, port, signal) =>
      new Promise((resolve, reject) => {
        const authority = `${isIP(host) === 6 ? `[${host}]` : host}:${port}`;
        const request = send({ ...this.#toProxy(proxy, authority, { host: authority }), method: 'CONNECT', agent });
        request.removeHeader('connection');
        const abort = (): void => void request.destroy();
        signal.addEventListener('abort', abort);
        request.on('connect', (response, socket) => {
          signal.removeEventListener('abort', abort);
          if (Math.floor(response.statusCode! / 100) === 2) return resolve(socket);
          socket.destroy();
          reject(new Error(proxyFault(response)));
        });
        request.on('error', ({ message }) => reject(new Error(`proxy ${proxy.origin}: ${message}`)));
        request.end();
      });
  }
}

const schemeOf = ({ isSecured }: Call['address']): RequestOptions => ({ protocol: isSecured ? 'https:' : 'http:' });

const proxyFault = ({ statusCode, statusMessage }: IncomingMessage): string =>
  `the proxy has answered ${statusCode} ${statusMessage}`;
