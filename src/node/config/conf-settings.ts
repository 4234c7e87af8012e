import { type ConfLine, WrongLine } from './conf-lines.ts';

/** Settings whose values no message may contain. */
const SECRET = /pas|secret|key$|\.key\./;
const NONE = 'a node of Warren has no such setting';

/** The settings of a `rabbitmq.conf` that are not converted yet, and the result so far. */
export class ConfSettings {
  /** Settings of Warren by path, and the lines that they come from. */
  readonly document: Record<string, unknown> = {};
  readonly sources = new Map<string, ConfLine>();
  /** Sentences about values that have another effect than in RabbitMQ. */
  readonly warnings: string[] = [];
  /** Whether all files were found in the image. Where they say nothing, its defaults apply, not those of RabbitMQ. */
  readonly isMounted: boolean;
  readonly #lines: readonly ConfLine[];
  readonly #rest: Set<ConfLine>;
  readonly #isGiven: (path: string) => boolean;

  /** `isGiven` says whether a setting of Warren has a value that takes precedence over the file. */
  constructor(lines: readonly ConfLine[], isGiven: (path: string) => boolean, isMounted: boolean) {
    this.isMounted = isMounted;
    this.#lines = lines;
    this.#rest = new Set(lines);
    this.#isGiven = isGiven;
  }

  isGiven(path: string): boolean {
    return this.#isGiven(path);
  }

  /** Whether the file has settings `SECTION.NAME`, also if they were taken. */
  hasSection(section: string): boolean {
    return this.#lines.some(({ words }) => words.join('.').startsWith(`${section}.`));
  }

  /** Takes the setting with this key out of the rest. */
  take(key: string): ConfLine | undefined {
    const line = [...this.#rest].find(({ words }) => words.join('.') === key);
    if (line !== undefined) this.#rest.delete(line);
    return line;
  }

  /** Takes all settings `SECTION.NAME`. */
  takeAll(section: string): ConfLine[] {
    const depth = section.split('.').length;
    const isBelow = ({ words }: ConfLine): boolean =>
      words.length === depth + 1 && words.slice(0, depth).join('.') === section;
    const lines = [...this.#rest].filter(isBelow);
    for (const line of lines) this.#rest.delete(line);
    return lines;
  }

  /** Takes a setting that is `true` or `false`. */
  takeFlag(key: string): { readonly isOn: boolean; readonly line: ConfLine } | undefined {
    const line = this.take(key);
    return line && { isOn: isOn(line), line };
  }

  set(path: string, value: unknown, line?: ConfLine): void {
    if (this.#isGiven(path)) return;
    this.document[path] = value;
    if (line !== undefined) this.sources.set(path, line);
  }

  warn(line: ConfLine, text: string): void {
    this.warnings.push(`${shown(line)}: ${text}`);
  }

  /** The lines that have not been taken. */
  rest(): ConfLine[] {
    return [...this.#rest];
  }
}

const shown = ({ place, key, value }: ConfLine): string => `${place}, ${key}${SECRET.test(key) ? '' : ` = ${value}`}`;

/** Throws for a line that the node cannot follow. `key` is the one that the line means. */
export function refuse(line: ConfLine, reason = NONE, key = line.key): never {
  throw new WrongLine({ ...line, key }, `${shown(line)}: ${reason}`);
}

export function isOn(line: ConfLine): boolean {
  if (line.value !== 'true' && line.value !== 'false') refuse(line, 'it must be true or false');
  return line.value === 'true';
}
