import { lookup, Resolver } from 'node:dns/promises';
import { isIP } from 'node:net';
import { type Clock, pause } from '../../lib/clock.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { type Lines, linesOf } from '../../service-definitions/shovel/name-files.ts';

/** The defaults of the system's resolver (resolv.conf(5)). */
const QUERIES = { timeout: 5_000, tries: 2 };
/** The time for which addresses of one family wait for those of the other (RFC 8305, 3). Later ones are tried when they come. */
const OTHER_FAMILY_MS = 50;
/** The files are read again after this time. */
const FILES_MS = 5_000;
/** The maximum number of names that wait for the system's resolver. Further ones fail with the answer of the name server. */
const SYSTEM_WAITING_MAX = 100;
/** The name server has no address for the name. */
const UNKNOWN: ReadonlySet<unknown> = new Set(['ENOTFOUND', 'ENODATA']);

type Addresses = readonly string[];

/** The addresses of a host. `first` has at least one; `later` has those of a family whose answer is still missing, and never rejects. */
export interface FoundAddresses {
  readonly first: Addresses;
  readonly later?: Promise<Addresses>;
}

/** The sources of addresses. Without a field, the machine's own applies. */
export interface NameSources {
  readonly hostsFile?: string;
  readonly resolverFile?: string;
  readonly servers?: readonly string[];
  readonly system?: (name: string) => Promise<Addresses>;
}

/**
 * Finds the addresses of hosts in the file of hosts and at the name servers. The system's resolver would block one of the few threads of
 * Node.js for each slow name, so it gets only the names that these two do not know, one at a time.
 */
export class NameResolver {
  readonly #clock: Pick<Clock, 'after' | 'monotonicMs'>;
  readonly #sources: NameSources;
  readonly #inFlight = new Map<string, Promise<FoundAddresses>>();
  #files: { readonly atMs: number; readonly lines: Promise<readonly Lines[]> } | undefined;
  #system: Promise<unknown> = Promise.resolve();
  #systemWaiting = 0;

  constructor(clock: Pick<Clock, 'after' | 'monotonicMs'>, sources: NameSources = {}) {
    this.#clock = clock;
    this.#sources = sources;
  }

  /** Returns at least one address, or throws. */
  find(host: string): Promise<FoundAddresses> {
    let found = this.#inFlight.get(host);
    if (found === undefined) {
      found = this.#find(host).finally(() => this.#inFlight.delete(host));
      this.#inFlight.set(host, found);
    }
    return found;
  }

  async #find(host: string): Promise<FoundAddresses> {
    const [hosts = [], settings = []] = await this.#readFiles();
    const listed = hosts.flatMap(([address = '', ...names]) =>
      isIP(address) !== 0 && names.includes(host) ? [address] : [],
    );
    if (listed.length > 0) return { first: listed };
    let code: unknown = 'ENOTFOUND';
    for (const name of searchedNames(host, settings)) {
      const answer = await this.#ask(name);
      if (answer.ok) return answer.value;
      code = answer.error;
      if (code === 'ETIMEOUT') break;
    }
    if (code !== 'ETIMEOUT' && this.#systemWaiting < SYSTEM_WAITING_MAX) return { first: await this.#askSystem(host) };
    throw new Error(`the name server has no address for ${host}: ${code}`);
  }

  #readFiles(): Promise<readonly Lines[]> {
    const nowMs = this.#clock.monotonicMs();
    if (this.#files === undefined || nowMs - this.#files.atMs > FILES_MS) {
      const { hostsFile = '/etc/hosts', resolverFile = '/etc/resolv.conf' } = this.#sources;
      this.#files = { atMs: nowMs, lines: Promise.all([hostsFile, resolverFile].map(linesOf)) };
    }
    return this.#files.lines;
  }

  /** Returns the addresses, or the code of an error. */
  async #ask(name: string): Promise<Result<FoundAddresses, string>> {
    // A resolver that has had fast answers shortens its timeout, so each name has its own.
    const resolver = new Resolver(QUERIES);
    if (this.#sources.servers !== undefined) resolver.setServers(this.#sources.servers);
    const codes: string[] = [];
    const known: Addresses[] = [[], []];
    const answers = [resolver.resolve4(name), resolver.resolve6(name)].map(async (asked, i) => {
      known[i] = await asked.catch(({ code }) => {
        codes.push(String(code));
        return [];
      });
    });
    const both = Promise.all(answers);
    await Promise.race(answers);
    await (known.flat().length === 0 ? both : Promise.race([both, pause(this.#clock, OTHER_FAMILY_MS)]));
    const first = known.flat();
    if (first.length === 0) return failed(codes.find(code => !UNKNOWN.has(code)) ?? 'ENOTFOUND');
    return succeeded({ first, later: both.then(() => known.flat().filter(address => !first.includes(address))) });
  }

  #askSystem(host: string): Promise<Addresses> {
    const { system = async name => (await lookup(name, { all: true })).map(({ address }) => address) } = this.#sources;
    this.#systemWaiting++;
    const found = this.#system.then(() => system(host));
    const done = (): void => void this.#systemWaiting--;
    this.#system = found.then(done, done);
    return found;
  }
}

/** The names that the system would try, in its order (`search` and `ndots` in resolv.conf(5)). */
function searchedNames(host: string, settings: Lines): readonly string[] {
  if (host.endsWith('.')) return [host];
  const [, ...domains] = settings.findLast(([key]) => key === 'search' || key === 'domain') ?? [];
  const ndots = settings.flat().findLast(word => /^ndots:\d+$/.test(word)) ?? 'ndots:1';
  const longer = domains.filter(domain => domain !== '.').map(domain => `${host}.${domain}`);
  return host.split('.').length > Number(ndots.slice('ndots:'.length)) ? [host, ...longer] : [...longer, host];
}
