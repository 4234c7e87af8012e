import { request as requestPlain } from 'node:http';
import { type RequestOptions, request as requestSecurely } from 'node:https';
import { buffer } from 'node:stream/consumers';
import { attempt } from '../../lib/attempt.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import type { RemoteAddress } from '../../service-definitions/shovel/amqp-address.ts';
import { tlsOptions } from '../../service-definitions/shovel/tls-options.ts';
import { AdminError } from '../lib/admin-error.ts';

const ANSWER_TIMEOUT_MS = 60_000;
const [BAD_REQUEST, UNAUTHORIZED, NOT_FOUND] = [400, 401, 404];
/** Codes of Node.js for certificates that are not trusted, or that belong to another host. */
const DISTRUST = /CERT|SIGNATURE|ISSUER/;

interface HttpAnswer {
  readonly status: number;
  readonly text: string;
}

/** The HTTP API of the other broker. Errors are sentences with advice, and do not contain the password. */
export class HttpApi {
  /** The URL without the login. */
  readonly url: string;
  readonly #address: RemoteAddress;

  private constructor(url: string, address: RemoteAddress) {
    this.url = url;
    this.#address = address;
  }

  /** `address` belongs to the same broker. It has the login and the TLS settings. */
  static at(text: string, address: RemoteAddress): Result<HttpApi, string> {
    const url = attempt(() => new URL(text));
    if (url === undefined || !/^https?:$/.test(url.protocol))
      return failed('--management needs a URL such as http://HOST:15672');
    if (url.username !== '' || url.password !== '') {
      return failed('--management takes no user: the user of the AMQP URI logs in, and must be an administrator there');
    }
    return succeeded(new HttpApi(url.href.replace(/\/(api\/?)?$/, ''), address));
  }

  async get<Body>(path: string, parse: (text: string) => unknown = JSON.parse): Promise<Body> {
    const { text } = await this.#ask('GET', path);
    try {
      return parse(text) as Body;
    } catch {
      throw new AdminError(`${this.url} is not RabbitMQ's HTTP API: give the URL of that with --management`);
    }
  }

  /** Deleting a missing object succeeds. */
  async delete(path: string): Promise<void> {
    await this.#ask('DELETE', path, undefined, NOT_FOUND);
  }

  /** Resolves with the reason if the broker refuses the request. */
  async post(path: string, body: string): Promise<string | undefined> {
    const answer = await this.#ask('POST', path, body, BAD_REQUEST);
    return answer.status === BAD_REQUEST ? (reasonIn(answer) ?? answer.text) : undefined;
  }

  async #ask(method: string, path: string, body?: string, expected?: number): Promise<HttpAnswer> {
    const tls = await tlsOptions(this.#address);
    if (!tls.ok) throw new AdminError(tls.error);
    const answer = await this.#send({ method, ...tls.value }, path, body).catch((error: NodeJS.ErrnoException) => {
      throw new AdminError(this.#silence(error));
    });
    const { status } = answer;
    if ((status >= 200 && status < 300) || status === expected) return answer;
    if (status === UNAUTHORIZED) throw new AdminError(this.#refusal(reasonIn(answer)));
    throw new AdminError(`${this.url} answers ${status} to ${method} /api${path}: ${reasonIn(answer) ?? 'no reason'}`);
  }

  #send(options: RequestOptions, path: string, body: string | undefined): Promise<HttpAnswer> {
    const { user, password } = this.#address.login;
    const request = this.url.startsWith('https:') ? requestSecurely : requestPlain;
    return new Promise((resolve, reject) => {
      const asked = request(
        `${this.url}/api${path}`,
        {
          ...options,
          auth: `${user}:${password}`,
          headers: body === undefined ? {} : { 'content-type': 'application/json' },
          signal: AbortSignal.timeout(ANSWER_TIMEOUT_MS),
        },
        response =>
          buffer(response).then(bytes => resolve({ status: response.statusCode!, text: bytes.toString() }), reject),
      );
      asked.on('error', reject);
      asked.end(body);
    });
  }

  /** Returns why there is no answer, with advice. */
  #silence({ code, message }: NodeJS.ErrnoException): string {
    const isDistrusted = DISTRUST.test(code ?? '');
    const remedy = isDistrusted
      ? 'name the file with its authority as in amqps://USER@HOST?cacertfile=FILE'
      : 'enable the plugin rabbitmq_management there, or name its URL with --management';
    return `no answer from ${this.url} (${message === '' ? code : message}): ${remedy}`;
  }

  /** RabbitMQ's answers to a wrong password and to a user without permissions differ only in the reason. */
  #refusal(reason: string | undefined): string {
    const { user } = this.#address.login;
    const isKnown = /^Not .* user$/.test(reason ?? '');
    return isKnown
      ? `user '${user}' is no administrator at ${this.url}: name one, or give the user the tag 'administrator' there`
      : `user '${user}' cannot log in at ${this.url} (${reason ?? 'no reason'}): check the name and the password`;
  }
}

function reasonIn({ text }: HttpAnswer): string | undefined {
  const reason = attempt(() => (JSON.parse(text) as { readonly reason?: unknown }).reason);
  return typeof reason === 'string' && reason !== '' ? reason : undefined;
}
