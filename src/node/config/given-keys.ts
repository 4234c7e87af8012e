import { failed, type Result, succeeded } from '../../lib/result.ts';

/**
 * Returns the values of a configuration file by the paths of their options. For an unknown or misplaced key, returns an error text with its
 * correct place.
 */
export function givenKeys(document: unknown, known: readonly string[]): Result<ReadonlyMap<string, unknown>, string> {
  const values = new Map<string, unknown>();
  const rest: [path: string, value: unknown][] = [['', document]];
  for (let next = rest.pop(); next !== undefined; next = rest.pop()) {
    const [path, value] = next;
    if (known.includes(path)) {
      values.set(path, value);
      continue;
    }
    const section = path === '' ? '' : `${path}.`;
    const first = known.find(name => name.startsWith(section));
    if (first === undefined) {
      return failed(
        unknownKey(`configuration key "${path}"`, known, { name: path, ending: `.${path.split('.').at(-1)}` }),
      );
    }
    // All lines of the section are comments.
    if (value === undefined || value === null) continue;
    if (isRecord(value)) {
      const inner = Object.entries(value).map(([key, one]): [string, unknown] => [`${section}${key}`, one]);
      rest.push(...inner.reverse());
      continue;
    }
    if (path === '')
      return failed('the configuration file must hold keys and values, for example "nodeName: warren-0"');
    const example = `${path}: { ${first.slice(section.length)}: ${JSON.stringify(value)} }`;
    return failed(`"${path}" is ${JSON.stringify(value)}; it must hold keys of its own, for example ${example}`);
  }
  return succeeded(values);
}

/** If only the section is missing or wrong, the correct name ends with `ending`. */
export function unknownKey(
  what: string,
  known: readonly string[],
  { name: given, ending }: { readonly name: string; readonly ending: string },
): string {
  const near =
    known.find(name => name.toLowerCase() === given.toLowerCase() || distanceOfOne(name, given)) ??
    known.find(name => name.toLowerCase().endsWith(ending.toLowerCase()));
  const advice = near === undefined ? 'warren help configuration lists all settings' : `did you mean ${near}?`;
  return `unknown ${what}; ${advice}`;
}

/** Whether one insertion, deletion or replacement changes one text into the other. */
export function distanceOfOne(a: string, b: string): boolean {
  if (Math.abs(a.length - b.length) > 1) return false;
  let start = 0;
  while (start < a.length && a[start] === b[start]) start++;
  const rest = (value: string, skip: number) => value.slice(start + skip);
  return rest(a, 1) === rest(b, 1) || rest(a, 1) === rest(b, 0) || rest(a, 0) === rest(b, 1);
}

export const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);
