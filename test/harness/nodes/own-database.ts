import { execFile, execFileSync, type SpawnOptions, spawn } from 'node:child_process';
import { chownSync, existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { KeyAndCertificate } from '../../../src/cli/server/throw-away-authority.ts';
import type { DatabaseAddress, DatabaseKind } from '../../../src/service-definitions/shovel/database-address.ts';
import { parseDatabaseAddress } from '../../../src/service-definitions/shovel/database-address.ts';
import { OUTBOX, outboxSchema, readerTableOf } from '../../../src/service-definitions/shovel/outbox-schema.ts';
import type { Database } from '../../../src/services/outbox/database.ts';
import { openDatabase } from '../../../src/services/outbox/open-database.ts';
import { valueOrError } from '../results.ts';
import { eventually } from '../waiting.ts';
import { freePort } from './free-port.ts';
import { disown, isAlive, own, signal } from './owned-processes.ts';

const POSTGRESQL = '/usr/lib/postgresql';
/** Directories with the programs of other versions. Without them, Debian's PostgreSQL and MariaDB are used. */
const { POSTGRESQL_BIN, MYSQL_BIN } = process.env;
/** The user of the machine that runs the servers, which refuse to run as root. */
const ACCOUNT = 'nobody';
const PASSWORD = 'secret';

interface Program {
  readonly create: (directory: string) => readonly string[];
  readonly run: (directory: string, port: number) => readonly string[];
  /** Further arguments that turn TLS on, with the files `server.crt` and `server.key` in the directory. */
  readonly withTls: readonly string[];
  /** Ends the server without any preparation, so that it has to recover. PostgreSQL's processes share memory, and must end together. */
  readonly killWith: NodeJS.Signals;
  /** SQL before the password of a new user. */
  readonly password: string;
  readonly uri: (login: string, port: number) => string;
}

export const postgresql = (name: string): string =>
  join(POSTGRESQL_BIN ?? join(POSTGRESQL, readdirSync(POSTGRESQL).sort().at(-1)!, 'bin'), name);

/** The arguments that MariaDB and MySQL share. */
const serverIn = (directory: string, port: number): readonly string[] => [
  ...[`--datadir=${directory}`, `--port=${port}`, '--bind-address=127.0.0.1', `--socket=${join(directory, 'socket')}`],
];

const MARIADB: Program = {
  create: directory => [
    ...['mariadb-install-db', '--no-defaults', `--datadir=${directory}`, '--auth-root-authentication-method=normal'],
    '--skip-test-db',
  ],
  run: (directory, port) => ['mariadbd', '--no-defaults', ...serverIn(directory, port)],
  withTls: ['--ssl-cert=server.crt', '--ssl-key=server.key'],
  killWith: 'SIGKILL',
  password: 'IDENTIFIED BY',
  uri: (login, port) => `mysql://${login}@127.0.0.1:${port}/mysql`,
};

const mysqlIn = (bin: string): Program => ({
  ...MARIADB,
  create: directory => [join(bin, 'mysqld'), '--no-defaults', '--initialize-insecure', `--datadir=${directory}`],
  run: (directory, port) => [join(bin, 'mysqld'), '--no-defaults', '--mysqlx=OFF', ...serverIn(directory, port)],
});

const PROGRAMS: Readonly<Record<DatabaseKind, Program>> = {
  postgresql: {
    create: directory => [postgresql('initdb'), '-D', directory, '-A', 'trust', '-U', 'root', '-E', 'UTF8'],
    run: (directory, port) => [
      ...[postgresql('postgres'), '-D', directory, '-p', String(port), '-k', directory],
      ...['-c', 'listen_addresses=127.0.0.1'],
    ],
    withTls: ['-c', 'ssl=on'],
    killWith: 'SIGQUIT',
    password: 'PASSWORD',
    uri: (login, port) => `postgresql://${login}@127.0.0.1:${port}/postgres`,
  },
  mysql: MYSQL_BIN === undefined ? MARIADB : mysqlIn(MYSQL_BIN),
};

const numberOf = (option: '-u' | '-g'): number => Number(execFileSync('id', [option, ACCOUNT]));

/** Gives the directory to the user that runs the servers, and returns the options for a process of that user. */
export function databaseAccount(directory: string): Pick<SpawnOptions, 'uid' | 'gid' | 'env'> {
  const [uid, gid] = [numberOf('-u'), numberOf('-g')];
  chownSync(directory, uid, gid);
  // The server may not be allowed to write into the directory for temporary files of this user.
  return { uid, gid, env: { ...process.env, TMPDIR: directory } };
}

export const hasDatabase = (kind: DatabaseKind): boolean =>
  existsSync(kind === 'postgresql' ? (POSTGRESQL_BIN ?? POSTGRESQL) : (MYSQL_BIN ?? '/usr/sbin/mariadbd'));

export const hasDatabases = (): boolean => hasDatabase('postgresql') && hasDatabase('mysql');

export const MISSING_DATABASES =
  'PostgreSQL or MariaDB is missing: install the Debian packages postgresql and mariadb-server';

/** A database server with a directory and a port of its own. */
export class OwnDatabase {
  readonly kind: DatabaseKind;
  readonly port: number;
  readonly #program: Program;
  readonly #directory: string;
  #pid = 0;
  #hasTls = false;

  private constructor(kind: DatabaseKind, port: number) {
    this.kind = kind;
    this.port = port;
    this.#program = PROGRAMS[kind];
    this.#directory = mkdtempSync(join(tmpdir(), `${kind}-`));
  }

  static async start(kind: DatabaseKind): Promise<OwnDatabase> {
    const database = new OwnDatabase(kind, await freePort());
    const { create } = database.#program;
    const directory = database.#directory;
    const [command, ...words] = create(directory);
    // Nodes in this process would lose their leases during a synchronous call.
    await promisify(execFile)(command!, words, { ...databaseAccount(directory), cwd: directory });
    await database.run();
    return database;
  }

  /** Starts the server, unless it is running. */
  async run(): Promise<void> {
    const [command, ...words] = this.#program.run(this.#directory, this.port);
    if (this.#hasTls) words.push(...this.#program.withTls);
    await eventually('the database to answer', async () => {
      if (this.#pid === 0 || !isAlive(this.#pid)) {
        const options = { ...databaseAccount(this.#directory), cwd: this.#directory, stdio: 'ignore' } as const;
        this.#pid = spawn(command!, words, options).pid!;
        own(this.#pid);
      }
      const client = await this.connect();
      await client.close();
      return true;
    });
  }

  /** Starts the server again with TLS, and with further files in its directory. */
  async enableTls({ certificate, key }: KeyAndCertificate, more: Readonly<Record<string, string>> = {}): Promise<void> {
    await this.kill();
    for (const [name, text] of Object.entries({ 'server.crt': certificate, 'server.key': key, ...more })) {
      writeFileSync(join(this.#directory, name), text, { mode: 0o600 });
      chownSync(join(this.#directory, name), numberOf('-u'), numberOf('-g'));
    }
    this.#hasTls = true;
    await this.run();
  }

  async kill(): Promise<void> {
    signal(this.#pid, this.#program.killWith);
    await eventually('the database to end', () => !isAlive(this.#pid));
    disown(this.#pid);
  }

  async stop(): Promise<void> {
    await this.kill();
    rmSync(this.#directory, { recursive: true, force: true, maxRetries: 5 });
  }

  uri(login = 'root'): string {
    return this.#program.uri(login, this.port);
  }

  /** The URI for the user of the shovel. */
  get readerUri(): string {
    return this.uri(`warren:${PASSWORD}`);
  }

  /** Creates `warren_outbox`, and the user `warren` with the rights that docs/use/outbox.md names. */
  async createOutbox(): Promise<Database> {
    const connection = await this.connect();
    const schema = outboxSchema(this.kind, OUTBOX);
    // Only PostgreSQL takes several statements at once, and only its statements contain semicolons.
    const statements = this.kind === 'postgresql' ? [schema] : schema.split(';\n').filter(text => text.trim() !== '');
    for (const statement of statements) await connection.query(statement);
    await connection.query(`CREATE USER warren ${this.#program.password} '${PASSWORD}'`);
    await connection.query(`GRANT SELECT, UPDATE, DELETE ON ${OUTBOX} TO warren`);
    await connection.query(`GRANT SELECT, UPDATE ON ${readerTableOf(OUTBOX)} TO warren`);
    return connection;
  }

  /** Throws if the server does not answer. */
  async connect(lost: (reason: string) => void = () => {}): Promise<Database> {
    const opened = await openDatabase(valueOrError(parseDatabaseAddress(this.uri())) as DatabaseAddress, {
      lost,
      woken: () => {},
    });
    if (!opened.ok) throw new Error(opened.error);
    return opened.value;
  }
}
