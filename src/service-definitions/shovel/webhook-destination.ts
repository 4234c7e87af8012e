import { isJsonObject } from '../../broker/policies/json-value.ts';
import { type HttpAddress, isHttp } from './http-address.ts';
import type { ParameterFields } from './parameter-fields.ts';
import { isSecret } from './webhook-signature.ts';

/** The endpoints of a shovel that makes an HTTP request of each message. */
export interface WebhookDestination {
  /** Tried in this order. Empty if each message has its own address. */
  readonly addresses: readonly HttpAddress[];
  /** The header with the address of each message. */
  readonly addressHeader: string | undefined;
  /** The header with the key from which the secret of a customer follows. Without it, the secret follows from the address. */
  readonly keyHeader: string | undefined;
  /** Headers of every call, by their names in lower case. Their values are secret. */
  readonly headers: ReadonlyMap<string, string>;
  /** The maximum time for an answer. */
  readonly timeoutMs: number;
  /** The maximum number of calls in flight. */
  readonly callsMax: number;
  /** All of them sign each call; the newest is the first. Empty: calls are not signed. */
  readonly secrets: readonly string[];
}

/** As long as the makers of Standard Webhooks recommend. */
const TIMEOUT_MS = 20_000;
const TIMEOUT_MS_MAX = 600_000;
/** Endpoints of one customer have few places, while the calls to many endpoints must not wait for each other. */
const CALLS = { one: 10, many: 1_000 };
/** Definitions of brokers that make one call at a time often ask for 1,000 messages. */
const CALLS_MAX = { one: 100, many: 1_000 };
/** A secret and its successor. */
export const SECRETS_MAX = 2;
/** Fields of LavinMQ for attempts and delays, which the queue determines here. */
const WITHOUT_EFFECT = ['dest-max-retries', 'dest-backoff', 'dest-jitter'];
const HEADER = 'dest-uri-header';
export const KEY_FIELD = 'dest-key-header';
export const HEADERS_FIELD = 'dest-headers';
export const SECRET_FIELD = 'dest-secret';
/** The characters of a header's name (RFC 9110, 5.6.2). */
export const HEADER_NAME = /^[\w!#$%&'*+.^`|~-]+$/;
/** Headers that belong to the connection or to the signature. */
const RESERVED =
  /^(?:host|content-length|transfer-encoding|connection|keep-alive|upgrade|expect|te|trailer|webhook-(?:id|timestamp|signature))$/;

/** Whether the destination is an HTTP endpoint. */
export const isWebhook = (fields: ParameterFields): boolean => fields.has(HEADER) || fields.some('dest-uri', isHttp);

export function readWebhook(fields: ParameterFields): WebhookDestination {
  const addressHeader = fields.text(HEADER);
  if (addressHeader !== undefined && fields.has('dest-uri')) fields.wrong(`Cannot specify 'dest-uri' and '${HEADER}'`);
  if (addressHeader === '') fields.wrong(`${HEADER} must be the name of a header`);
  for (const field of WITHOUT_EFFECT) fields.number(field);
  const hasCalls = fields.has('src-prefetch-count') || fields.has('prefetch-count');
  const kind = addressHeader === undefined ? 'one' : 'many';
  const keyHeader = fields.text(KEY_FIELD);
  if (keyHeader !== undefined && addressHeader === undefined) fields.wrong(`'${KEY_FIELD}' needs '${HEADER}'`);
  else if (keyHeader === '' || (keyHeader !== undefined && keyHeader === addressHeader)) {
    fields.wrong(`${KEY_FIELD} must be the name of a second header`);
  }
  const secrets = fields.texts(SECRET_FIELD);
  if (secrets.length > SECRETS_MAX || !secrets.every(isSecret)) {
    fields.wrong(`dest-secret must be a secret of warren shovels secret, or a list of ${SECRETS_MAX}`);
  }
  return {
    addresses: addressHeader === undefined || fields.has('dest-uri') ? fields.endpoints('dest-uri') : [],
    addressHeader,
    keyHeader,
    headers: readHeaders(fields),
    timeoutMs: Math.min(fields.seconds('dest-timeout') ?? TIMEOUT_MS, TIMEOUT_MS_MAX),
    callsMax: hasCalls
      ? Math.min(fields.prefetch('src-prefetch-count', 'prefetch-count'), CALLS_MAX[kind])
      : CALLS[kind],
    secrets,
  };
}

/** No problem shows a value, or an invalid name, which may contain the value. */
function readHeaders(fields: ParameterFields): ReadonlyMap<string, string> {
  const given = fields.unchecked(HEADERS_FIELD) ?? {};
  const headers = new Map<string, string>();
  const wanted = `${HEADERS_FIELD} must have names of headers with strings on one line, such as {"Authorization": "Bearer TOKEN"}`;
  if (!isJsonObject(given)) fields.wrong(wanted);
  for (const [name, value] of isJsonObject(given) ? Object.entries(given) : []) {
    if (!HEADER_NAME.test(name) || typeof value !== 'string' || /\p{Cc}/u.test(value)) fields.wrong(wanted);
    else if (RESERVED.test(name.toLowerCase())) fields.wrong(`${HEADERS_FIELD} cannot set the header ${name}`);
    else headers.set(name.toLowerCase(), value);
  }
  return headers;
}
