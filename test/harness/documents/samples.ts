import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const ROOT = join(import.meta.dirname, '../../..');

/** Its samples build on each other, so `npm run long -- tutorial` follows the whole page. */
export const TUTORIAL = 'docs/use/tutorial.md';

/** Ports that the documents name, and what listens there. */
const PORTS = { 5672: 'amqp', 7672: 'grpc', 15774: 'stompWeb' } as const;
export type SamplePorts = Readonly<Record<(typeof PORTS)[keyof typeof PORTS], number>>;

/**
 * The code blocks in these languages, by document and heading. Further blocks under a heading are numbered, whatever their language:
 * `docs/use/retries.md, Retries`, then `docs/use/retries.md, Retries 2`.
 */
export function samplesIn(...languages: readonly string[]): ReadonlyMap<string, string> {
  const samples = new Map<string, string>();
  const documents = readdirSync(join(ROOT, 'docs'), { recursive: true, encoding: 'utf8' }).sort();
  for (const path of ['README.md', ...documents.filter(name => name.endsWith('.md')).map(name => `docs/${name}`)]) {
    if (path === TUTORIAL) continue;
    let [heading, number] = ['', 0];
    const text = readFileSync(join(ROOT, path), 'utf8');
    for (const [, title, language, code] of text.matchAll(/^#+ (.*)$|^```(\w*)\n([\s\S]*?)^```$/gm)) {
      if (title !== undefined) [heading, number] = [title, 0];
      else if (++number && languages.includes(language!)) {
        samples.set(`${path}, ${heading}${number === 1 ? '' : ` ${number}`}`, code!);
      }
    }
  }
  return samples;
}

/** With the addresses of this cluster for those of the text, which are the documents' own hosts and the ports of `warren dev`. */
export function atHome(code: string, ports: SamplePorts): string {
  const known = Object.entries(PORTS).reduce(
    (text, [port, name]) => text.replaceAll(`:${port}`, `:${ports[name]}`),
    code,
  );
  return known.replace(/\b10\.0\.0\.\d+\b(?!:)/g, `127.0.0.1:${ports.grpc}`);
}

const AsyncFunction = (async () => {}).constructor as new (
  ...words: string[]
) => (...given: unknown[]) => Promise<void>;

/** Runs JavaScript with these names, which include its imports. */
export function runSample(code: string, given: Readonly<Record<string, unknown>>): Promise<void> {
  return new AsyncFunction(...Object.keys(given), code.replace(/^import .*$/gm, ''))(...Object.values(given));
}

/** The words of each `warren ...` in shell code, as a shell hands them over. */
export function warrenCommandsIn(code: string): readonly (readonly string[])[] {
  // What is quoted may go over several lines.
  const commands = code
    .replace(/ +(# |> ).*$/gm, '')
    .matchAll(/^(?:\$ |npx --no-install )?warren ((?:'[^']*'|"[^"]*"|[^\n'"])*)$/gm);
  return [...commands].map(([, command]) =>
    [...command!.matchAll(/'([^']*)'|"([^"]*)"|(\S+)/g)].map(words => words.slice(1).join('')),
  );
}
