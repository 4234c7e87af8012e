/**
 * Converts between topics of MQTT and routing keys. `/` and `.` are exchanged, so that the conversion can be reversed even if levels
 * contain dots. `+` becomes `*`; `#` stays.
 */

/** Topic names have at least one character and no wildcards [MQTT-4.7.1-1, 4.7.3-1]. */
export const isTopicName = (topic: string): boolean => topic !== '' && !hasWildcard(topic);

const CONTROL = /\p{Cc}/u;
/** A server may refuse texts with control characters (1.5.4 of MQTT 5). */
export const hasControl = (text: string): boolean => CONTROL.test(text);

/** Wildcards in filters stand for whole levels, and `#` must be the last one. */
export function isTopicFilter(filter: string): boolean {
  if (filter === '') return false;
  if (!hasWildcard(filter)) return true;
  const levels = filter.split('/');
  return levels.every((level, i) => {
    if (level.length === 1) return level !== '#' || i === levels.length - 1;
    return !level.includes('#') && !level.includes('+');
  });
}

export const hasWildcard = (filter: string): boolean => filter.includes('#') || filter.includes('+');

const beginsWithWildcard = (filter: string): boolean => filter.startsWith('#') || filter.startsWith('+');

/** Whether a valid filter matches. A wildcard at the beginning does not match topics with `$` [MQTT-4.7.2-1]. */
export function matches(filter: string, topic: string): boolean {
  if (topic.startsWith('$') && beginsWithWildcard(filter)) return false;
  const levels = filter.split('/');
  const names = topic.split('/');
  for (let i = 0; i < levels.length; i++) {
    if (levels[i] === '#') return true;
    if (i >= names.length || (levels[i] !== '+' && levels[i] !== names[i])) return false;
  }
  return levels.length === names.length;
}

/** Whether a valid filter can match a topic that begins like this. The last level may be incomplete. */
export function mayMatch(filter: string, beginning: string): boolean {
  if (beginning.startsWith('$') && beginsWithWildcard(filter)) return false;
  const levels = filter.split('/');
  const names = beginning.split('/').slice(0, -1);
  const end = levels.indexOf('#');
  const known = end < 0 ? names : names.slice(0, end);
  return levels.length > known.length && known.every((name, i) => levels[i] === '+' || levels[i] === name);
}

const SWAPPED_SEPARATORS: Readonly<Record<string, string>> = { '/': '.', '.': '/' };
const swapped = (text: string): string => text.replace(/[./]/g, separator => SWAPPED_SEPARATORS[separator]!);

export const toRoutingKey = swapped;
export const toTopic = swapped;
export const toBindingKey = (filter: string): string => swapped(filter).replaceAll('+', '*');
export const toFilter = (bindingKey: string): string => swapped(bindingKey).replaceAll('*', '+');

/**
 * Whether the binding for a filter matches more topics than the filter: topic exchanges treat `*` as a wildcard, and match `$` with
 * wildcards at the beginning.
 */
export const isBroaderAsBinding = (filter: string): boolean => filter.includes('*') || beginsWithWildcard(filter);

const SHARE = '$share/';

export interface SharedFilter {
  readonly group: string;
  readonly filter: string;
}

/** Splits `$share/{group}/{filter}` (4.8.2 of MQTT 5). Undefined: the text begins like this, but is invalid. */
export function sharedFilter(text: string): SharedFilter | 'not-shared' | undefined {
  if (!text.startsWith(SHARE)) return 'not-shared';
  const end = text.indexOf('/', SHARE.length);
  const group = text.slice(SHARE.length, end);
  const filter = text.slice(end + 1);
  // The filter becomes a part of the name of a queue, which loses its line breaks.
  if (end <= SHARE.length || hasControl(filter) || /[#+]/.test(group) || !isTopicFilter(filter)) return undefined;
  return { group, filter };
}
