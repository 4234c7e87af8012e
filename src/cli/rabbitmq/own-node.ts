import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { type RequestOptions, request } from 'node:https';
import { buffer } from 'node:stream/consumers';
import { type ConnectionOptions, checkServerIdentity } from 'node:tls';
import { parseJson } from '../../broker/policies/json-value.ts';
import type { Answer, Method } from '../../http-api/paths.ts';
import { longJsonText } from '../../lib/exact-json.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { type Config, hasSecret } from '../../node/config/config.ts';
import { type Environment, withoutLineBreak } from '../../node/config/environment.ts';
import { parseAddress, type SocketAddress } from '../../node/tls/node-links.ts';
import { readToolsToken } from '../../node/tools-token.ts';
import { rabbitName } from '../../protocols/http/rows/node-names.ts';
import { readInstalledConfig } from '../lib/installed-node.ts';
import { TLS_SCHEME } from '../lib/node-address.ts';
import { ownTls, secretCredentials } from '../lib/own-way.ts';
import { EXIT, Fault } from './tool.ts';

const HEALTH_TIMEOUT_MS = 10_000;
/** The time limit is long because the deletion of a virtual host first deletes its contents. */
const ANSWER_TIMEOUT_MS = 60_000;
const UNAUTHORIZED = 401;
/** The paths of requests that can change policies. */
const OF_POLICIES = /^\/((operator-)?policies\/|parameters\/(operator|additive)_policy\/|definitions\b)/;

interface Asked {
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
  /** Replaces the default login, in the form `user:password`. */
  readonly login?: string;
  /** Replaces the parser of a successful answer. */
  readonly parse?: (text: string) => unknown;
}

/** A request that the HTTP API has refused. */
export class ApiFault extends Fault {
  readonly httpStatus: number;
  readonly error: string;

  constructor(httpStatus: number, error: string, reason: string) {
    super(EXIT.unavailable, reason);
    this.httpStatus = httpStatus;
    this.error = error;
  }
}

/**
 * The local node, found through its own environment, as probes in containers do. `WARREN_ADDRESS` selects another node, as for `warren`:
 * the first one of a list, because these programs are about a certain node.
 */
export class OwnNode {
  readonly config: Config;
  readonly #environment: Environment;
  readonly #named: SocketAddress | undefined;
  /** The warnings so far, such as what a change of a policy has deleted. */
  readonly warnings: string[] = [];

  private constructor(config: Config, environment: Environment, named: SocketAddress | undefined) {
    this.config = config;
    this.#environment = environment;
    this.#named = named;
  }

  /** Returns an error text if the environment contains no usable address. */
  static of(config: Config, environment: Environment): Result<OwnNode, string> {
    const { WARREN_ADDRESS: written } = environment;
    const address = written === undefined ? undefined : withoutLineBreak(written).split(',')[0]!.trim();
    const named = address === undefined ? undefined : parseAddress(address);
    if (address === undefined || named !== undefined) return succeeded(new OwnNode(config, environment, named));
    const wanted = address.startsWith(TLS_SCHEME) ? 'an address without TLS, or use warren' : 'of the form HOST:PORT';
    return failed(`WARREN_ADDRESS is ${address}; here it must be ${wanted}`);
  }

  /** The name as in the HTTP API. Scripts look for `NAME@HOST`. A node at another address is called by its host. */
  get name(): string {
    return rabbitName(this.#named === undefined ? this.config.nodeName : this.host);
  }

  /** Undefined for a node at another address. */
  get dataDir(): string | undefined {
    return this.#named === undefined ? this.config.dataDir : undefined;
  }

  /** The ports for clients on which the node listens when it runs. */
  get ports(): readonly number[] {
    const { amqpPort, managementPort, mqttPort } = this.config.listen;
    return [amqpPort, managementPort, mqttPort].flatMap(port => this.#moved(port) ?? []);
  }

  /** The host for connections. An address that stands for all of a machine's is replaced by loopback. */
  get host(): string {
    const host = this.#named?.host ?? this.config.listen.host;
    return host === '0.0.0.0' || host === '::' ? '127.0.0.1' : host;
  }

  /** `WARREN_ADDRESS` contains the gRPC port. The other ports of a node differ from the configured ones by the same number. */
  #moved(port: number | undefined): number | undefined {
    const { grpcPort } = this.config.listen;
    if (port === undefined || this.#named === undefined || grpcPort === undefined) return port;
    return port + this.#named.port - grpcPort;
  }

  /** Sends a request to the health checks and metrics. Rejects if the node does not answer. */
  monitor(path: string): Promise<Response> {
    const url = this.#url('http', this.config.listen.metricsPort);
    return fetch(`${url}${path}`, { signal: AbortSignal.timeout(HEALTH_TIMEOUT_MS) });
  }

  /**
   * Returns the answer of the HTTP API as JSON. Logs in with the secret of the cluster, as the user in the environment, with the node's
   * token, or as the first administrator. Rejects with an `ApiFault` if the API refuses.
   */
  async ask<M extends Method, P extends string>(
    method: M,
    path: P,
    { body, headers, login, parse = parseJson }: Asked = {},
  ): Promise<AnswerAt<M, P>> {
    const send = (as: string): Promise<Response> =>
      this.#send(`/api${path}`, body === undefined ? undefined : longJsonText(body), {
        method,
        headers: { authorization: `Basic ${Buffer.from(as).toString('base64')}`, ...headers },
      });
    const logins = login === undefined ? this.logins() : [login];
    let answer!: Response;
    for (const one of logins) {
      answer = await send(one);
      if (answer.status !== UNAUTHORIZED) break;
    }
    const warnings = OF_POLICIES.test(path) ? (answer.headers.get('warning') ?? '') : '';
    for (const [, quoted] of warnings.matchAll(/299 - "((?:[^"\\]|\\.)*)"/g)) {
      this.warnings.push(quoted!.replace(/\\(.)/g, '$1'));
    }
    const text = await answer.text();
    if (answer.ok) return parse(text) as AnswerAt<M, P>;
    const { error = '', reason = text } = (parseJson(text) ?? {}) as {
      readonly error?: string;
      readonly reason?: string;
    };
    const told = reason === '' ? `node ${this.name} answers ${answer.status}` : reason;
    const isOwnLogin = answer.status === UNAUTHORIZED && login === undefined;
    throw new ApiFault(answer.status, error, isOwnLogin ? `${told}; set WARREN_USER and WARREN_PASSWORD` : told);
  }

  /** Returns the logins to try, each as `user:password`. With the cluster's secret or the node's token, no user is needed. */
  *logins(): Generator<string> {
    const { secret } = this.config;
    const { dataDir } = this;
    if (dataDir !== undefined && hasSecret(this.config)) {
      yield secretCredentials(secret);
      return;
    }
    const { WARREN_USER: user, WARREN_PASSWORD: password } = this.#environment;
    const token = dataDir !== undefined && (user ?? password) === undefined ? readToolsToken(dataDir) : undefined;
    if (token !== undefined) yield secretCredentials(token);
    const loginOf = ({ defaultUser, defaultPassword }: Config): string =>
      `${user ?? defaultUser}:${password ?? (defaultPassword || defaultUser)}`;
    yield loginOf(this.config);
    // A cluster that is older than the mounted files does not have their first administrator.
    const unmounted = readInstalledConfig({ ...this.#environment, WARREN_RABBITMQ_DIRECTORY: '' });
    if (unmounted.ok && loginOf(unmounted.value) !== loginOf(this.config)) yield loginOf(unmounted.value);
  }

  /** TLS is used only if the port without TLS is off. */
  get #isSecured(): boolean {
    return this.config.listen.managementPort === undefined && this.config.tls.certificateFile !== '';
  }

  get managementUrl(): string {
    const { managementPort, managementTlsPort } = this.config.listen;
    return this.#isSecured ? this.#url('https', managementTlsPort) : this.#url('http', managementPort);
  }

  /** Returns the TLS settings for `managementUrl`. */
  async tlsOptions(): Promise<ConnectionOptions> {
    if (!this.#isSecured) return {};
    const tls = await ownTls(this.config.tls);
    if (!tls.ok) throw new Fault(EXIT.unavailable, tls.error);
    return {
      secureContext: tls.value.contexts[0],
      checkServerIdentity: (_, certificate) => checkServerIdentity(tls.value.host, certificate),
    };
  }

  #url(scheme: string, port: number | undefined): string {
    const host = this.host.includes(':') ? `[${this.host}]` : this.host;
    return `${scheme}://${host}:${this.#moved(port)}`;
  }

  async #send(
    path: string,
    body: string | undefined,
    asked: { method: string; headers: Record<string, string> },
  ): Promise<Response> {
    const url = `${this.managementUrl}${path}`;
    const options = { ...asked, signal: AbortSignal.timeout(ANSWER_TIMEOUT_MS) };
    if (!this.#isSecured) return fetch(url, { ...options, body: body ?? null });
    // `fetch` accepts no TLS settings.
    const headers = { ...asked.headers, 'content-length': Buffer.byteLength(body ?? '') };
    const sent = request(url, { ...options, headers, ...(await this.tlsOptions()) } as RequestOptions).end(body);
    const [answer] = (await once(sent, 'response')) as [IncomingMessage];
    const bytes = await buffer(answer);
    const init = { status: answer.statusCode!, headers: { warning: answer.headers.warning ?? '' } };
    return new Response(bytes.length === 0 ? null : bytes, init);
  }
}

/** The answer of a route whose path begins with a slash, as in `rabbitmqctl`. */
type AnswerAt<M extends Method, P> = P extends `/${infer Rest}` ? Answer<M, Rest> : unknown;

const isMissing = (error: unknown): boolean => error instanceof ApiFault && error.httpStatus === 404;

/** Resolves with the answer. If the object does not exist, rejects with the error of RabbitMQ's tools. */
export async function orMissing<T>(asked: Promise<T>, status: number, text: string): Promise<T> {
  try {
    return await asked;
  } catch (error) {
    throw isMissing(error) ? new Fault(status, text) : error;
  }
}

/** Ignores that an object does not exist, for its deletion. */
export async function orNothing(asked: Promise<unknown>): Promise<void> {
  try {
    await asked;
  } catch (error) {
    if (!isMissing(error)) throw error;
  }
}
