import { assert, unreachable } from '../../lib/assert.ts';
import { failed } from '../../lib/result.ts';
import { isSame } from '../../lib/same.ts';
import { Pattern } from '../policies/pattern.ts';
import type { Result } from '../port/broker.ts';
import { BUCKETS, bucketOf } from '../records/buckets.ts';
import type { AccessCommand, AccessCommandOf } from './access-commands.ts';
import {
  type AccessRecord,
  keyOf,
  NO_USER_LIMITS,
  NO_VHOST_LIMITS,
  type PermissionRecord,
  permissionKey,
  type TopicPermissionRecord,
  topicPermissionKey,
  type UserRecord,
  userKey,
  type VhostRecord,
  vhostKey,
} from './access-records.ts';

/** Limits of the replicated state. A command that would exceed one is refused. */
const USERS_MAX = 50_000;
const VHOSTS_MAX = 10_000;
const PERMISSIONS_MAX = 100_000;
const PATTERNS_REMEMBERED_MAX = 1_000;

/** Called before records of a bucket change, so that a checkpoint can still copy them (R14). */
export interface AccessObserver {
  beforeAccessChange(bucket: number, before: AccessRecord | undefined, after: AccessRecord | undefined): void;
}

/** The part that only reads. Group 0's machine alone makes changes. */
export type AccessView = Omit<
  AccessControl,
  'apply' | 'put' | 'removePermissionsIn' | 'vhostRemoved' | 'restore' | 'clear'
>;

/** Steps of a deletion are applied by group 0's machine itself. */
type ChangingCommand = Exclude<AccessCommand, { readonly kind: 'continue-vhost-removal' }>;

type RecordCommand = Extract<AccessCommand, { readonly kind: `${'put' | 'set'}-${string}` }>;
const isRecordCommand = (command: AccessCommand): command is RecordCommand => /^(put|set)-/.test(command.kind);

const DONE: Result<void> = { ok: true, value: undefined };

const COUNT_MAX: Readonly<Record<AccessRecord['kind'], number>> = {
  user: USERS_MAX,
  vhost: VHOSTS_MAX,
  permission: PERMISSIONS_MAX,
  'topic-permission': PERMISSIONS_MAX,
};

/** Users, virtual hosts, permissions and limits, as group 0 stores them. They change only in the order of the log. */
export class AccessControl {
  readonly #observer: AccessObserver;
  readonly #buckets: Map<string, AccessRecord>[] = Array.from({ length: BUCKETS }, () => new Map());
  readonly #counts: Record<AccessRecord['kind'], number> = { user: 0, vhost: 0, permission: 0, 'topic-permission': 0 };
  readonly #leaving = new Set<string>();
  /** The keys of permissions by the key of the user or virtual host with which they are deleted. */
  readonly #dependents = new Map<string, Set<string>>();
  /** Compiled patterns, shared by all connections. Not part of the state. */
  readonly #patterns = new Map<string, Pattern | undefined>();
  #version = 0;

  constructor(observer: AccessObserver) {
    this.#observer = observer;
  }

  // ---- Reading ----

  /** Changes with the state, so that callers can cache their answers. */
  get version(): number {
    return this.#version;
  }

  user(user: string): UserRecord | undefined {
    return this.#get(userKey(user)) as UserRecord | undefined;
  }

  vhost(vhost: string): VhostRecord | undefined {
    return this.#get(vhostKey(vhost)) as VhostRecord | undefined;
  }

  permission(user: string, vhost: string): PermissionRecord | undefined {
    if (this.#leaving.has(vhost)) return undefined;
    return this.#get(permissionKey(user, vhost)) as PermissionRecord | undefined;
  }

  topicPermission(user: string, vhost: string, exchange: string): TopicPermissionRecord | undefined {
    if (this.#counts['topic-permission'] === 0 || this.#leaving.has(vhost)) return undefined;
    return this.#get(topicPermissionKey(user, vhost, exchange)) as TopicPermissionRecord | undefined;
  }

  /** In ascending order of names. */
  users(): UserRecord[] {
    return this.#list('user');
  }

  vhosts(): VhostRecord[] {
    return this.#list('vhost');
  }

  permissions(): PermissionRecord[] {
    return this.#list('permission').filter(({ vhost }) => !this.#leaving.has(vhost));
  }

  topicPermissions(): TopicPermissionRecord[] {
    return this.#list('topic-permission').filter(({ vhost }) => !this.#leaving.has(vhost));
  }

  /** Undefined for an invalid pattern, which an earlier release may have accepted. It permits nothing. */
  pattern(text: string): Pattern | undefined {
    if (this.#patterns.has(text)) return this.#patterns.get(text);
    if (this.#patterns.size >= PATTERNS_REMEMBERED_MAX) this.#patterns.clear();
    const parsed = Pattern.parse(text);
    const pattern = parsed.ok ? parsed.value : undefined;
    this.#patterns.set(text, pattern);
    return pattern;
  }

  /** Whether the command would change nothing. */
  has(command: AccessCommand): boolean {
    const asked = isRecordCommand(command) ? this.#requestedRecord(command) : undefined;
    return asked?.ok === true && isSame(this.#get(keyOf(asked.value)), asked.value);
  }

  #requestedRecord(command: RecordCommand): Result<AccessRecord> {
    switch (command.kind) {
      case 'put-vhost':
        return this.#requestedVhost(command);
      case 'put-user':
        return this.#userRecordFor(command);
      case 'set-permissions': {
        const { user, vhost, configure, write, read } = command;
        return this.#missing(user, vhost) ?? found({ kind: 'permission', user, vhost, configure, write, read });
      }
      case 'set-topic-permissions': {
        const { user, vhost, exchange, write, read } = command;
        return this.#missing(user, vhost) ?? found({ kind: 'topic-permission', user, vhost, exchange, write, read });
      }
      case 'set-vhost-limits': {
        const record = this.vhost(command.vhost);
        return record === undefined ? noVhost(command.vhost) : found({ ...record, limits: command.limits });
      }
      case 'set-user-limits': {
        const record = this.user(command.user);
        return record === undefined ? noUser(command.user) : found({ ...record, limits: command.limits });
      }
      default:
        return unreachable(command);
    }
  }

  /** Virtual hosts that are being deleted. */
  leavingVhosts(): readonly string[] {
    return this.#leaving.size === 0 ? NOBODY : [...this.#leaving].sort();
  }

  /** The records of a bucket in ascending order of keys, which is the same on every replica. */
  inBucket(bucket: number): AccessRecord[] {
    const records = this.#buckets[bucket]!;
    return [...records.keys()].sort().map(key => records.get(key)!);
  }

  // ---- Changing ----

  apply(command: ChangingCommand): Result<void> {
    if (isRecordCommand(command)) {
      const asked = this.#requestedRecord(command);
      return asked.ok ? this.put(asked.value) : asked;
    }
    switch (command.kind) {
      case 'delete-vhost':
        return this.#deleteVhost(command.vhost);
      case 'delete-user':
        return this.#deleteUser(command.user);
      case 'clear-permissions': {
        const missing = this.#missing(command.user, command.vhost);
        if (missing === undefined) this.#remove(permissionKey(command.user, command.vhost));
        return missing ?? DONE;
      }
      case 'clear-topic-permissions': {
        const { user, vhost, exchange } = command;
        const missing = this.#missing(user, vhost);
        if (missing !== undefined) return missing;
        if (exchange !== undefined) this.#remove(topicPermissionKey(user, vhost, exchange));
        else this.#removeAll(this.#topicPermissionsOf(user, vhost).map(keyOf));
        return DONE;
      }
      default:
        return unreachable(command);
    }
  }

  /**
   * Removes permissions in a virtual host that is being deleted: all if there are at most `count`, otherwise those of one bucket. The
   * choice must not depend on the order of insertion, which a restored replica does not know. Returns the number of removed permissions.
   */
  removePermissionsIn(vhost: string, count: number): number {
    let keys = [...(this.#dependents.get(vhostKey(vhost)) ?? [])];
    if (keys.length > count) {
      const bucket = keys.reduce((least, key) => Math.min(least, bucketOf(key)), BUCKETS);
      keys = keys.filter(key => bucketOf(key) === bucket);
    }
    this.#removeAll(keys);
    return keys.length;
  }

  /** Called when the topology contains nothing of the virtual host any more. */
  vhostRemoved(vhost: string): void {
    assert(!this.#dependents.has(vhostKey(vhost)), () => `vhost ${vhost} still has permissions`);
    this.#remove(vhostKey(vhost));
    this.#leaving.delete(vhost);
  }

  // ---- Restoring from a checkpoint or snapshot ----

  clear(): void {
    for (const records of this.#buckets) records.clear();
    for (const kind of Object.keys(this.#counts) as AccessRecord['kind'][]) this.#counts[kind] = 0;
    this.#leaving.clear();
    this.#dependents.clear();
    this.#version++;
  }

  restore(record: AccessRecord): void {
    const key = keyOf(record);
    this.#buckets[bucketOf(key)]!.set(key, record);
    this.#indexRecord(key, record);
    if (record.kind === 'vhost' && record.isLeaving) this.#leaving.add(record.vhost);
    this.#version++;
  }

  // ---- Inside ----

  #requestedVhost({ vhost, description, tags }: AccessCommandOf<'put-vhost'>): Result<AccessRecord> {
    const existing = this.vhost(vhost);
    if (existing?.isLeaving) return failed({ code: 'unavailable', text: `vhost '${vhost}' is being deleted` });
    const limits = existing?.limits ?? NO_VHOST_LIMITS;
    const firstQueue = existing?.firstQueue ?? 0;
    return found({ kind: 'vhost', vhost, description, tags, limits, isLeaving: false, firstQueue });
  }

  /** The permissions in the virtual host end at once, and are removed step by step. */
  #deleteVhost(vhost: string): Result<void> {
    const record = this.vhost(vhost);
    if (record === undefined) return noVhost(vhost);
    if (record.isLeaving) return DONE;
    this.#leaving.add(vhost);
    return this.put({ ...record, isLeaving: true });
  }

  #userRecordFor({ user, mustBeNew, password, tags }: AccessCommandOf<'put-user'>): Result<AccessRecord> {
    const existing = this.user(user);
    if (existing !== undefined && mustBeNew) return failed({ code: 'exists', text: `user '${user}' already exists` });
    return found({
      kind: 'user',
      user,
      password: password === 'none' ? undefined : (password ?? existing?.password),
      tags: tags ?? existing?.tags ?? [],
      limits: existing?.limits ?? NO_USER_LIMITS,
    });
  }

  #deleteUser(user: string): Result<void> {
    if (this.user(user) === undefined) return noUser(user);
    this.#removeAll(this.#dependents.get(userKey(user)) ?? []);
    this.#remove(userKey(user));
    return DONE;
  }

  #missing(user: string, vhost: string): Result<never> | undefined {
    if (this.vhost(vhost)?.isLeaving !== false) return noVhost(vhost);
    return this.user(user) === undefined ? noUser(user) : undefined;
  }

  #get(key: string): AccessRecord | undefined {
    return this.#buckets[bucketOf(key)]!.get(key);
  }

  /** Stores a record, and only checks the number of records of its kind. */
  put(record: AccessRecord): Result<void> {
    const key = keyOf(record);
    const bucket = bucketOf(key);
    const records = this.#buckets[bucket]!;
    const existing = records.get(key);
    if (isSame(existing, record)) return DONE;
    if (existing === undefined) {
      const countMax = COUNT_MAX[record.kind];
      if (this.#counts[record.kind] >= countMax) {
        return failed({
          code: 'invalid',
          text: `there are ${countMax} records of kind '${record.kind}'; no more can be added`,
        });
      }
      this.#indexRecord(key, record);
    }
    this.#observer.beforeAccessChange(bucket, existing, record);
    records.set(key, record);
    this.#version++;
    return DONE;
  }

  /** In ascending order of keys, so that a restored replica reports the same changes as the others. */
  #removeAll(keys: Iterable<string>): void {
    for (const key of [...keys].sort()) this.#remove(key);
  }

  #remove(key: string): void {
    const bucket = bucketOf(key);
    const record = this.#buckets[bucket]!.get(key);
    if (record === undefined) return;
    this.#observer.beforeAccessChange(bucket, record, undefined);
    this.#buckets[bucket]!.delete(key);
    this.#counts[record.kind]--;
    for (const dependency of dependenciesOf(record)) {
      const keys = this.#dependents.get(dependency)!;
      keys.delete(key);
      if (keys.size === 0) this.#dependents.delete(dependency);
    }
    this.#version++;
  }

  #indexRecord(key: string, record: AccessRecord): void {
    this.#counts[record.kind]++;
    for (const dependency of dependenciesOf(record))
      this.#dependents.getOrInsertComputed(dependency, () => new Set()).add(key);
  }

  #topicPermissionsOf(user: string, vhost: string): TopicPermissionRecord[] {
    return [...(this.#dependents.get(userKey(user)) ?? [])]
      .map(key => this.#get(key)!)
      .filter(record => record.kind === 'topic-permission')
      .filter(record => record.vhost === vhost);
  }

  #list<Kind extends AccessRecord['kind']>(kind: Kind): Extract<AccessRecord, { readonly kind: Kind }>[] {
    return this.#buckets
      .flatMap(records => [...records])
      .filter(([, record]) => record.kind === kind)
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([, record]) => record as Extract<AccessRecord, { readonly kind: Kind }>);
  }
}

const NOBODY: readonly string[] = [];

/** The keys of the user and virtual host that a permission belongs to. */
const dependenciesOf = (record: AccessRecord): string[] =>
  'user' in record && 'vhost' in record ? [userKey(record.user), vhostKey(record.vhost)] : [];

const found = (record: AccessRecord): Result<AccessRecord> => ({ ok: true, value: record });
const noUser = (user: string): Result<never> => failed({ code: 'no-user', user });
const noVhost = (vhost: string): Result<never> => failed({ code: 'no-vhost', vhost });
