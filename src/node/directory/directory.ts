import { DN, EqualityFilter, OrFilter } from 'ldapts';
import { type DirectoryEntry, LOCK_ATTRIBUTES } from '../../broker/access/directory/entry.ts';
import { GroupSearch } from '../../broker/access/directory/group-search.ts';
import { refusalText } from '../../broker/access/directory/refusal.ts';
import { nameInDirectory } from '../../broker/access/directory/user-pattern.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { type Result, succeeded } from '../../lib/result.ts';
import type { LdapConfig } from '../config/ldap-options.ts';
import { readAuthorities } from '../tls/pem.ts';
import { DirectoryConnection, resultCode } from './connection.ts';
import { NoAnswer } from './no-answer.ts';

/** The maximum number of connections that check passwords, each for one login at a time. Further logins wait. */
const CHECKS_MAX = 16;
/** The maximum number of searches without an answer. OpenLDAP closes a connection with more than 100 (`conn_max_pending`). */
const SEARCHES_MAX = 32;
/** Idle connections are closed after this time, because firewalls forget them after some minutes and drop later packets. */
const IDLE_MS = 60_000;
/** After a failure, logins are refused without a request for this time. Then the servers are tried again. */
const PAUSE_MS = 1_000;
/** If the directory takes longer, other sources of users are asked in the meantime. */
const FALLBACK_TIMEOUT_MS = 250;
/** The maximum number of names in one search for their groups. */
const NAMES_PER_SEARCH = 50;

/** Result codes of a search for a missing entry: noSuchObject, invalidDNSyntax. */
const NOT_FOUND: readonly (number | undefined)[] = [32, 34];
export interface DirectoryDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The LDAP servers of a directory. Finds users and their groups, and checks passwords. Rejects with `NoAnswer`. */
export class Directory {
  readonly config: LdapConfig;
  readonly #deps: DirectoryDependencies;
  readonly #checks = new Turns(CHECKS_MAX);
  readonly #searches = new Turns(SEARCHES_MAX);
  /** Idle connections for passwords. */
  #idle: DirectoryConnection[] = [];
  /** The connection that reads entries. */
  #reader: DirectoryConnection | undefined;
  /** Counts the changes to the next server. */
  #changes = 0;
  #problem: string | undefined;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  #answers = 0;
  #isLate = false;
  #isProbing = false;

  private constructor(config: LdapConfig, deps: DirectoryDependencies) {
    this.config = config;
    this.#deps = deps;
  }

  static async open(config: LdapConfig, deps: DirectoryDependencies): Promise<Result<Directory, string>> {
    const { authorityFile } = config;
    const authorities =
      authorityFile === '' ? succeeded([]) : await readAuthorities('ldap.authorityFile', authorityFile);
    return authorities.ok ? succeeded(new Directory(config, deps)) : authorities;
  }

  /** Why the last request had no answer. */
  get trouble(): string | undefined {
    return this.#problem;
  }

  /** Resolves when the directory delays logins for longer than usual. */
  late(): Promise<void> {
    if (this.#isLate) return Promise.resolve();
    const before = this.#answers;
    return new Promise(resolve => {
      this.#deps.clock.after(FALLBACK_TIMEOUT_MS, () => {
        this.#isLate ||= this.#answers === before;
        resolve();
      });
    });
  }

  /** Returns the entries of the user with this name: none if the user does not exist, several if the name is not unique. */
  async findUser(user: string): Promise<readonly DirectoryEntry[]> {
    const { userDnPattern, dnLookupAttribute: attribute, dnLookupBase } = this.config;
    const name = nameInDirectory(userDnPattern, user);
    const written = 'parts' in name ? new DN().addRDNs([...name.parts]).toString() : name.text;
    const attributes = [...LOCK_ATTRIBUTES];
    if (attribute === '') return this.#search(written, { scope: 'base', attributes });
    return this.#search(dnLookupBase, {
      scope: 'sub',
      filter: new EqualityFilter({ attribute, value: written }),
      attributes,
    });
  }

  /** Whether this node can read the entry. */
  async shows(name: string): Promise<boolean> {
    return (await this.#search(name, { scope: 'base', attributes: ['1.1'] })).length > 0;
  }

  /** Returns the groups of an entry, including nested groups. */
  async findGroups(entry: string): Promise<GroupSearch> {
    const { groupLookupBase, groupMemberAttribute: attribute } = this.config;
    const search = new GroupSearch(entry);
    while (search.next.length > 0) {
      const found: Promise<DirectoryEntry[]>[] = [];
      for (let at = 0; at < search.next.length; at += NAMES_PER_SEARCH) {
        const names = search.next.slice(at, at + NAMES_PER_SEARCH);
        const filter = new OrFilter({ filters: names.map(value => new EqualityFilter({ attribute, value })) });
        found.push(this.#search(groupLookupBase, { scope: 'sub', filter, attributes: ['1.1'] }));
      }
      search.found((await Promise.all(found)).flat().map(({ name }) => name));
    }
    return search;
  }

  /** Returns why the directory refuses the password, or undefined. Directories accept an empty one, so it must not be checked. */
  checkPassword(entry: string, password: string): Promise<string | undefined> {
    return this.#checks.take(() =>
      this.#asked(
        () => this.#idle.pop() ?? this.#connect(),
        async connection => {
          try {
            await connection.bind(entry, password);
            return undefined;
          } catch (error) {
            if (resultCode(error) === undefined) throw error;
            return refusalText((error as Error).message);
          } finally {
            if (connection.isOpen) this.#idle.push(connection);
          }
        },
      ),
    );
  }

  /** Checks whether a directory that did not answer is available again. */
  probe(): void {
    if (this.#problem === undefined || this.#isProbing) return;
    this.#isProbing = true;
    // Every server shows the entry without a name (RFC 4512, section 5.1).
    this.shows('').then(
      () => (this.#isProbing = false),
      () => (this.#isProbing = false),
    );
  }

  /** Closes idle connections. */
  closeIdle(): void {
    const sinceMs = this.#deps.clock.monotonicMs() - IDLE_MS;
    for (const connection of this.#idle) if (connection.isIdleSince(sinceMs)) connection.close();
    this.#idle = this.#idle.filter(({ isOpen }) => isOpen);
    if (this.#reader?.isIdleSince(sinceMs)) this.#reader.close();
  }

  close(): void {
    for (const connection of this.#idle) connection.close();
    this.#reader?.close();
  }

  #search(base: string, options: Parameters<DirectoryConnection['search']>[1]): Promise<DirectoryEntry[]> {
    return this.#searches.take(() =>
      this.#asked(
        () => this.#openReader(),
        async connection => {
          try {
            return await connection.search(base, options);
          } catch (error) {
            if (NOT_FOUND.includes(resultCode(error))) return [];
            throw error;
          }
        },
      ),
    );
  }

  /** Sends a request to one server after another until one answers. */
  async #asked<Value>(
    take: () => DirectoryConnection,
    use: (connection: DirectoryConnection) => Promise<Value>,
  ): Promise<Value> {
    let fault = '';
    // A server may close an idle connection at the moment of its next use.
    let mayRepeat = true;
    for (let left = this.config.servers.length; left > 0;) {
      if (this.#deps.clock.monotonicMs() < this.#pausedUntilMs) throw new NoAnswer(this.#problem!);
      const changes = this.#changes;
      try {
        const value = await use(await take().opened);
        this.#answered();
        return value;
      } catch (error) {
        if (!(error instanceof NoAnswer)) {
          this.#answered();
          throw error;
        }
        fault = error.message;
        if (mayRepeat && !error.isLate) mayRepeat = false;
        else left--;
        this.#changeServer(changes);
      }
    }
    this.#failed(fault);
    throw new NoAnswer(fault);
  }

  #answered(): void {
    this.#answers++;
    this.#isLate = false;
    if (this.#problem === undefined) return;
    this.#problem = undefined;
    this.#deps.logger.info({}, 'the directory answers again');
  }

  #failed(fault: string): void {
    if (this.#problem === undefined) this.#deps.logger.warn({}, `the directory does not answer: ${fault}`);
    this.#problem = fault;
    this.#isLate = true;
    this.#pausedUntilMs = this.#deps.clock.monotonicMs() + PAUSE_MS;
  }

  /** Selects the next server, unless another request has done so. */
  #changeServer(changes: number): void {
    if (changes !== this.#changes) return;
    this.#changes++;
    this.close();
    this.#idle = [];
  }

  #openReader(): DirectoryConnection {
    if (this.#reader?.isOpen) return this.#reader;
    const { userDn, password } = this.config.dnLookupBind;
    this.#reader = this.#connect(userDn === '' ? undefined : { userDn, password });
    return this.#reader;
  }

  #connect(account?: { readonly userDn: string; readonly password: string }): DirectoryConnection {
    const { servers, port, timeoutMs, useTls, useStartTls, authorityFile } = this.config;
    const options = { port, timeoutMs, useTls, useStartTls, authorityFile, account };
    return new DirectoryConnection({ host: servers[this.#changes % servers.length]!, ...options }, this.#deps.clock);
  }
}

/** Runs a limited number of tasks at a time. Further ones wait. */
class Turns {
  readonly #countMax: number;
  readonly #waiting: (() => void)[] = [];
  #running = 0;

  constructor(countMax: number) {
    this.#countMax = countMax;
  }

  async take<Value>(task: () => Promise<Value>): Promise<Value> {
    if (this.#running >= this.#countMax) await new Promise<void>(resolve => this.#waiting.push(resolve));
    else this.#running++;
    try {
      return await task();
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#running--;
      else next();
    }
  }
}
