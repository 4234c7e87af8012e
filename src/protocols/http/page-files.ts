import { createHash } from 'node:crypto';
import { readdir, readFile } from 'node:fs/promises';
import { extname, join } from 'node:path';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';

const TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.json': 'application/json',
  '.svg': 'image/svg+xml',
  '.png': 'image/png',
  '.ico': 'image/x-icon',
  '.txt': 'text/plain; charset=utf-8',
  '.woff2': 'font/woff2',
};
const SMALLER: ReadonlySet<string> = new Set(['.html', '.js', '.css', '.json', '.svg', '.txt']);
const START = 'index.html';

/** The web UI may load data only from this node and from the issuer of its tokens, and other sites cannot embed it. */
const policy = (tokenUrl: string | undefined): string =>
  [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "img-src 'self' data:",
    "font-src 'self'",
    `connect-src 'self'${tokenUrl === undefined ? '' : ` ${new URL(tokenUrl).origin}`}`,
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ].join('; ');
const SAFETY = {
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'no-referrer',
};

interface PageFile {
  readonly type: string;
  readonly plain: Uint8Array;
  readonly zipped: Uint8Array | undefined;
  readonly tag: string;
}

interface FileAnswer {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array | undefined;
}

/** Serves the files of the built web UI. They are read once, at the first request, so a path cannot lead to other files. */
export class PageFiles {
  readonly #directory: string;
  readonly #tokenUrl: () => string | undefined;
  #files: Promise<ReadonlyMap<string, PageFile>> | undefined;

  constructor(directory: string, tokenUrl: () => string | undefined = () => undefined) {
    this.#directory = directory;
    this.#tokenUrl = tokenUrl;
  }

  async find(
    path: string,
    headers: Readonly<Record<string, string | readonly string[] | undefined>>,
  ): Promise<FileAnswer | undefined> {
    this.#files ??= readFiles(this.#directory);
    const name = path === '' ? START : path;
    const file = (await this.#files).get(name);
    if (file === undefined) return undefined;
    const { type, plain, zipped, tag } = file;
    const about = {
      ...SAFETY,
      'content-security-policy': policy(this.#tokenUrl()),
      etag: tag,
      vary: 'accept-encoding',
      // Names in `assets` contain a hash of the content, so browsers may cache these files without a limit.
      'cache-control': name.startsWith('assets/') ? 'public, max-age=31536000, immutable' : 'no-cache',
    };
    if (headers['if-none-match'] === tag) return { status: 304, headers: about, body: undefined };
    const isZipped = zipped !== undefined && /\bgzip\b/.test(String(headers['accept-encoding']));
    const body = isZipped ? zipped : plain;
    const encoding = isZipped ? { 'content-encoding': 'gzip' } : {};
    return { status: 200, headers: { ...about, 'content-type': type, ...encoding }, body };
  }
}

async function readFiles(directory: string): Promise<ReadonlyMap<string, PageFile>> {
  const files = new Map<string, PageFile>([[START, await pageFile(START, Buffer.from(START_PAGE))]]);
  for (const name of await namesIn(directory)) {
    if (TYPES[extname(name)] !== undefined)
      files.set(name, await pageFile(name, await readFile(join(directory, name))));
  }
  return files;
}

async function namesIn(directory: string): Promise<string[]> {
  try {
    const names = await readdir(directory, { recursive: true });
    return names.map(name => name.replaceAll('\\', '/'));
  } catch {
    return [];
  }
}

async function pageFile(name: string, plain: Uint8Array): Promise<PageFile> {
  const ending = extname(name);
  return {
    type: TYPES[ending]!,
    plain,
    zipped: SMALLER.has(ending) ? await promisify(gzip)(plain) : undefined,
    tag: `W/"${createHash('sha256').update(plain).digest('base64url').slice(0, 22)}"`,
  };
}

/** Shown at `/` if the web UI is not built, also to scripts that wait until the port answers. */
const START_PAGE = `<!doctype html>
<html lang="en">
<title>Warren</title>
<h1>Warren</h1>
<p>This port speaks RabbitMQ's HTTP API, below <a href="api/overview">api/</a>.</p>
</html>
`;
