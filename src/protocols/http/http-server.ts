import { readFile } from 'node:fs/promises';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { readAuthorization } from '../../broker/port/authorization.ts';
import { CERTIFIED, type CertificateLogin, type Identity, NO_IDENTITY } from '../../broker/port/identity.ts';
import type { Method } from '../../http-api/paths.ts';
import { attempt } from '../../lib/attempt.ts';
import type { ConnectionSlots } from '../../lib/connection-slots.ts';
import { succeeded } from '../../lib/result.ts';
import { HttpConnections } from '../socket/http-connections.ts';
import { clientAddress } from '../socket/local-clients.ts';
import { Api, type ApiDependencies, ROUTES } from './api.ts';
import { PageFiles } from './page-files.ts';
import { authenticate, hasToken, isByItself, isOfPage, isShownTo } from './requests/authentication.ts';
import { Caller } from './requests/caller.ts';
import { type Action, METHODS, methodsOf } from './requests/endpoint.ts';
import { meantUrl } from './requests/paths.ts';
import { parseQuery } from './requests/query.ts';
import { badRequest, notFound, Refusal, Unauthenticated } from './requests/refusal.ts';
import { refuseUnreadable, sendAnswer, sendBytes } from './responses.ts';

/** The maximum number of HTTP connections to one node, without those whose requests wait, or wait for their turn. */
export const CONNECTIONS_MAX = 64;
const HEADERS_TIMEOUT_MS = 10_000;
/** Enough for the longest token, 64 KiB, as a password. */
const HEADERS_BYTES_MAX = 128 * 1024;
const REQUEST_TIMEOUT_MS = 120_000;
/** More than a minute, so that tools that send one request a minute keep their connection. */
const KEEP_ALIVE_MS = 65_000;
const CLOSE_TIMEOUT_MS = 5_000;
/** How often new queues are sorted in, so that a request for a list does not have to sort thousands. */
const SORT_MS = 5_000;
/** If the body of a refused request is longer, the connection is closed instead of reading the rest. */
const UNREAD_BYTES_MAX = 64 * 1024;

const CHALLENGE = { 'www-authenticate': 'Basic realm="RabbitMQ Management"' };

/** Other methods find no path. */
const API_METHODS: ReadonlySet<string> = new Set([...METHODS, 'PATCH', 'OPTIONS']);
/** The addresses are relative, because a proxy may add a prefix. */
const REDIRECTS: ReadonlyMap<string, string> = new Map([
  ['/cli', 'cli/rabbitmqadmin'],
  ['/api', ''],
]);

/** A request that is being answered. */
interface Serving {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  /** A request whose body was refused no longer has its socket. */
  readonly socket: Socket;
  /** The path and the query, without the path prefix. */
  readonly url: string;
  /** The path, still encoded. */
  readonly path: string;
  /** Undefined until the client has logged in. */
  caller?: Caller;
}

interface HttpServerDeps extends ApiDependencies {
  /** Returns the user in the certificate of a socket. Undefined if clients cannot show one. */
  readonly certificateLogin?: (socket: Socket) => CertificateLogin;
  /** Requests that wait take places among the clients of all protocols. */
  readonly slots: ConnectionSlots;
  /** A path below which everything answers, too. Empty for none. */
  readonly pathPrefix: string;
  /** The program `rabbitmqadmin`, which scripts download from RabbitMQ's nodes. */
  readonly tool: string;
  readonly page: ApiDependencies['page'] & {
    /** Directory of the built web UI. It may be missing. */
    readonly directory: string;
  };
}

/** Serves RabbitMQ's HTTP API for tools, and the web UI, which uses only this API. */
export class HttpServer {
  readonly #deps: HttpServerDeps;
  readonly api: Api;
  readonly #server: Server;
  readonly #connections: HttpConnections;
  readonly #files: PageFiles;
  readonly #stopSorting: () => void;

  constructor(deps: HttpServerDeps) {
    this.#deps = deps;
    this.api = new Api(deps);
    this.#connections = new HttpConnections(CONNECTIONS_MAX, deps.slots);
    this.#stopSorting = deps.clock.every(SORT_MS, () => {
      void deps.management()?.sortedQueues.all(this.api.share.begin());
    });
    this.#files = new PageFiles(deps.page.directory, () => deps.page.issuer()?.tokenUrl);
    const limits = {
      headersTimeout: HEADERS_TIMEOUT_MS,
      maxHeaderSize: HEADERS_BYTES_MAX,
      requestTimeout: REQUEST_TIMEOUT_MS,
      keepAliveTimeout: KEEP_ALIVE_MS,
    };
    this.#server = createServer(limits, (request, response) => void this.#serve(request, response));
    this.#server.on('connection', socket => this.#connections.accept(socket));
    this.#server.on('clientError', refuseUnreadable);
    // The server does not listen itself. This event starts its check for slow requests.
    this.#server.emit('listening');
  }

  /** Serves a client on an accepted socket. */
  accept(socket: Socket): void {
    // A client that has ended its side still receives the rest of its answer.
    socket.allowHalfOpen = true;
    this.#server.emit('connection', socket);
  }

  async close(): Promise<void> {
    this.#stopSorting();
    this.api.waits.stop();
    this.#server.close();
    const cancel = this.#deps.clock.after(CLOSE_TIMEOUT_MS, () => this.#connections.destroy());
    await this.#connections.close();
    cancel();
  }

  /** Paths of the API keep their meaning if the prefix begins like them. */
  #withoutPrefix(url: string): string {
    const { pathPrefix } = this.#deps;
    if (pathPrefix === '' || !url.startsWith(`${pathPrefix}/`)) return url;
    // A malformed path is refused later, where an error is answered.
    const isEndpoint = url.startsWith('/api/') && attempt(() => ROUTES.find(url.split('?', 1)[0]!)) !== undefined;
    return isEndpoint ? url : url.slice(pathPrefix.length);
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { socket, method = 'GET' } = request;
    const url = meantUrl(method, this.#withoutPrefix(request.url ?? '/'));
    const serving: Serving = { request, response, socket, url, path: url.split('?', 1)[0]! };
    response.once('close', () => this.#connections.ended(socket));
    await this.#connections.began(socket);
    try {
      await this.#route(serving, method === 'HEAD' ? 'GET' : method);
    } catch (error) {
      await refuse(serving, this.api.refusalFor(error, serving.caller, `${method} ${serving.path}`));
    }
  }

  #route(serving: Serving, method: string): Promise<void> {
    const { path, url } = serving;
    const name = attempt(() => decodeURI(path).replace(/\/$/, ''));
    if (name === undefined || !path.startsWith('/')) throw badRequest('the path is malformed');
    if (name.startsWith('/api/') && API_METHODS.has(method)) return this.#serveApi(serving, method as Method);
    if (method !== 'GET') throw notFound(`path ${url}`);
    return this.#serveFile(serving, name);
  }

  /** `name` is the decoded path, without a slash at its end. */
  async #serveFile({ request, response, path }: Serving, name: string): Promise<void> {
    const { pathPrefix, tool } = this.#deps;
    const redirect = REDIRECTS.get(name);
    if (redirect !== undefined) {
      const root = request.url!.split('?', 1)[0]!.endsWith('/') ? '../' : './';
      return sendBytes(response, 301, { location: `${root}${redirect}` });
    }
    if (name === '/cli/rabbitmqadmin')
      return sendBytes(response, 200, { 'content-type': 'text/plain; charset=utf-8' }, [await readFile(tool)]);
    // The web UI has relative addresses, so its own must end with a slash.
    if (path === pathPrefix) return sendBytes(response, 301, { location: `./${pathPrefix.split('/').at(-1)}/` });
    const file = await this.#files.find(name.slice(1), request.headers);
    if (file === undefined) throw notFound('such file');
    sendBytes(response, file.status, file.headers, file.body && [file.body]);
  }

  async #serveApi(serving: Serving, method: Method): Promise<void> {
    const { request, response, socket, url } = serving;
    const found = ROUTES.find(serving.path);
    if (found === undefined) throw notFound(`path ${url}`);
    const { actions, parameters: path } = found;
    const { [method]: action } = actions;
    if (action === undefined) {
      const known = methodsOf(actions);
      const allow = [...known, ...(known.includes('GET') ? ['HEAD'] : []), 'OPTIONS'].join(', ');
      return sendBytes(response, request.method === 'OPTIONS' ? 200 : 405, { allow });
    }
    // Credentials are checked before the body is read, so clients without credentials cannot use the node's memory.
    const caller = await this.#enter(serving, action.tag);
    serving.caller = caller;
    if (action.tag !== 'anybody') caller.require(action.tag);
    const call = {
      method,
      path,
      caller,
      query: parseQuery(url.slice(serving.path.length + 1)),
      headers: request.headers,
      isSecure: isSecure(serving),
      connection: {
        get isOver() {
          return socket.destroyed;
        },
        park: () => this.#connections.park(socket),
      },
    };
    const answer = await this.api.bodies.during(request, async () => {
      const body = method !== 'GET' && hasBody(request) ? await this.#readBody(serving, action) : {};
      return this.api.run(found, { ...call, body });
    });
    return sendAnswer(response, answer);
  }

  async #readBody({ request, response }: Serving, { bodyKind, tag }: Action): Promise<unknown> {
    try {
      return await this.api.bodies.read(request, tag === 'anybody' ? 'anonymous' : bodyKind);
    } catch (error) {
      // The rest of the body may be unread, so no further request can follow it.
      response.setHeader('connection', 'close');
      throw error;
    }
  }

  async #enter(serving: Serving, tag: Action['tag']): Promise<Caller> {
    const { method, headers } = serving.request;
    const ip = clientAddress(serving.socket.remoteAddress ?? '', serving.request);
    // Browsers mark requests from pages of other sites. Such a request may have credentials that a user has
    // entered for this node, so it must not change anything.
    if (method !== 'GET' && /^(cross|same)-site$/.test(String(headers['sec-fetch-site']))) {
      throw new Refusal(403, 'forbidden', 'requests from pages of other sites are refused');
    }
    if (tag === 'anybody') return new Caller(NO_IDENTITY, ip);
    const isPage = isOfPage(headers) && !hasToken(headers);
    return new Caller(await (isPage ? this.#enterPage(serving, ip) : this.#enterTool(serving, ip)), ip);
  }

  async #enterPage(serving: Serving, ip: string): Promise<Identity> {
    const { headers } = serving.request;
    const found = this.api.sessions.find(headers.cookie, this.api.management);
    if (found === undefined) throw new Unauthenticated('not logged in, or the login has expired');
    if (!isShownTo(found.user, headers)) throw new Unauthenticated(`this browser is now logged in as ${found.user}`);
    const { user, origin } = found;
    const identity = await authenticate(this.#deps.broker, succeeded({ user, origin, proof: CERTIFIED }), ip);
    if (found.renewed !== undefined && !isByItself(headers)) {
      serving.response.setHeader('set-cookie', this.api.sessions.cookie(found.renewed, isSecure(serving)));
    }
    return identity;
  }

  async #enterTool({ request: { headers }, socket }: Serving, ip: string): Promise<Identity> {
    const { broker, certificateLogin } = this.#deps;
    const sent = readAuthorization(headers.authorization);
    const credentials = headers.authorization === undefined ? certificateLogin?.(socket) : sent && succeeded(sent);
    if (credentials === undefined) throw new Unauthenticated();
    return authenticate(broker, credentials, ip);
  }
}

async function refuse({ request: { headers }, response }: Serving, refusal: Refusal): Promise<void> {
  const isLong = Number(headers['content-length'] ?? 0) > UNREAD_BYTES_MAX || 'transfer-encoding' in headers;
  if (isLong) response.setHeader('connection', 'close');
  const challenge = refusal instanceof Unauthenticated && !isOfPage(headers) ? CHALLENGE : {};
  if (refusal instanceof Unauthenticated && refusal.isAnonymous) return sendBytes(response, 401, challenge);
  return sendAnswer(response, { status: refusal.status, body: JSON.stringify(refusal.body), headers: challenge });
}

const hasBody = ({ headers }: IncomingMessage): boolean =>
  'content-type' in headers || 'transfer-encoding' in headers || (headers['content-length'] ?? '0') !== '0';

const isSecure = ({ request, socket }: Serving): boolean =>
  'encrypted' in socket || request.headers['x-forwarded-proto'] === 'https';
