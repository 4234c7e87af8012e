import { failed, type Result, succeeded } from '../../lib/result.ts';
import { splitNames } from '../../lib/typed-values.ts';
import { parseEndpoint } from '../../service-definitions/shovel/http-address.ts';
import { parseHostEntry } from '../../services/webhooks/webhook-hosts.ts';
import type { ProxySettings } from '../../services/webhooks/webhook-proxy.ts';
import type { Environment } from './environment.ts';
import { names, type Option, secret } from './option-kinds.ts';

const HOSTS_WANTED =
  'host names, *.NAME for all names below one, IP addresses, or * for all public addresses; ' +
  'https:// before an entry or :PORT after it allows only this scheme or port';
const { parse, ...hosts } = names('push.hosts', '', 'hosts that shovels may call over HTTP; without it, none');
const FROM_ENVIRONMENT = 'env';

export const WEBHOOK_OPTION: Option = {
  ...hosts,
  wanted: `${hosts.wanted}: ${HOSTS_WANTED}`,
  parse: raw => {
    const list = parse(raw);
    return typeof list === 'string' && splitNames(list).every(parseHostEntry) ? list : undefined;
  },
};

export const WEBHOOK_PROXY_OPTION: Option = {
  ...secret('push.proxy', 'proxy for the HTTP calls of shovels; without it, none is used'),
  wanted: `an address such as http://USER:PASSWORD@proxy:3128, or ${FROM_ENVIRONMENT} for HTTPS_PROXY and NO_PROXY`,
  parse: raw =>
    typeof raw === 'string' && (raw === '' || raw === FROM_ENVIRONMENT || parseEndpoint(raw).ok) ? raw : undefined,
};

/** The proxy for the value of `push.proxy`, or an error text. The text does not contain the variable, which may have a password. */
export function proxyOf(value: string, environment: Environment): Result<ProxySettings | undefined, string> {
  const variable = (name: string): string => (environment[name.toLowerCase()] || environment[name] || '').trim();
  const isOfVariables = value === FROM_ENVIRONMENT;
  const text = isOfVariables ? variable('HTTPS_PROXY') : value;
  if (text === '') return succeeded(undefined);
  // Like curl, accepts a variable without a scheme.
  const address = parseEndpoint(isOfVariables && !text.includes('://') ? `http://${text}` : text);
  if (!address.ok)
    return failed(`"push.proxy" is ${FROM_ENVIRONMENT}, but HTTPS_PROXY is not an address: ${address.error}`);
  return succeeded({
    address: address.value,
    exceptions: isOfVariables ? (variable('NO_PROXY').match(/[^\s,]+/g) ?? []) : [],
  });
}
