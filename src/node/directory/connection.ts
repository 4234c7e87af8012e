import type { Socket } from 'node:net';
import { Client, type Entry, ResultCodeError, type SearchOptions } from 'ldapts';
import type { DirectoryEntry } from '../../broker/access/directory/entry.ts';
import type { Clock } from '../../lib/clock.ts';
import { tlsOptions } from '../../service-definitions/shovel/tls-options.ts';
import { checkedWith, dial } from '../../services/dial/dial.ts';
import { NoAnswer } from './no-answer.ts';

/**
 * The maximum number of entries in the answer to a search. With more, the node treats the server as unavailable: rights that follow from a
 * part of the groups would be wrong.
 */
const ENTRIES_MAX = 20_000;
/** Entries of one page. Active Directory sends 1,000 at most, and OpenLDAP 500 by default. */
const PAGE_ENTRIES = 500;

export interface ConnectionOptions {
  readonly host: string;
  readonly port: number;
  readonly timeoutMs: number;
  readonly useTls: boolean;
  readonly useStartTls: boolean;
  /** The file with the certificate authorities of the server. Empty for the public ones. */
  readonly authorityFile: string;
  /** The login of the connection. Undefined for an anonymous one. */
  readonly account: { readonly userDn: string; readonly password: string } | undefined;
}

/**
 * Result codes of a server that cannot answer, or only in part. They say nothing about the request: operationsError,
 * timeLimitExceeded, sizeLimitExceeded, strongerAuthRequired, adminLimitExceeded, confidentialityRequired, busy, unavailable.
 */
const NO_ANSWERS: readonly (number | undefined)[] = [1, 3, 4, 8, 11, 13, 51, 52];

const SIZE_LIMIT_EXCEEDED = 4;
const PARTIAL = 'sends only a part of the entries; raise its limit for searches (in OpenLDAP: limits size.prtotal)';

/** Returns the result code of a server that refuses a request (RFC 4511, section 4.1.9). Undefined for other errors. */
export const resultCode = (error: unknown): number | undefined =>
  error instanceof ResultCodeError ? error.code : undefined;

/**
 * One connection to an LDAP server. The library replaces a lost connection with one that has no TLS and no login, and would send the
 * next password over it. This class therefore gives it only one socket.
 */
export class DirectoryConnection {
  readonly host: string;
  /** Resolves when the connection can be used. */
  readonly opened: Promise<DirectoryConnection>;
  readonly #options: ConnectionOptions;
  readonly #clock: Clock;
  readonly #client: Client;
  /** Requests that wait for an answer. */
  readonly #waiting = new Set<(error: NoAnswer) => void>();
  #socket: Socket | undefined;
  #isHandedOver = false;
  #isOpen = true;
  #answeredMs: number;
  /** Resolves after the last paged search. */
  #paging: Promise<unknown> = Promise.resolve();

  constructor(options: ConnectionOptions, clock: Clock) {
    this.host = options.host;
    this.#options = options;
    this.#clock = clock;
    this.#answeredMs = clock.monotonicMs();
    this.#client = new Client({ url: 'ldap://directory', createConnection: () => this.#handOver() });
    this.opened = this.#open();
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  isIdleSince(timeMs: number): boolean {
    return this.#waiting.size === 0 && this.#answeredMs < timeMs;
  }

  /** Logs in. Rejects if the server refuses the name or the password. */
  bind(name: string, password: string): Promise<void> {
    return this.#answered(() => this.#client.bind(name, password));
  }

  async search(base: string, options: SearchOptions): Promise<DirectoryEntry[]> {
    const found = await this.#answered(() => this.#entries(base, options));
    return found.map(({ dn, ...attributes }) => ({
      name: dn,
      attributes: new Map(
        Object.entries(attributes).map(([attribute, values]) => [attribute.toLowerCase(), [values].flat().map(String)]),
      ),
    }));
  }

  /** Asks again page by page if one answer is too small. Such searches take turns, because OpenLDAP has one for each connection. */
  async #entries(base: string, options: SearchOptions): Promise<Entry[]> {
    try {
      const { searchEntries } = await this.#client.search(base, options);
      if (searchEntries.length <= ENTRIES_MAX) return searchEntries;
    } catch (error) {
      if (resultCode(error) !== SIZE_LIMIT_EXCEEDED) throw error;
    }
    const found = this.#paging.then(() => this.#pages(base, options));
    this.#paging = Promise.allSettled([found]);
    return found;
  }

  async #pages(base: string, options: SearchOptions): Promise<Entry[]> {
    const found: Entry[] = [];
    for await (const { searchEntries } of this.#client.searchPaginated(base, {
      ...options,
      paged: { pageSize: PAGE_ENTRIES },
    })) {
      found.push(...searchEntries);
      if (found.length > ENTRIES_MAX) throw new Error(`more than ${ENTRIES_MAX} entries below ${base}`);
    }
    return found;
  }

  close(reason = 'the connection is closed', isLate = false): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#socket?.destroy();
    const { host, port } = this.#options;
    for (const lose of this.#waiting) lose(new NoAnswer(`${host}:${port}: ${reason}`, isLate));
  }

  async #open(): Promise<DirectoryConnection> {
    const { account } = this.#options;
    try {
      await this.#answered(() => this.#connect());
      if (account !== undefined) await this.bind(account.userDn, account.password);
      return this;
    } catch (error) {
      this.close();
      if (error instanceof NoAnswer) throw error;
      const what = account === undefined ? 'StartTLS' : 'the account of "ldap.dnLookupBind"';
      throw new NoAnswer(`${this.host} refuses ${what}: ${(error as Error).message}`);
    }
  }

  /** Returns the server's answer. Rejects with `NoAnswer`, or with an error that has a `resultCode`. */
  #answered<Value>(ask: () => Promise<Value>): Promise<Value> {
    const { timeoutMs } = this.#options;
    return new Promise((resolve, reject) => {
      this.#waiting.add(reject);
      const cancel = this.#clock.after(timeoutMs, () => this.close(`no answer within ${timeoutMs / 1_000} s`, true));
      const end = (): void => {
        cancel();
        this.#waiting.delete(reject);
        this.#answeredMs = this.#clock.monotonicMs();
      };
      ask().then(
        value => {
          end();
          resolve(value);
        },
        (error: Error) => {
          const code = resultCode(error);
          const text = error.message.split('\n').at(-1)!;
          if (code === undefined) this.close(text);
          end();
          const why = code === SIZE_LIMIT_EXCEEDED ? PARTIAL : `${error.name}: ${text}`;
          reject(NO_ANSWERS.includes(code) ? new NoAnswer(`${this.host}: ${why}`) : error);
        },
      );
    });
  }

  async #connect(): Promise<void> {
    const { host, port, timeoutMs, useTls, useStartTls, authorityFile } = this.#options;
    const tls = checkedWith(authorityFile);
    this.#socket = await dial({ host, port, tls: useTls ? tls : undefined }, { timeoutMs });
    this.#socket.once('close', () => this.close());
    if (!this.#isOpen) this.#socket.destroy();
    if (!useStartTls) return;
    const options = await tlsOptions({ host, tls });
    if (!options.ok) throw new Error(options.error);
    await this.#client.startTLS({ ...options.value, host });
  }

  #handOver(): Socket {
    if (this.#socket === undefined || this.#isHandedOver || !this.#isOpen) throw new Error('the connection is lost');
    this.#isHandedOver = true;
    return this.#socket;
  }
}
