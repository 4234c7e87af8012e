import { createHmac, randomBytes } from 'node:crypto';
import type { AccessView } from '../../broker/access/access-control.ts';
import { type DirectoryEntry, isLockedByFailures, lockReasonOf } from '../../broker/access/directory/entry.ts';
import { GROUPS_MAX, rightsOf } from '../../broker/access/directory/group-search.ts';
import { overdueUsers } from '../../broker/access/directory/overdue.ts';
import type { IdentitySource, LoginExplanation, LoginStep } from '../../broker/access/identity-source.ts';
import type { Result } from '../../broker/port/broker.ts';
import type { BrokerError } from '../../broker/port/broker-error.ts';
import { CERTIFIED, type Credentials, type Identity } from '../../broker/port/identity.ts';
import { NAME_BYTES_MAX } from '../../broker/port/names.ts';
import { ExpiringCache } from '../../lib/brief-memory.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { failed, succeeded } from '../../lib/result.ts';
import type { Directory } from './directory.ts';
import { DirectoryIdentity, DirectoryUser } from './directory-identity.ts';
import { NoAnswer } from './no-answer.ts';

/** How long the directory's answer to a login is cached. */
const ANSWER_LIFE_MS = 15_000;
/** If the directory does not answer, a login that it accepted within this time is accepted again. */
const ACCEPTED_LIFE_MS = 60 * 60_000;
/** Up to two rechecks pass before a login ends, so entries are read this much earlier. */
const LEAD_MS = 2_000;
/** The maximum number of cached answers and users. Beyond it the oldest are dropped. */
const ANSWERS_MAX = 20_000;
/** The maximum number of entries of connected users that are read at the same time. */
const READERS = 8;

export interface DirectoryUsersDependencies {
  readonly directory: Directory;
  /** The stored users, whose rights apply to the members of groups. */
  readonly access: AccessView;
  readonly clock: Clock;
  readonly logger: Logger;
}

type RefusalFacts = Pick<Extract<BrokerError, { code: 'login-refused' }>, 'isProven' | 'isLocked'>;

/** Users of a directory (LDAP), with the rights of stored users. */
export class DirectoryUsers implements IdentitySource {
  readonly #deps: DirectoryUsersDependencies;
  /** The key for digests of passwords, which exist only in memory. */
  readonly #key = randomBytes(32);
  readonly #answers = new ExpiringCache<Promise<Result<Identity>>>(ANSWER_LIFE_MS, ANSWERS_MAX);
  /** Logins that are accepted again if the directory does not answer, because gRPC and HTTP clients log in for each request. */
  readonly #accepted = new ExpiringCache<DirectoryIdentity>(ACCEPTED_LIFE_MS, ANSWERS_MAX);
  /** Users that the directory has accepted. */
  readonly #users = new ExpiringCache<DirectoryUser>(ACCEPTED_LIFE_MS, ANSWERS_MAX);
  /** Connected users whose entries must be read again. */
  #overdue: DirectoryUser[] = [];
  #readers = 0;
  /** Whether the directory hides the base entry of the users or groups. */
  #isBlind = false;

  constructor(deps: DirectoryUsersDependencies) {
    this.#deps = deps;
  }

  identify({ user, proof, origin = 'directory' }: Credentials): Promise<Result<Identity> | undefined> {
    if (user === undefined || origin !== 'directory') return Promise.resolve(undefined);
    // Directories accept an empty password for every user (RFC 4513, section 5.1.2).
    if (proof === '') return Promise.resolve(refused(`user '${user}' - blank password`));
    const nowMs = this.#deps.clock.monotonicMs();
    const key = createHmac('sha256', this.#key)
      .update(JSON.stringify([user, proof === CERTIFIED ? null : proof]))
      .digest('base64');
    const known = this.#answers.get(key, nowMs);
    if (known !== undefined) return known;
    const answer = this.#answer(key, { user, proof });
    this.#answers.set(key, answer, nowMs);
    void answer.then(result => {
      if (!result.ok && result.error.code === 'unavailable') this.#answers.delete(key);
    });
    return answer;
  }

  late(): Promise<void> {
    return this.#deps.directory.late();
  }

  /** Reads the entries of these users again after `checkIntervalMs`. Must be called about every second. */
  recheck(connected: Iterable<Identity>): void {
    const { clock, directory } = this.#deps;
    const nowMs = clock.monotonicMs();
    directory.closeIdle();
    directory.probe();
    if (this.#overdue.length > 0 || this.#readers > 0) return;
    const users = new Set<DirectoryUser>();
    for (const identity of connected) if (identity instanceof DirectoryIdentity) users.add(identity.user);
    this.#overdue = overdueUsers(users, { intervalMs: directory.config.checkIntervalMs - LEAD_MS, nowMs });
    while (this.#readers < READERS && this.#overdue.length > 0) void this.#readOverdue();
  }

  async #readOverdue(): Promise<void> {
    this.#readers++;
    try {
      for (let user = this.#overdue.shift(); user !== undefined; user = this.#overdue.shift()) await this.#check(user);
    } catch {
      // The directory does not answer. Its users stay connected, and their entries are read later.
      this.#overdue = [];
    } finally {
      this.#readers--;
    }
  }

  /** Ends the login of a connected user if the directory no longer accepts it. */
  async #check(user: DirectoryUser): Promise<void> {
    const reason = await this.#readAgain(user);
    if (reason === undefined) return;
    this.#deps.logger.info({}, `the login of user '${user.name}' ends: ${reason}`);
    user.hasEnded = true;
    this.#users.delete(user.name);
    this.#answers.clear();
  }

  /** Updates the rights of a connected user. Returns a reason if the directory no longer accepts the user. */
  async #readAgain(user: DirectoryUser): Promise<string | undefined> {
    const entry = await this.#find(user.name);
    const lock = entry.ok ? this.#lockOf(user.name, entry.value) : undefined;
    if (lock !== undefined) return lock;
    const rights = entry.ok ? await this.#readRights(user.name, entry.value) : entry;
    if (!rights.ok) {
      await this.#checkSight();
      return rights.error;
    }
    this.#keep(user, rights.value);
    return undefined;
  }

  /** Throws if the directory shows nothing at all, for example during a restore, because that must not end all logins. */
  async #checkSight(): Promise<void> {
    const { directory, logger } = this.#deps;
    const { groupLookupBase, dnLookupBase } = directory.config;
    const base = groupLookupBase || dnLookupBase;
    const wasBlind = this.#isBlind;
    this.#isBlind = base !== '' && !(await directory.shows(base));
    if (!this.#isBlind) return;
    const text = `the directory does not show ${base}`;
    if (!wasBlind) logger.warn({}, `${text}, so users that are missing there stay connected`);
    throw new NoAnswer(text);
  }

  async explainLogin(user: string, password: string | undefined): Promise<LoginExplanation> {
    const { access, clock, directory } = this.#deps;
    const steps: LoginStep[] = [];
    const step = (name: string, result: string, isRight: boolean): boolean => {
      steps.push({ name, result, isRight });
      return isRight;
    };
    let rights: readonly string[] = [];
    try {
      const entry = await this.#find(user);
      if (!entry.ok) step('found as', entry.error, false);
      else {
        step('found as', entry.value.name, true);
        if (password !== undefined) {
          const fault = password === '' ? 'it is empty' : await directory.checkPassword(entry.value.name, password);
          step('password', fault ?? 'right', fault === undefined);
        }
        const lock = lockReasonOf(entry.value, clock.wallMs());
        const state = isLockedByFailures(entry.value)
          ? 'locked after wrong passwords; new logins may be refused'
          : 'in use';
        step('account', lock ?? state, lock === undefined);
        const { groups, users } = await this.#findRights(user, entry.value);
        if (groups !== undefined) step('groups', groups.join('; ') || 'none', true);
        if (!users.ok) step('rights', users.error, false);
        else {
          const missing = users.value.filter(name => access.user(name) === undefined);
          const text = missing.length === 0 ? '' : `; there is no stored user ${missing.join(', ')}`;
          if (step('rights of', `${users.value.join(', ')}${text}`, missing.length < users.value.length))
            rights = users.value;
        }
      }
    } catch (error) {
      step('directory', (error as Error).message, false);
    }
    return { method: 'ldap', steps, rights };
  }

  async #answer(key: string, login: { readonly user: string; readonly proof: Credentials['proof'] }) {
    const { clock, directory } = this.#deps;
    const before = this.#accepted.get(key, clock.monotonicMs());
    const entering = this.#enter(login.user, login.proof).then(result => {
      if (result.ok) this.#accepted.set(key, result.value, clock.monotonicMs());
      else if (result.error.code === 'login-refused') this.#accepted.delete(key);
      return result;
    });
    if (before === undefined) return entering;
    const result = directory.trouble === undefined ? await entering : undefined;
    if (result?.ok || result?.error.code === 'login-refused') return result;
    const isStillKnown = before.user === this.#users.get(login.user, clock.monotonicMs());
    return isStillKnown ? ({ ok: true, value: before } as const) : entering;
  }

  async #enter(name: string, proof: Credentials['proof']): Promise<Result<DirectoryIdentity>> {
    const { access, clock, directory } = this.#deps;
    try {
      const entry = await this.#find(name);
      if (!entry.ok) return this.#shutOut(name, entry.error);
      const lock = this.#lockOf(name, entry.value);
      // Some directories refuse the correct password of a locked user.
      if (lock !== undefined) this.#users.delete(name);
      if (proof !== CERTIFIED) {
        const fault = await directory.checkPassword(entry.value.name, proof);
        if (fault !== undefined) return refused(`the directory refuses the password of user '${name}': ${fault}`);
      }
      if (lock !== undefined) return refused(lock, { isProven: true, isLocked: true });
      const rights = await this.#readRights(name, entry.value);
      if (!rights.ok) return this.#shutOut(name, rights.error, { isProven: true });
      const user = this.#users.get(name, clock.monotonicMs()) ?? new DirectoryUser(name);
      this.#keep(user, rights.value);
      return { ok: true, value: new DirectoryIdentity(user, access) };
    } catch (error) {
      if (!(error instanceof NoAnswer)) this.#deps.logger.warn({ err: error }, 'the directory refuses a request');
      return failed({ code: 'unavailable', text: 'the LDAP directory does not answer' });
    }
  }

  /** Returns the entry of a user, or why there is no login for this name. */
  async #find(name: string): Promise<Result<DirectoryEntry, string>> {
    if (/\p{Cc}/u.test(name) || name.trim() !== name || name === '' || Buffer.byteLength(name) > NAME_BYTES_MAX) {
      return failed('the directory has no users with such names');
    }
    const [entry, ...others] = await this.#deps.directory.findUser(name);
    if (entry === undefined) return failed(`the directory has no user '${name}'`);
    return others.length === 0 ? succeeded(entry) : failed(`the directory has ${others.length + 1} users '${name}'`);
  }

  #lockOf(name: string, entry: DirectoryEntry): string | undefined {
    const lock = lockReasonOf(entry, this.#deps.clock.wallMs());
    return lock && `user '${name}': ${lock}`;
  }

  /** Returns the stored users whose rights apply to the entry, or the reason if there are none. */
  async #readRights(name: string, entry: DirectoryEntry): Promise<Result<readonly string[], string>> {
    const { access } = this.#deps;
    const { users } = await this.#findRights(name, entry);
    if (!users.ok) return failed(`user '${name}' ${users.error}`);
    if (users.value.some(stored => access.user(stored) !== undefined)) return users;
    return failed(`user '${name}' has no rights: there is no stored user ${users.value.join(', ')}`);
  }

  /** Refuses a user, so earlier logins are not accepted again, either. */
  #shutOut(name: string, reason: string, facts?: RefusalFacts): Result<never> {
    this.#users.delete(name);
    return refused(reason, facts);
  }

  /** Stores that the directory accepts the user, with these rights. */
  #keep(user: DirectoryUser, rights: readonly string[]): void {
    const nowMs = this.#deps.clock.monotonicMs();
    user.setRights(rights);
    user.readMs = nowMs;
    this.#users.set(user.name, this.#users.get(user.name, nowMs) ?? user, nowMs);
  }

  /** Returns the groups of the entry and the stored users whose rights it has, or why there are none. */
  async #findRights(name: string, entry: DirectoryEntry) {
    const { directory } = this.#deps;
    const { rights, groups } = directory.config;
    if (rights === 'users') return { users: succeeded([name]) };
    const search = await directory.findGroups(entry.name);
    const users = rightsOf(search.groups, groups);
    if (search.isTooLarge) return { groups: search.groups, users: failed(`is in more than ${GROUPS_MAX} groups`) };
    return {
      groups: search.groups,
      users: users.length === 0 ? failed('is in no group of "ldap.groups"') : succeeded(users),
    };
  }
}

const refused = (text: string, facts?: RefusalFacts): Result<never> =>
  failed({ code: 'login-refused', text, ...facts });
