import { createHash } from 'node:crypto';
import { JOB_SETTINGS, QUEUE_SETTINGS } from '../../broker/policies/parameter-records.ts';
import { policyPattern } from '../../broker/policies/policy.ts';
import { SECTIONS, type Section } from '../../http-api/definition-sections.ts';
import { longJsonText } from '../../lib/exact-json.ts';
import { isSame } from '../../lib/same.ts';
import { type Entry, entriesOf, isWarren, itemOf } from './moved-definitions.ts';
import type { Definitions } from './other-broker.ts';
import type { PlanRow } from './plan.ts';

/** The results of earlier commands. */
export interface Past {
  readonly broker: string;
  /** The marks of definitions that both sides have had. If such a definition is missing now, it was deleted. */
  readonly marks: ReadonlySet<string>;
  /** Whether a `begin` has completed in this direction. */
  readonly hasBegun: boolean;
  /** The virtual host, component and name of each parameter whose work is paused. */
  readonly paused: readonly unknown[];
}

const NAMES = ['vhost', 'component', 'name', 'user', 'exchange', 'source', 'destination', 'destination_type'];
const CONTENT = ['password_hash', 'configure', 'write', 'read', 'pattern', 'definition', 'apply-to', 'value'];
/** Their import changes no existing ones, and messages need them. */
const CONTAINERS: readonly Section[] = ['queues', 'exchanges'];
/** Each broker exports these entries as it has imported them, so an entry that it lacks was not copied. */
const COMPARED: readonly Section[] = ['users', 'permissions', 'parameters', 'policies', 'queues'];
const MARK_LENGTH = 10;
const DIFFERS = 'it differs between the brokers, and stays as it is on both';
const LATER = 'it is not copied: a repeated begin copies only new queues, exchanges and bindings, and what these need';

function markOf({ broker }: Past, section: Section, entry: Entry): string {
  const routing = section === 'bindings' ? [entry.routing_key, Object.entries(entry.arguments ?? {}).sort()] : [];
  const text = longJsonText([broker, section, ...NAMES.map(field => entry[field] ?? ''), routing]);
  return createHash('sha256').update(text).digest('base64url').slice(0, MARK_LENGTH);
}

export const byMark = (document: Definitions, past: Past): ReadonlyMap<string, Entry> =>
  new Map(SECTIONS.flatMap(section => entriesOf(document, section).map(one => [markOf(past, section, one), one])));

/** Release 0.5.0 has recorded nothing, so after its `begin`, each user or permission that `others` lacks may have been deleted. */
export function sharedMarks(own: Definitions, others: Definitions, past: Past): string[] {
  const { users, permissions, topic_permissions } = past.hasBegun && past.marks.size === 0 ? own : ({} as Definitions);
  const there = new Map([...byMark(others, past), ...byMark({ users, permissions, topic_permissions }, past)]);
  return [...new Set([...past.marks, ...[...byMark(own, past).keys()].filter(mark => there.has(mark))])];
}

/** Returns the part of `wanted` that is copied to the broker with the definitions `there`, and the other differences. */
export function missingDefinitions(wanted: Definitions, there: Definitions, past: Past) {
  const present = byMark(there, past);
  const has = (section: Section, entry: Entry): boolean => present.has(markOf(past, section, entry));
  const fresh = Object.fromEntries(
    CONTAINERS.map(kind => [kind, entriesOf(wanted, kind).filter(one => !has(kind, one))]),
  );
  const missing: Record<string, unknown> = { ...wanted };
  const differences: PlanRow[] = [];
  const whyLeft = (section: Section, entry: Entry): string | undefined => {
    const { vhost, name, user, source, destination, destination_type: kind } = entry;
    const isGuest = (section === 'users' ? name : vhost === '/' && user) === 'guest';
    if (isGuest) return "it is not copied: 'guest' is the default administrator";
    if (past.paused.some(key => isSame(key, [vhost, entry.component, name])))
      return 'it is not copied: it is paused here, and would run there';
    // Without its settings, a job queue would delete the jobs that fail.
    const isOfQueue = entry.component === JOB_SETTINGS || entry.component === QUEUE_SETTINGS;
    if (isOfQueue && !has('queues', { vhost, name })) return undefined;
    const isRebuilt =
      section === 'bindings'
        ? !has(`${kind}s` as Section, { vhost, name: destination }) || isIn(fresh, 'exchanges', vhost, source)
        : vhost !== undefined && user === undefined && !has('vhosts', { name: vhost });
    if (section === 'vhosts') return past.hasBegun && !isFor({ vhost: name, pattern: '' }, fresh) ? LATER : undefined;
    if (!isRebuilt && past.marks.has(markOf(past, section, entry))) return 'it is not copied again: it was deleted';
    if (user !== undefined && !has('users', { name: user }) && !isIn(missing, 'users', undefined, user))
      return 'it is not copied: its user is missing';
    if (!past.hasBegun || section === 'bindings' || entry.component === JOB_SETTINGS) return undefined;
    const policy = entry.component === 'operator_policy' ? { ...(entry.value as Entry), vhost } : entry;
    if (!isFor(policy, fresh)) return LATER;
    return isFor(policy, there) ? 'it is not copied: it would also change existing queues or exchanges' : undefined;
  };
  for (const section of SECTIONS.filter(one => !CONTAINERS.includes(one))) {
    missing[section] = entriesOf(wanted, section).flatMap(entry => {
      const mark = markOf(past, section, entry);
      const found = present.get(mark);
      // Every cluster has the virtual host '/', which may lack settings.
      if (found && section === 'vhosts') return isWarren(there) && !past.marks.has(mark) ? filled(found, entry) : [];
      if (found && isSame(contentOf(entry), contentOf(found))) return [];
      const why = found ? DIFFERS : whyLeft(section, entry);
      if (why === undefined) return entry;
      differences.push({ item: itemOf(section, entry), verdict: found ? 'different' : 'left', why });
      return [];
    });
  }
  const isAnyMissing = COMPARED.some(section => entriesOf(missing, section).some(entry => !has(section, entry)));
  return { missing, differences, isAnyMissing };
}

/** Brokers write tags as lists or as strings. */
const contentOf = (entry: Entry) => [CONTENT.map(field => entry[field]), `${entry.tags ?? ''}`, entry.priority];

const isIn = (document: Definitions, section: Section, vhost: unknown, name: unknown): boolean =>
  entriesOf(document, section).some(entry => entry.vhost === vhost && entry.name === name);

/** Returns a virtual host with its own settings, and with those of `other` that it lacks. */
const filled = ({ metadata: _, ...own }: Entry, other: Entry): Entry => ({
  ...other,
  ...Object.fromEntries(Object.entries(own).filter(([, value]) => `${value}` !== '')),
});

/** Whether the entry is a policy that matches a queue or an exchange of the document. */
function isFor({ vhost, pattern, 'apply-to': kind = 'all' }: Entry, document: Definitions): boolean {
  const names = typeof pattern === 'string' ? policyPattern(pattern) : undefined;
  const kinds = CONTAINERS.filter(one => kind === 'all' || (kind === 'exchanges') === (one === 'exchanges'));
  const entries = kinds.flatMap(one => entriesOf(document, one)).filter(entry => entry.vhost === vhost);
  return names?.ok === true && entries.some(({ name }) => names.value.matches(String(name)));
}
