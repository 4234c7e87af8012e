import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { describe, expect, it } from 'vitest';
import { OLDEST_VERSION, VERSIONS } from '../src/lib/versions.ts';
import { FIND_SECONDS_MAX, readFinds } from './simulation/mutants/finds.ts';
import { MUTANTS } from './simulation/mutants/index.ts';

/**
 * The shape of the code base, checked as text: which folder may import which (src/README.md), what the pure folders
 * must not touch, and how long a file may become before it holds two concerns.
 */
const root = join(import.meta.dirname, '..');

function filesBelow(folder: string, ending: string): string[] {
  return readdirSync(join(root, folder), { recursive: true, withFileTypes: true })
    .filter(entry => entry.isFile() && entry.name.endsWith(ending))
    .map(entry => relative(root, join(entry.parentPath, entry.name)))
    .filter(path => !path.includes('node_modules') && !path.startsWith('src/gen/'))
    .sort();
}

const sources = filesBelow('src', '.ts').map(path => ({ path, text: readFileSync(join(root, path), 'utf8') }));
const withoutComments = (text: string): string =>
  text.replace(/\/\*[\s\S]*?\*\//g, '').replace(/(^|[^:'"`])\/\/.*$/gm, '$1');

/** Folder -> folders it may import from. `types of` is not told apart: a type import is an import of that folder. */
const mayImport: Readonly<Record<string, readonly string[]>> = {
  'src/lib': [],
  'src/http-api': [],
  'src/message': ['src/lib'],
  'src/grpc-wire': ['src/lib', 'src/gen'],
  'src/raft': ['src/lib'],
  'src/queue': ['src/lib', 'src/message', 'src/raft'],
  'src/broker': ['src/lib', 'src/message', 'src/http-api', 'src/queue'],
  'src/storage': ['src/lib', 'src/raft'],
  'src/replication': ['src/lib', 'src/raft', 'src/gen'],
  'src/protocols/amqp': ['src/lib', 'src/message', 'src/broker', 'src/protocols/socket'],
  'src/protocols/amqp10': [
    'src/lib',
    'src/message',
    'src/broker',
    'src/admin',
    'src/protocols/amqp',
    'src/protocols/socket',
  ],
  'src/protocols/grpc': [
    'node:buffer',
    'src/lib',
    'src/http-api',
    'src/message',
    'src/broker',
    'src/admin',
    'src/gen',
    'src/grpc-wire',
    'src/protocols/socket',
  ],
  'src/protocols/socket': ['src/lib', 'src/message', 'src/broker'],
  'src/protocols/stomp': ['src/lib', 'src/message', 'src/broker', 'src/protocols/amqp', 'src/protocols/socket'],
  'src/protocols/stream': [
    'src/lib',
    'src/message',
    'src/broker',
    'src/protocols/amqp',
    'src/protocols/amqp10',
    'src/protocols/socket',
  ],
  'src/protocols/websocket': ['src/lib', 'src/protocols/socket'],
  'src/protocols/mqtt': ['src/lib', 'src/message', 'src/broker', 'src/protocols/socket'],
  'src/protocols/http': [
    'src/lib',
    'src/http-api',
    'src/gen',
    'src/message',
    'src/broker',
    'src/admin',
    'src/service-definitions',
    'src/protocols/socket',
  ],
  'src/protocols/monitor': ['src/lib', 'src/broker', 'src/admin', 'src/protocols/socket'],
  'src/cluster': [
    'src/lib',
    'src/message',
    'src/raft',
    'src/replication',
    'src/queue',
    'src/broker',
    'src/service-definitions',
  ],
  'src/admin/collect': [
    'src/lib',
    'src/http-api',
    'src/message',
    'src/raft',
    'src/queue',
    'src/broker',
    'src/service-definitions',
    'src/cluster',
    'src/admin',
  ],
  'src/admin': ['src/lib', 'src/http-api', 'src/message', 'src/queue', 'src/broker', 'src/service-definitions'],
  'src/service-definitions': ['src/lib', 'src/message', 'src/broker'],
  'src/services': [
    'src/lib',
    'src/http-api',
    'src/message',
    'src/broker',
    'src/service-definitions',
    'src/protocols/amqp',
    'src/protocols/socket',
  ],
  'src/client': ['src/lib', 'src/message', 'src/gen', 'src/grpc-wire', 'src/http-api'],
  'src/cli': [
    'src/lib',
    'src/http-api',
    'src/message',
    'src/broker',
    'src/admin',
    'src/service-definitions',
    'src/protocols',
    'src/gen',
    'src/grpc-wire',
    'src/services',
    'src/node',
    'src/client',
  ],
  'src/node': [
    'src/lib',
    'src/http-api',
    'src/message',
    'src/queue',
    'src/raft',
    'src/storage',
    'src/replication',
    'src/broker',
    'src/cluster',
    'src/admin',
    'src/admin/collect',
    'src/protocols',
    'src/service-definitions',
    'src/services',
  ],
};

/**
 * Folder -> its subfolders, from the highest to the lowest. Files import from their own subfolder and from lower ones; those directly in the
 * folder stand above all of its subfolders, or where the dot is.
 */
const SUBFOLDERS: Readonly<Record<string, readonly string[]>> = {
  'src/storage': ['journal', 'checkpoints', 'files'],
  'src/replication': ['replica', 'transport'],
  'src/admin': ['collect', '.', 'definitions', 'diagnostics', 'tasks', 'messages', 'parameters', 'lists', 'rows'],
  'src/services': [
    '.',
    'schedules',
    'redrive',
    'replay',
    'clearing',
    'task',
    'federation',
    'bridge',
    'webhooks',
    'outbox',
    'ends',
    'pump',
    'singleton',
    'dial',
  ],
  'src/service-definitions': ['.', 'requests', 'federation', 'schedule', 'shovel', 'consent'],
  'src/cli': ['commands', 'work', 'migration', 'rabbitmq', 'testing', 'server', 'perf', 'lib'],
  'src/client': ['jobs', 'queues', 'consuming', 'publishing', 'job-state', 'link', 'values'],
  'src/node': ['listeners', 'definitions', 'directory', 'tokens', 'tracing', 'tls', 'store', 'health', 'log', 'config'],
  'src/queue': ['views', 'rules', 'state', 'pages', 'commands'],
  'src/broker': [
    'operators',
    'service',
    'session',
    'audit',
    'gateway',
    'access',
    'policies',
    'routing',
    'topology',
    'arguments',
    'exchange-types',
    'records',
    'internal',
    'spans',
    'port',
  ],
  'src/broker/session': ['consuming', 'publishing', 'declaring', 'listing', 'credit'],
  'src/cluster': [
    '.',
    'standby',
    'recovery',
    'shared-limits',
    'queue-moves',
    'placement',
    'membership',
    'slow-nodes',
    'peers',
    'node-session',
    'metadata',
    'shard',
  ],
  'src/protocols/http': ['endpoints', 'rows', 'requests', 'state'],
  'src/protocols/amqp10': ['links', 'management', 'messages', 'codec'],
  'src/protocols/mqtt': ['wills', 'publishing', 'deliveries', 'retained', 'subscriptions', 'messages', 'packets'],
};

/** Processes, threads and users' programs begin in them. */
const STARTED: ReadonlySet<string> = new Set([
  'src/cli/main.ts',
  'src/cli/server/prepare-volume.ts',
  'src/cli/testing/node-main.ts',
  'src/storage/journal/disk-thread.ts',
  'src/client/client.ts',
  'src/client/testing.ts',
]);

/** Folder -> packages and node: modules it may import from; a name that ends with a colon or a slash stands for all that begin so. */
const mayMeet: Readonly<Record<string, readonly string[]>> = {
  'src/lib': ['node:zlib', 'node:crypto'],
  'src/storage': ['node:', 'level', 'classic-level', 'abstract-level'],
  'src/protocols/amqp': ['node:net', 'node:crypto'],
  'src/protocols/amqp10': [],
  'src/protocols/grpc': [
    'node:buffer',
    'node:net',
    'node:http2',
    'node:fs',
    'node:path',
    'node:url',
    'node:stream',
    'node:zlib',
    '@grpc/',
    '@bufbuild/',
  ],
  'src/protocols/socket': ['node:net', 'node:stream'],
  'src/protocols/stomp': ['node:net', 'node:stream', 'node:crypto'],
  'src/protocols/stream': ['node:crypto', 'node:zlib'],
  'src/protocols/websocket': ['node:http', 'node:net', 'node:stream', 'node:buffer', 'ws'],
  'src/protocols/mqtt': ['node:net', 'node:stream', 'node:crypto'],
  'src/protocols/http': ['node:'],
  'src/protocols/monitor': ['node:net', 'node:http', 'node:stream'],
  'src/service-definitions': ['node:net', 'node:tls', 'node:fs/promises', 'node:crypto', 'croner'],
  'src/services': [
    'node:net',
    'node:tls',
    'node:crypto',
    'node:dns',
    'node:events',
    'node:http',
    'pg',
    'mysql2/promise',
  ],
  'src/replication': ['node:net', 'node:tls', 'node:http2', 'node:dns/promises', 'node:crypto', '@grpc/', '@bufbuild/'],
  'src/client': [
    'node:async_hooks',
    'node:crypto',
    'node:events',
    'node:tls',
    'node:module',
    'node:net',
    'node:buffer',
    'node:dns',
    'node:util',
    '@opentelemetry/api',
    'node:child_process',
    'node:readline',
    'node:timers',
    'node:url',
    'devalue',
    'type-fest',
    '@grpc/',
    '@bufbuild/',
  ],
  'src/cli': ['node:', 'yaml', '@grpc/', '@bufbuild/', 'amqplib'],
  'src/gen': ['@bufbuild/'],
  'src/grpc-wire': ['@grpc/', '@bufbuild/'],
  'src/node': ['node:', 'jose', 'ldapts', 'pino', 'pino-pretty', 'yaml'],
};

/** These files and all values that they import are synchronous, without I/O, clock or randomness: the same code runs in the simulator. */
const isPureRoot = (path: string): boolean =>
  /^src\/(message|raft|queue)\//.test(path) ||
  path === 'src/cluster/slow-nodes/judgement.ts' ||
  /^src\/lib\/(?!clock|copy-bytes|crc32|digest|logger|loop-turn|pause|random-id)/.test(path) ||
  /^src\/broker\/(topology|arguments|exchange-types|records|routing|access\/(?!identity-source)|policies|port\/names)/.test(
    path,
  ) ||
  /^src\/protocols\/amqp\/(?!amqp-server|connection\.ts|heartbeat|protocol-choice)/.test(path) ||
  /^src\/protocols\/amqp10\/(codec|messages)\//.test(path) ||
  /^src\/storage\/(journal\/(record-codec|journal|journal-recovery)|checkpoints\/(checkpoint-codec|keyspace))\.ts$/.test(
    path,
  ) ||
  /^src\/cluster\/metadata\/(lease-table|metadata-machine|metadata-commands|metadata-command-codec|metadata-pages|metadata-replies|known-requests|shard-map|placement|member-list|member-changes|leaving|vhost-life|record-codec)\.ts$/.test(
    path,
  ) ||
  /^src\/replication\/transport\/(envelope-codec|raft-wire)\.ts$/.test(path);

/** These files wrap functions of Node.js whose results depend only on their arguments. */
const NATIVE_FUNCTIONS: readonly string[] = ['src/lib/copy-bytes.ts', 'src/lib/crc32.ts', 'src/lib/digest.ts'];

/** The code that replays the logs of earlier releases, or that works before its node has an incarnation. */
const KNOWS_EARLIER_VERSIONS: readonly string[] = [
  'src/lib/versions.ts',
  'src/queue/',
  'src/cluster/metadata/',
  'src/broker/access/',
  'src/broker/arguments/',
  'src/broker/exchange-types/',
  'src/broker/policies/',
  'src/broker/topology/',
  'src/broker/gateway/queue-settings.ts',
  'src/message/worker-release.ts',
  // The leader of a shard.
  'src/cluster/shard/dead-letter-sender.ts',
  'src/cluster/shard/payload-head.ts',
  'src/cluster/shard/replicated-shard.ts',
  'src/cluster/shard/shard-departures.ts',
  'src/cluster/shard/shard-leader-role.ts',
  // These files work on data directories that an earlier release has left.
  'src/cluster/recovery/damaged-shard.ts',
  'src/cluster/recovery/sole-survivor.ts',
  'src/cluster/recovery/stamps.ts',
  'src/cluster/standby/promotion.ts',
  // It fills a copy of the topology with stored exchanges.
  'src/admin/definitions/check.ts',
];

const bannedInPure: readonly { readonly pattern: RegExp; readonly what: string }[] = [
  { pattern: /\bDate\b/, what: 'the system clock' },
  { pattern: /\bperformance\b/, what: 'the system clock' },
  { pattern: /\bMath\.random\b/, what: 'unseeded randomness' },
  { pattern: /\bset(Timeout|Interval|Immediate)\b|\bqueueMicrotask\b/, what: 'timers' },
  { pattern: /\bprocess\./, what: 'process' },
  { pattern: /\bBuffer\b/, what: 'Buffer' },
  { pattern: /from 'node:/, what: 'node: modules' },
  { pattern: /\bawait\s|\basync\s|new Promise\b/, what: 'promises' },
  { pattern: /\bWeakRef\b|\bFinalizationRegistry\b/, what: 'garbage collection' },
];

const folderOf = (path: string): string | undefined =>
  Object.keys(mayImport).find(folder => path.startsWith(`${folder}/`)) ??
  (path.startsWith('src/gen/') ? 'src/gen' : undefined);

/** `src/protocols` stands for all protocols, but `src/admin` not for `src/admin/collect`, which leads to the cluster. */
const isPartOf = (folder: string, name: string): boolean =>
  folder === name || (name === 'src/protocols' && folder.startsWith(`${name}/`));

function packagesOf(text: string): string[] {
  return [...withoutComments(text).matchAll(/(?:from |import\()'([^.'][^']*)'/g)].map(match => match[1]!);
}

function importsOf(path: string, text: string): string[] {
  return [...text.matchAll(/(?:from |import\()'(\.[^']+)'/g)].map(match =>
    relative(root, join(root, path, '..', match[1]!)),
  );
}

/** The imports that remain when the types are taken away. They decide the order in which modules are loaded. */
const valueImportsOf = (path: string, text: string): string[] =>
  importsOf(path, (text.match(/^(?:import|export) (?!type )[^;']*from '[^']+';$/gm) ?? []).join('\n'));

/** One cycle for each edge that leads back to a file on the way to it. */
function cyclesIn(imports: ReadonlyMap<string, readonly string[]>): string[] {
  const cycles: string[] = [];
  const seen = new Set<string>();
  const visit = (path: string, way: readonly string[]): void => {
    if (way.includes(path)) cycles.push([...way.slice(way.indexOf(path)), path].join(' -> '));
    if (seen.has(path)) return;
    seen.add(path);
    for (const target of imports.get(path) ?? []) visit(target, [...way, path]);
  };
  for (const path of imports.keys()) visit(path, []);
  return cycles;
}

describe('the code base', () => {
  it('has only the folders that the architecture names', () => {
    expect(sources.map(({ path }) => path).filter(path => folderOf(path) === undefined)).toEqual([]);
  });

  it('imports packages and node: modules only where the outside is met', () => {
    const wrong = sources.flatMap(({ path, text }) =>
      packagesOf(text)
        .filter(name => !(mayMeet[folderOf(path)!] ?? []).some(allowed => name === allowed || name.startsWith(allowed)))
        .map(name => `${path} imports ${name}`),
    );
    expect(wrong).toEqual([]);
  });

  it.each(Object.keys(mayImport))('%s imports only from where it may', folder => {
    const allowed = [folder, ...mayImport[folder]!];
    const wrong = sources
      .filter(({ path }) => folderOf(path) === folder)
      .flatMap(({ path, text }) => importsOf(path, text).map(target => ({ path, target })))
      .filter(({ target }) => !allowed.some(name => isPartOf(folderOf(target)!, name)));
    expect(wrong.map(({ path, target }) => `${path} imports ${target}`)).toEqual([]);
  });

  it.each(Object.keys(SUBFOLDERS))(
    '%s has the subfolders that are named, and imports between them run downwards',
    folder => {
      const subfolders = SUBFOLDERS[folder]!;
      /** 0 for files directly in the folder, unless the order names them. */
      const heightOf = (path: string): number => {
        const [subfolder, file] = path.slice(folder.length + 1).split('/');
        const place = subfolders.indexOf(file === undefined ? '.' : subfolder!);
        return place === -1 && file !== undefined ? Number.NaN : place + 1;
      };
      const within = sources.filter(({ path }) => path.startsWith(`${folder}/`));
      const unnamed = within.filter(({ path }) => Number.isNaN(heightOf(path))).map(({ path }) => path);
      const wrong = within.flatMap(({ path, text }) =>
        importsOf(path, text)
          .filter(target => target.startsWith(`${folder}/`) && heightOf(target) < heightOf(path))
          .map(target => `${path} imports ${target}`),
      );
      expect([...unnamed, ...wrong]).toEqual([]);
    },
  );

  it('has no cycle of imports of values', () => {
    expect(cyclesIn(new Map(sources.map(({ path, text }) => [path, valueImportsOf(path, text)])))).toEqual([]);
  });

  it('has no cycle of imports in src/broker/session, not even of types', () => {
    const within = sources.filter(({ path }) => path.startsWith('src/broker/session/'));
    expect(cyclesIn(new Map(within.map(({ path, text }) => [path, importsOf(path, text)])))).toEqual([]);
  });

  it('keeps clocks, randomness, timers, I/O and promises out of the pure files', () => {
    const imports = new Map(sources.map(({ path, text }) => [path, valueImportsOf(path, text)]));
    const pure = new Set([...imports.keys()].filter(isPureRoot));
    for (const path of pure) for (const target of imports.get(path) ?? []) pure.add(target);
    for (const path of NATIVE_FUNCTIONS) pure.delete(path);
    const wrong = sources
      .filter(({ path }) => pure.has(path))
      .flatMap(({ path, text }) => {
        const code = withoutComments(text);
        return bannedInPure.filter(({ pattern }) => pattern.test(code)).map(({ what }) => `${path} uses ${what}`);
      });
    expect(wrong).toEqual([]);
  });

  it('has no file that only tests import', () => {
    const imported = new Set(sources.flatMap(({ path, text }) => importsOf(path, text)));
    const wrong = sources.map(({ path }) => path).filter(path => !imported.has(path) && !STARTED.has(path));
    expect(wrong).toEqual([]);
  });

  it('reads the system clock and sets timers in one file only', () => {
    const wrong = sources
      .filter(({ path }) => path !== 'src/lib/clock.ts')
      .filter(({ text }) => /\bDate\.now\(|\bsetTimeout\(|\bsetInterval\(/.test(withoutComments(text)))
      .map(({ path }) => path);
    expect(wrong).toEqual([]);
  });

  it('keeps files short enough to hold one concern', () => {
    const wrong = sources
      .map(({ path, text }) => ({ path, lines: text.split('\n').length }))
      .filter(({ lines }) => lines > 800);
    expect(wrong).toEqual([]);
  });

  it('has no skipped, focused or empty tests and no marks of unfinished work', () => {
    const tests = filesBelow('test', '.ts').filter(path => path !== 'test/tidy.test.ts');
    const wrong = [...tests.map(path => ({ path, text: readFileSync(join(root, path), 'utf8') })), ...sources]
      .filter(({ text }) => /\b(it|test|describe)\.(skip|only|todo)\b|\bTODO\b|\bFIXME\b|\bXXX\b/.test(text))
      .map(({ path }) => path);
    expect(wrong).toEqual([]);
  });

  it('names each mutant in test/invariants.md, and no mutant that there is not', () => {
    const text = readFileSync(join(root, 'test/invariants.md'), 'utf8');
    const name = '[a-z]+(?:-[a-z]+)+';
    const lists = text.matchAll(new RegExp(`\\bmutants?\\s+(${name}(?:,\\s+${name})*)`, 'g'));
    const named = [...lists].flatMap(match => match[1]!.split(/,\s+/));
    expect([...new Set(named)].sort()).toEqual(MUTANTS.map(mutant => mutant.name).sort());
  });

  it('knows the versions of earlier releases only in the replicated machines', () => {
    // Each log begins with the first version, and each node with an incarnation has the oldest.
    const past = Object.entries(VERSIONS).filter(
      ([, version]) => version > VERSIONS.first && version <= OLDEST_VERSION,
    );
    const pattern = new RegExp(`\\bVERSIONS\\.(${past.map(([name]) => name).join('|')})\\b|\\} = VERSIONS\\b`);
    const others = sources.filter(({ path }) => !KNOWS_EARLIER_VERSIONS.some(start => path.startsWith(start)));
    expect(others.filter(({ text }) => pattern.test(text)).map(({ path }) => path)).toEqual([]);
  });

  it('lets no rule of the machine read a meaning into a text', () => {
    const rules = sources.filter(({ path }) => path.startsWith('src/queue/rules/'));
    const translation = /\b(isRetried|reports[A-Z]\w*|roleOf)\(|\bREVOKED\b/;
    expect(rules.filter(({ text }) => translation.test(text)).map(({ path }) => path)).toEqual([]);
  });

  // Any run would notice a mutant that throws a ReferenceError.
  it('has each name that a mutant uses', () => {
    const keywords = 'true false null if else return const let for of new try catch as break continue'.split(' ');
    const unknown = MUTANTS.flatMap(mutant => {
      const patches = [mutant, ...(mutant.also ?? [])];
      const added = patches.map(({ replace }) => replace).join('\n');
      return patches.flatMap(({ file, replace }) => {
        const known = new Set(withoutComments(readFileSync(join(root, file), 'utf8')).match(/\w+/g));
        const isDeclared = (name: string): boolean =>
          new RegExp(`(const|let|import) [^=;]*\\b${name}\\b|\\b${name}([\\w, ]*\\)? =>|\\??:)`).test(added);
        return (
          withoutComments(replace)
            .replace(/'[^']*'/g, '')
            .match(/(?<![.#\w])[a-z_]\w*/gi) ?? []
        )
          .filter(name => !known.has(name) && !keywords.includes(name) && !(name in globalThis) && !isDeclared(name))
          .map(name => `${mutant.name}: ${name}`);
      });
    });
    expect(unknown).toEqual([]);
  });

  it('has each text that a mutant replaces exactly once', () => {
    const patches = MUTANTS.flatMap(mutant => [mutant, ...(mutant.also ?? [])]);
    const wrong = patches.filter(({ file, find }) => readFileSync(join(root, file), 'utf8').split(find).length !== 2);
    expect(wrong.map(({ file, find }) => `${file}: ${find}`)).toEqual([]);
  });

  it('records quick seeds and existing tests, for mutants that exist', () => {
    const wrong = [...readFinds()].filter(
      ([name, find]) =>
        !MUTANTS.some(mutant => mutant.name === name) ||
        find.seconds > FIND_SECONDS_MAX ||
        ('file' in find && !existsSync(join(root, find.file))),
    );
    expect(wrong).toEqual([]);
  });

  it('cites only rules that docs/develop/design.md has as headings', () => {
    const text = readFileSync(join(root, 'docs/develop/design.md'), 'utf8');
    const rules = new Set([...text.matchAll(/^#+ (R\d+)\. /gm)].map(match => match[1]!));
    const tests = filesBelow('test', '.ts').map(path => ({ path, text: readFileSync(join(root, path), 'utf8') }));
    const wrong = [...sources, ...tests].flatMap(({ path, text: source }) =>
      [...source.matchAll(/\bR\d+\b|\bADR\b|\bDESIGN\b/g)]
        .filter(match => !rules.has(match[0]))
        .map(match => `${path} cites ${match[0]}`),
    );
    expect(wrong).toEqual([]);
  });
});
