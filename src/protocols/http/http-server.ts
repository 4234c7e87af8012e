import { readFile } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { Readable } from 'node:stream';
import fastify, { type FastifyInstance, type FastifyReply, type FastifyRequest } from 'fastify';
import { readAuthorization } from '../../broker/port/authorization.ts';
import { CERTIFIED, type CertificateLogin, type Identity, NO_IDENTITY } from '../../broker/port/identity.ts';
import type { ConnectionRoom } from '../../lib/connection-room.ts';
import { HttpConnections } from '../socket/http-connections.ts';
import { Api, type ApiDependencies, ROUTES } from './api.ts';
import { PageFiles } from './page-files.ts';
import { authenticate, hasToken, isByItself, isOfPage, isShownTo } from './requests/authentication.ts';
import { Caller } from './requests/caller.ts';
import {
  type Action,
  type Call,
  type Endpoints,
  type HttpResponse,
  METHODS,
  type Method,
  methodsOf,
} from './requests/endpoint.ts';
import { meantUrl } from './requests/paths.ts';
import { badRequest, notFound, Refusal, Unauthenticated } from './requests/refusal.ts';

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

/** A request to an endpoint whose caller has logged in. */
interface Asked extends Pick<Call, 'method' | 'path' | 'caller'> {
  readonly actions: Endpoints[string];
}

/** Replaces Fastify's compilers for JSON schemas, which are not used, but would take a twentieth of a node's start. */
const compileSchemas = (): never => {
  throw new Error('no route has a schema');
};

interface HttpServerDeps extends ApiDependencies {
  /** Returns the user in the certificate of a socket. Undefined if clients cannot show one. */
  readonly certificateLogin?: (socket: Socket) => CertificateLogin;
  /** Requests that wait take places among the clients of all protocols. */
  readonly room: ConnectionRoom;
  /** A path below which everything answers, too. Empty for none. */
  readonly pathPrefix: string;
  /** The program `rabbitmqadmin`, which scripts download from RabbitMQ's nodes. */
  readonly tool: string;
  readonly page: ApiDependencies['page'] & {
    /** Directory of the built page. It may be missing. */
    readonly directory: string;
  };
}

/** Serves RabbitMQ's HTTP API for tools, and the page, which uses only this API. */
export class HttpServer {
  readonly #deps: HttpServerDeps;
  readonly api: Api;
  readonly #app: FastifyInstance;
  readonly #connections: HttpConnections;
  readonly #asked = new WeakMap<FastifyRequest, Asked>();
  readonly #stopSorting: () => void;

  constructor(deps: HttpServerDeps) {
    this.#deps = deps;
    this.api = new Api(deps);
    this.#connections = new HttpConnections(CONNECTIONS_MAX, deps.room);
    this.#stopSorting = deps.clock.every(SORT_MS, () => {
      void deps.management()?.sortedQueues.all(this.api.share.begin());
    });
    this.#app = fastify({
      rewriteUrl: request => meantUrl(request.method ?? 'GET', this.#withoutPrefix(request.url ?? '/')),
      routerOptions: { ignoreTrailingSlash: true },
      schemaController: { compilersFactory: { buildValidator: compileSchemas, buildSerializer: compileSchemas } },
      http: { headersTimeout: HEADERS_TIMEOUT_MS, maxHeaderSize: HEADERS_BYTES_MAX },
      requestTimeout: REQUEST_TIMEOUT_MS,
      keepAliveTimeout: KEEP_ALIVE_MS,
      frameworkErrors: (_error, _request, reply) => this.#refuse(reply, badRequest('the path is malformed')),
    });
    this.#app.server.on('connection', (socket: Socket) => this.#connections.accept(socket));
    this.#app.removeAllContentTypeParsers();
    this.#app.addContentTypeParser('*', (request: FastifyRequest, payload: IncomingMessage) => {
      const { actions, method } = this.#asked.get(request) ?? {};
      return this.api.bodies.read(payload, method && actions?.[method]?.bodyKind);
    });
    this.#app.setErrorHandler((error, request, reply) => {
      const operation = `${request.method} ${request.url.split('?', 1)[0]}`;
      return this.#refuse(reply, this.api.refusalFor(error, this.#asked.get(request)?.caller, operation));
    });
    this.#app.setNotFoundHandler((request, reply) => this.#refuse(reply, notFound(`path ${request.url}`)));
    this.#app.addHook('onRequest', async ({ raw }, { raw: response }) => {
      response.once('close', () => {
        this.api.bodies.ended(raw);
        this.#connections.ended(raw.socket);
      });
      await this.#connections.began(raw.socket);
    });
    const files = new PageFiles(deps.page.directory, () => deps.page.issuer()?.tokenUrl);
    this.#app.get('/*', async ({ params, headers, url }, reply) => {
      // The page has relative addresses, so its own must end with a slash.
      if (url.split('?', 1)[0] === deps.pathPrefix)
        return reply.redirect(`./${deps.pathPrefix.split('/').at(-1)}/`, 301);
      const file = await files.find((params as { readonly '*': string })['*'], headers);
      if (file === undefined) throw notFound('such file');
      return reply.code(file.status).headers(file.headers).send(file.body);
    });
    this.#app.get('/cli/rabbitmqadmin', async (_request, reply) =>
      reply.header('content-type', 'text/plain; charset=utf-8').send(await readFile(deps.tool)),
    );
    this.#redirect('/cli', 'cli/rabbitmqadmin');
    this.#redirect('/api', '');
    // One route for all endpoints: a route for each would take a tenth of a node's start.
    this.#app.route({
      method: [...METHODS, 'PATCH', 'OPTIONS'],
      url: '/api/*',
      onRequest: (request, reply) => this.#ask(request, reply),
      handler: (request, reply) => this.#answer(request, reply),
    });
    void this.#app.ready();
    // The server does not listen itself. This event starts its check for slow requests.
    this.#app.server.emit('listening');
  }

  /** Serves a client on an accepted socket. */
  accept(socket: Socket): void {
    // A client that has ended its side still receives the rest of its answer.
    socket.allowHalfOpen = true;
    this.#app.server.emit('connection', socket);
  }

  async close(): Promise<void> {
    this.#stopSorting();
    this.api.waits.stop();
    this.#app.server.close();
    const cancel = this.#deps.clock.after(CLOSE_TIMEOUT_MS, () => this.#connections.destroy());
    await this.#connections.close();
    cancel();
    await this.#app.close();
  }

  /** Paths of the API keep their meaning if the prefix begins like them. */
  #withoutPrefix(url: string): string {
    const { pathPrefix } = this.#deps;
    if (pathPrefix === '' || !url.startsWith(`${pathPrefix}/`)) return url;
    return url.startsWith('/api/') && ROUTES.find(url.split('?', 1)[0]!) ? url : url.slice(pathPrefix.length);
  }

  /** The address is relative, because a proxy may add a prefix. */
  #redirect(from: string, to: string): void {
    this.#app.get(from, ({ originalUrl }, reply) => {
      const root = originalUrl.split('?', 1)[0]!.endsWith('/') ? '../' : './';
      return reply.redirect(`${root}${to}`, 301);
    });
  }

  /** Credentials are checked before the body is read, so clients without credentials cannot use the node's memory. */
  async #ask(request: FastifyRequest, reply: FastifyReply): Promise<void> {
    const found = ROUTES.find(request.url.split('?', 1)[0]!);
    if (found === undefined) throw notFound(`path ${request.url}`);
    const { actions, parameters: path } = found;
    const method = (request.method === 'HEAD' ? 'GET' : request.method) as Method;
    const { [method]: action } = actions;
    if (action === undefined) {
      const known = methodsOf(actions);
      const allow = [...known, ...(known.includes('GET') ? ['HEAD'] : []), 'OPTIONS'].join(', ');
      reply.code(request.method === 'OPTIONS' ? 200 : 405).header('allow', allow);
      await reply.send();
      return;
    }
    const caller = await this.#enter(request, reply, action.tag);
    this.#asked.set(request, { method, path, caller, actions });
    if (action.tag !== 'anybody') caller.require(action.tag);
  }

  async #answer(request: FastifyRequest, reply: FastifyReply): Promise<FastifyReply> {
    const { query, headers, raw } = request;
    const { actions, ...asked } = this.#asked.get(request)!;
    const whole = {
      ...asked,
      query: query as Readonly<Record<string, string>>,
      // Fastify leaves the body undefined if the request has no length.
      body: request.body ?? {},
      headers,
      isSecure: isSecure(request),
      connection: {
        get isOver() {
          return raw.socket.destroyed;
        },
        park: () => this.#connections.park(raw.socket),
      },
    };
    return this.#send(reply, await this.api.bodies.during(raw, () => this.api.run(actions, whole)));
  }

  async #enter(request: FastifyRequest, reply: FastifyReply, tag: Action['tag']): Promise<Caller> {
    const { method, headers, ip } = request;
    // Browsers mark requests from pages of other sites. Such a request may have credentials that a user has
    // entered for this node, so it must not change anything.
    if (method !== 'GET' && /^(cross|same)-site$/.test(String(headers['sec-fetch-site']))) {
      throw new Refusal(403, 'forbidden', 'requests from pages of other sites are refused');
    }
    if (tag === 'anybody') return new Caller(NO_IDENTITY, ip);
    return new Caller(
      await (isOfPage(headers) && !hasToken(headers) ? this.#enterPage(request, reply) : this.#enterTool(request)),
      ip,
    );
  }

  async #enterPage(request: FastifyRequest, reply: FastifyReply): Promise<Identity> {
    const { headers, ip } = request;
    const found = this.api.sessions.find(headers.cookie, this.api.management);
    if (found === undefined) throw new Unauthenticated('not logged in, or the login has expired');
    if (!isShownTo(found.user, headers)) throw new Unauthenticated(`this browser is now logged in as ${found.user}`);
    const { user, origin } = found;
    const identity = await authenticate(this.#deps.broker, { user, origin, proof: CERTIFIED }, ip);
    if (found.renewed !== undefined && !isByItself(headers)) {
      reply.header('set-cookie', this.api.sessions.cookie(found.renewed, isSecure(request)));
    }
    return identity;
  }

  async #enterTool({ headers, ip, raw }: FastifyRequest): Promise<Identity> {
    const { broker, certificateLogin } = this.#deps;
    const credentials =
      headers.authorization === undefined ? certificateLogin?.(raw.socket) : readAuthorization(headers.authorization);
    if (credentials === undefined) throw new Unauthenticated();
    return authenticate(broker, credentials, ip);
  }

  #send(reply: FastifyReply, { status, body, headers = {} }: HttpResponse): FastifyReply {
    reply.code(status).headers({ 'cache-control': 'no-cache', vary: 'accept, accept-encoding, origin', ...headers });
    if (body === undefined) return reply.send();
    if (typeof body === 'object' && !('length' in body)) return reply.send(Readable.from(body, { objectMode: false }));
    if (!reply.hasHeader('content-type')) reply.header('content-type', 'application/json');
    if (typeof body === 'string') return reply.send(Buffer.from(body));
    if (body.length === 1) return reply.send(body[0]);
    reply.header(
      'content-length',
      body.reduce((sum, { length }) => sum + length, 0),
    );
    return reply.send(Readable.from(body, { objectMode: false }));
  }

  #refuse(reply: FastifyReply, refusal: Refusal): FastifyReply {
    const { headers } = reply.request;
    const isLong = Number(headers['content-length'] ?? 0) > UNREAD_BYTES_MAX || 'transfer-encoding' in headers;
    if (isLong) reply.header('connection', 'close');
    if (refusal instanceof Unauthenticated && !isOfPage(headers)) reply.headers(CHALLENGE);
    if (refusal instanceof Unauthenticated && refusal.isNobody) return reply.code(401).send();
    return this.#send(reply, { status: refusal.status, body: JSON.stringify(refusal.body) });
  }
}

const isSecure = ({ raw, headers }: FastifyRequest): boolean =>
  'encrypted' in raw.socket || headers['x-forwarded-proto'] === 'https';
