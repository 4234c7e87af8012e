import {
  type AgentOptions,
  type ClientRequest,
  type IncomingMessage,
  Agent as PlainAgent,
  type RequestOptions,
  request as requestPlain,
} from 'node:http';
import { request as requestSecured, Agent as SecuredAgent } from 'node:https';
import { isIP, type LookupFunction, type Socket } from 'node:net';
import { type ConnectionOptions, connect as connectSecured } from 'node:tls';
import type { Clock } from '../../lib/clock.ts';
import { basicAuthorization, type HttpAddress } from '../../service-definitions/shovel/http-address.ts';
import type { TlsOptions } from '../../service-definitions/shovel/tls-options.ts';
import { PATIENT_CONNECT } from '../ends/reach.ts';
import type { EndpointAnswer, NoAnswer } from './answers.ts';
import type { Addresses, NameResolver } from './name-resolver.ts';
import type { PushHosts } from './push-hosts.ts';
import { type ProxySettings, proxyFor } from './push-proxy.ts';

/** The rest of a longer answer is not read, and its connection is not used again. */
const ANSWER_BYTES_MAX = 64 * 1024;
/** An answer with longer headers has no status, so it counts as none. */
const HEADER_BYTES_MAX = 256 * 1024;
/** Connections without a call are closed after this time. */
const IDLE_MS = 30_000;
/** While there are connections without a call to this number of hosts, further ones end with their call. */
const IDLE_HOSTS_MAX = 500;
const PROXY_LOGIN_REQUIRED = 407;

export interface Call {
  readonly address: Pick<HttpAddress, 'origin' | 'isSecured' | 'host' | 'port' | 'target'>;
  readonly tls: TlsOptions | undefined;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: readonly Uint8Array[];
}

export interface HttpCallerDependencies {
  readonly clock: Pick<Clock, 'after'>;
  readonly hosts: PushHosts;
  readonly names: Pick<NameResolver, 'find'>;
  readonly proxy: ProxySettings | undefined;
  readonly timeoutMs: number;
  /** Opens connections without a proxy. Undefined: Node.js does. */
  readonly connect?: PlainAgent['createConnection'];
}

/** One request of a call. */
interface Attempt {
  request: ClientRequest | undefined;
  isConnected: boolean;
  hasAnswer: boolean;
}

/** `isStale`: the endpoint closed a connection of an earlier call before it had answered anything. */
type Failed = NoAnswer & { readonly isStale: boolean };

/** Node.js passes the options of a request on to `createConnection` of its agent. */
type CallOptions = RequestOptions & {
  readonly servername?: string;
  readonly tunnel?: (() => Promise<Socket>) | undefined;
};

class Refused extends Error {}

/** Calls endpoints by POST, and keeps the connections. Redirects are not followed. */
export class HttpCaller {
  readonly #deps: HttpCallerDependencies;
  /** The agents for `http` and `https`: those that keep connections, and those that always open new ones. */
  readonly #keeping: readonly [PlainAgent, PlainAgent];
  readonly #fresh: readonly [PlainAgent, PlainAgent];
  /** Each of them ends a call, or a request for a tunnel, with a reason. */
  readonly #underWay = new Set<(why: string) => void>();

  constructor(deps: HttpCallerDependencies) {
    this.#deps = deps;
    const agents = (options: AgentOptions) =>
      [this.#withTunnels(new PlainAgent(options)), this.#withTunnels(new SecuredAgent(options))] as const;
    this.#keeping = agents({ ...PATIENT_CONNECT, keepAlive: true, timeout: IDLE_MS });
    this.#fresh = agents({ ...PATIENT_CONNECT, keepAlive: false });
  }

  call(call: Call): Promise<EndpointAnswer | NoAnswer> {
    const refusal = this.#deps.hosts.refusalOf(call.address);
    if (refusal !== undefined) return Promise.resolve({ fault: refusal, stage: 'refused' });
    return new Promise(resolve => {
      const attempt: Attempt = { request: undefined, isConnected: false, hasAnswer: false };
      let isOver = false;
      const finish = this.#limited(why => {
        isOver = true;
        attempt.request?.destroy();
        // An answer that breaks off still has its status.
        if (attempt.hasAnswer) return;
        const [what, stage] = attempt.isConnected ? ['answer', 'call' as const] : ['connection', 'connection' as const];
        resolve({ fault: `no ${what} ${why}`, stage });
      });
      const run = async (): Promise<EndpointAnswer | NoAnswer> => {
        let result = await this.#request(call, this.#keeping, attempt);
        if ('isStale' in result && result.isStale && !isOver) result = await this.#request(call, this.#fresh, attempt);
        return 'isStale' in result ? { fault: result.fault, stage: result.stage } : result;
      };
      void run()
        // Node.js refuses to send it.
        .catch((error: Error): NoAnswer => ({ fault: error.message, stage: 'call' }))
        .then(result => {
          finish();
          resolve(result);
        });
    });
  }

  /** Ends all calls under way. */
  close(): void {
    for (const end of [...this.#underWay]) end('before the shovel stopped');
    for (const agent of [...this.#keeping, ...this.#fresh]) agent.destroy();
  }

  /** Calls `end` after the timeout or at `close`, unless the returned function was called before. */
  #limited(end: (why: string) => void): () => void {
    const { clock, timeoutMs } = this.#deps;
    const finish = (): void => {
      cancel();
      this.#underWay.delete(once);
    };
    const once = (why: string): void => {
      finish();
      end(why);
    };
    const cancel = clock.after(timeoutMs, () => once(`within ${timeoutMs / 1_000} s`));
    this.#underWay.add(once);
    return finish;
  }

  #request(call: Call, agents: readonly [PlainAgent, PlainAgent], attempt: Attempt): Promise<EndpointAnswer | Failed> {
    return new Promise(resolve => {
      const { isSecured, options, isForwarded } = this.#wayOf(call);
      const agent = agents[isSecured ? 1 : 0];
      const isLast = Object.keys(agent.freeSockets).length >= IDLE_HOSTS_MAX;
      const headers = isLast ? { ...options.headers, connection: 'close' } : options.headers;
      const all = { ...options, method: 'POST', agent, maxHeaderSize: HEADER_BYTES_MAX, headers };
      const request = isSecured ? requestSecured(all) : requestPlain(all);
      attempt.request = request;
      attempt.isConnected = false;
      let failure: NodeJS.ErrnoException | undefined;
      let isUnanswered = (): boolean => false;
      request.on('socket', socket => {
        const { bytesRead } = socket;
        isUnanswered = () => socket.bytesRead === bytesRead;
        attempt.isConnected = request.reusedSocket || (!isSecured && !socket.connecting);
        if (attempt.isConnected) return;
        socket.once(isSecured ? 'secureConnect' : 'connect', () => {
          attempt.isConnected = true;
        });
      });
      request.on('response', response => {
        attempt.hasAnswer = true;
        const isOfProxy = isForwarded && response.statusCode === PROXY_LOGIN_REQUIRED;
        void answerOf(response).then(answer =>
          resolve(isOfProxy ? { fault: proxyFault(response), stage: 'connection', isStale: false } : answer),
        );
      });
      request.on('error', error => {
        failure = error;
      });
      request.on('close', () => {
        if (attempt.hasAnswer) return;
        const fault = failure?.message || failure?.code || 'the connection was closed without an answer';
        const stage = failure instanceof Refused ? 'refused' : attempt.isConnected ? 'call' : 'connection';
        resolve({ fault, stage, isStale: request.reusedSocket && isUnanswered() });
      });
      for (const piece of call.body.slice(0, -1)) request.write(piece);
      request.end(call.body.at(-1));
    });
  }

  /** The next hop of a call. `isForwarded`: it is a proxy that reads the request. */
  #wayOf({ address, tls, headers }: Call): { isSecured: boolean; isForwarded: boolean; options: CallOptions } {
    const { origin, isSecured, host, port, target } = address;
    const proxy = proxyFor(this.#deps.proxy, address);
    const authority = origin.slice(origin.indexOf('//') + 2);
    // Many proxies allow tunnels only to port 443.
    if (proxy !== undefined && !isSecured && this.#deps.hosts.isListed(address)) {
      const options = this.#toProxy(proxy, `${origin}${target}`, { ...headers, host: authority });
      return { isSecured: proxy.isSecured, isForwarded: true, options };
    }
    const options = {
      ...(isSecured && tls),
      host,
      port,
      path: target,
      headers,
      lookup: lookupOf(() => this.#allowedAddresses(address)),
      tunnel: proxy && (() => this.#tunnel(proxy, address)),
    };
    return { isSecured, isForwarded: false, options };
  }

  #toProxy({ host, port, login }: HttpAddress, path: string, headers: Call['headers']): CallOptions {
    return {
      host,
      port,
      path,
      headers: login === undefined ? headers : { ...headers, 'proxy-authorization': basicAuthorization(login) },
      lookup: lookupOf(() => this.#deps.names.find(host)),
      // Otherwise the certificate of the proxy would be checked against the header `host`.
      servername: isIP(host) === 0 ? host : '',
    };
  }

  /** The addresses that a connection may use. A separate look-up for the check could find others. */
  async #allowedAddresses(address: Call['address']): Promise<Addresses> {
    const all = await this.#deps.names.find(address.host);
    const allowed = all.filter(one => this.#deps.hosts.allows(address, one.address));
    if (allowed.length > 0) return allowed;
    const named = all.map(one => one.address).join(', ');
    throw new Refused(`${address.host} has the address ${named}, which 'push.hosts' does not allow`);
  }

  /** Opens a connection through the proxy. Unless `push.hosts` lists the host, the proxy gets a checked address instead of the name. */
  async #tunnel(proxy: HttpAddress, address: Call['address']): Promise<Socket> {
    const isListed = this.#deps.hosts.isListed(address);
    const host = isListed ? address.host : (await this.#allowedAddresses(address))[0]!.address;
    const authority = `${isIP(host) === 6 ? `[${host}]` : host}:${address.port}`;
    const agent = this.#fresh[proxy.isSecured ? 1 : 0];
    const options = { ...this.#toProxy(proxy, authority, { host: authority }), method: 'CONNECT', agent };
    return new Promise((resolve, reject) => {
      const request = proxy.isSecured ? requestSecured(options) : requestPlain(options);
      request.removeHeader('connection');
      const finish = this.#limited(why => request.destroy(new Error(`no answer ${why}`)));
      request.on('connect', (response, socket) => {
        finish();
        if (Math.floor(response.statusCode! / 100) === 2) return resolve(socket);
        socket.destroy();
        reject(new Error(proxyFault(response)));
      });
      request.on('error', (error: NodeJS.ErrnoException) => {
        finish();
        reject(new Error(`proxy ${proxy.origin}: ${error.message || error.code}`));
      });
      request.end();
    });
  }

  #withTunnels(agent: PlainAgent): PlainAgent {
    const direct = this.#deps.connect ?? agent.createConnection.bind(agent);
    agent.createConnection = (options: CallOptions, created) => {
      if (options.tunnel === undefined) return direct(options, created);
      const secured = (socket: Socket): Socket =>
        agent instanceof SecuredAgent ? connectSecured({ ...(options as ConnectionOptions), socket }) : socket;
      options
        .tunnel()
        .then(secured)
        .then(
          socket => created!(null, socket),
          error => created!(error, undefined!),
        );
      return undefined;
    };
    return agent;
  }
}

const proxyFault = ({ statusCode, statusMessage }: IncomingMessage): string =>
  `the proxy has answered ${statusCode} ${statusMessage}`;

const lookupOf =
  (find: () => Promise<Addresses>): LookupFunction =>
  (_, { all }, found) =>
    void find().then(
      addresses => (all ? found(null, [...addresses]) : found(null, addresses[0]!.address, addresses[0]!.family)),
      error => found(error, ''),
    );

/** Resolves when the answer has ended, in whatever way: its status counts. */
function answerOf(response: IncomingMessage): Promise<EndpointAnswer> {
  return new Promise(resolve => {
    const chunks: Buffer[] = [];
    let bytes = 0;
    response.on('data', (chunk: Buffer) => {
      chunks.push(chunk);
      bytes += chunk.length;
      if (bytes > ANSWER_BYTES_MAX) response.destroy();
    });
    response.on('error', () => {});
    response.on('close', () => {
      const { statusCode: status = 0, headers } = response;
      resolve({ status, text: Buffer.concat(chunks).toString(), retryAfter: headers['retry-after'] });
    });
  });
}
