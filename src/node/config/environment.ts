import { failed, type Result, succeeded } from '../../lib/result.ts';

export const PREFIX = 'WARREN_';

export type Environment = Readonly<Record<string, string | undefined>>;

export const environmentName = (path: string): string =>
  `${PREFIX}${path
    .replace(/([a-z])([A-Z])/g, '$1_$2')
    .replaceAll('.', '_')
    .toUpperCase()}`;

/** Removes a line break at the end, which comes from editors, `echo` or multi-line texts in YAML. */
export const withoutLineBreak = (text: string): string => text.replace(/\r?\n$|\r$/, '');

/**
 * Returns the intended value of a variable, or an error text. A line break at the end is removed: Kubernetes secrets created with `echo`
 * and files with Windows line ends have one. Quotes from `docker --env-file` are refused, because they could belong to the value.
 */
export function variableText(name: string, raw: string): Result<string, string> {
  const text = withoutLineBreak(raw);
  if (/^(["']).*\1$/s.test(text) && text.length > 1) {
    return failed(`${name} begins and ends with quotes, which would be part of the value; remove them`);
  }
  return succeeded(text);
}

/** Whether a value has control characters, which no name, path or password should contain. */
export const hasControlCharacter = (text: string): boolean => /\p{Cc}/u.test(text);

const REFERENCE = /\$\{(?!username\})[^{}]*\}|^\$\([\w.-]+\)$|^\$[A-Z_][A-Z0-9_]*$|^%[A-Z_][A-Z0-9_]*%$/;

/** Returns a reference such as `${WARREN_SECRET}` that was not replaced. */
export const unresolvedReference = (text: string): string | undefined => REFERENCE.exec(text)?.[0];

/** Whether Kubernetes has set the variable for a service with a name such as `warren` or `rabbitmq-node`. It is no setting, and no mistake. */
export const isServiceLink = (name: string, value: string): boolean =>
  /_SERVICE_(HOST|PORT)(_[A-Z0-9_]+)?$/.test(name) ||
  /_PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?$/.test(name) ||
  (name.endsWith('_PORT') && /^(tcp|udp|sctp):\/\//.test(value));
