import { readFileSync } from 'node:fs';
import { request as requestPlain } from 'node:http';
import { type RequestOptions, request as requestSecured } from 'node:https';
import { buffer } from 'node:stream/consumers';
import type { Environment } from '../../node/config/environment.ts';
import { readInstalledConfig } from '../lib/installed-node.ts';
import type { AdminOptions } from './admin-options.ts';
import { OwnNode } from './own-node.ts';
import { EXIT, Fault } from './tool.ts';

const TIMEOUT_SECONDS = '120';

/** A request that was refused. */
export class RefusedRequest extends Fault {
  readonly httpStatus: number;

  constructor(httpStatus: number, text: string) {
    super(1, text);
    this.httpStatus = httpStatus;
  }
}

/** The address and the login of the HTTP API. */
export class AdminTarget {
  readonly base: string;
  readonly vhost: string | undefined;
  readonly #options: AdminOptions;
  /** The node whose address is used. */
  readonly #local: OwnNode | undefined;
  readonly #logins: () => Iterable<string>;

  /** Without an address, the node in this container or on this machine is used. */
  constructor(options: AdminOptions, environment: Environment) {
    const { host, port, ssl, vhost, username, password } = options;
    const uri = options['base-uri'] === undefined ? undefined : parseUri(options['base-uri']);
    this.#options = options;
    this.vhost = vhost;
    const isOwn = [uri, host, port, ssl].every(given => given === undefined);
    const own = isOwn ? ownNode(environment) : undefined;
    this.#local = own;
    const isSecured = ssl === true || uri?.protocol === 'https:';
    const name = uri?.hostname || (host?.includes(':') ? `[${host}]` : (host ?? 'localhost'));
    const address = `${isSecured ? 'https' : 'http'}://${name}:${uri?.port || port || (isSecured ? 15_671 : 15_672)}`;
    // Version 1 adds /api to the prefix, and version 2 replaces it.
    const prefix = (options['path-prefix'] ?? '').replace(/\/$/, '').replace(/\/api$/, '');
    this.base = `${(own?.managementUrl ?? address).replace(/\/$/, '')}${prefix}/api`;
    const user = decodeURIComponent(uri?.username ?? '') || username;
    const secret = decodeURIComponent(uri?.password ?? '') || password;
    this.#logins = () =>
      own !== undefined && user === undefined ? own.logins() : [`${user ?? 'guest'}:${secret ?? 'guest'}`];
  }

  /** Resolves with the text of the answer. Rejects with a `Fault` if the request is refused. */
  async ask(method: string, path: string, body?: unknown): Promise<string> {
    const sent = typeof body === 'string' ? body : JSON.stringify(body);
    for (const login of this.#logins()) {
      const { status, text } = await this.#send(login, method, path, sent);
      if (status < 400) return text;
      if (status === 404) throw new RefusedRequest(status, `Not found: ${path}`);
      if (status !== 401) throw new RefusedRequest(status, reasonIn(text) ?? `the node answers ${status}`);
    }
    throw new RefusedRequest(401, `Access refused: ${path}`);
  }

  async #send(
    login: string,
    method: string,
    path: string,
    body?: string,
  ): Promise<{ readonly status: number; readonly text: string }> {
    const options = this.#options;
    const read = (file: string | undefined) => file && readFileSync(file);
    const isInsecure = options['ssl-insecure'] === true;
    const send = this.base.startsWith('https:') ? requestSecured : requestPlain;
    const ownTls = await this.#local?.tlsOptions();
    return new Promise((resolve, reject) => {
      const request = send(`${this.base}${path}`, {
        method,
        auth: login,
        headers: { 'content-type': 'application/json', 'content-length': Buffer.byteLength(body ?? '') },
        signal: AbortSignal.timeout(Number(options['request-timeout'] ?? TIMEOUT_SECONDS) * 1_000),
        ca: read(options['ssl-ca-cert-file']),
        cert: read(options['ssl-cert-file']),
        key: read(options['ssl-key-file']),
        ...(ownTls as RequestOptions),
        rejectUnauthorized: !isInsecure,
        ...(options['ssl-disable-hostname-verification'] && { checkServerIdentity: () => undefined }),
      });
      request.on('error', error => reject(new Fault(1, `Could not connect: ${error.message}`)));
      request.on('response', async response => {
        try {
          resolve({ status: response.statusCode!, text: (await buffer(response)).toString() });
        } catch (error) {
          reject(new Fault(1, `Could not connect: ${(error as Error).message}`));
        }
      });
      request.end(body);
    });
  }
}

function parseUri(given: string): URL {
  const uri = URL.canParse(given) ? new URL(given) : undefined;
  if (uri === undefined || !/^https?:$/.test(uri.protocol)) {
    throw new Fault(EXIT.usage, '--base-uri must be of the form http://HOST:PORT or https://HOST:PORT');
  }
  return uri;
}

function ownNode(environment: Environment): OwnNode {
  const config = readInstalledConfig(environment);
  const node = config.ok ? OwnNode.of(config.value, environment) : config;
  if (!node.ok) throw new Fault(EXIT.usage, node.error);
  return node.value;
}

function reasonIn(text: string): string | undefined {
  try {
    const { reason } = JSON.parse(text) as { readonly reason?: unknown };
    return typeof reason === 'string' ? reason : JSON.stringify(reason);
  } catch {
    return text === '' ? undefined : text;
  }
}
