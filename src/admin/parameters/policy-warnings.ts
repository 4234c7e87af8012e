import { durationText, formatCount, messagesText } from '../../broker/operators/problem.ts';
import {
  DEAD_LETTER_EXCHANGE,
  effectiveDefinition,
  type Matched,
  type Setting,
} from '../../broker/policies/effective-settings.ts';
import { jsonText } from '../../broker/policies/json-value.ts';
import { OPERATOR_POLICY, POLICY, POLICY_KINDS } from '../../broker/policies/parameter-records.ts';
import { ALTERNATE_EXCHANGE, asApplied, type Selection } from '../../broker/policies/policies.ts';
import { FEDERATION_SETTING, POLICY_KEYS, settingName } from '../../broker/policies/policy-keys.ts';
import { DEFAULT_EXCHANGE } from '../../broker/port/names.ts';
import type { FieldValue } from '../../message/field-table.ts';
import type { GivenValue } from './explained-settings.ts';
import type { Effect, Side } from './policy-effects.ts';
import type { Loss } from './policy-losses.ts';

/** The maximum number of queues or exchanges that one warning names. */
const NAMED_MAX = 5;

/** The subjects of warnings, the worst first. `deletion`: data is deleted. `loss`: messages are removed or refused otherwise. */
const TOPICS = ['deletion', 'loss', 'lost-setting', 'replaced-setting', 'no-effect'] as const;

/** A sentence about something that a change of policies takes away, or does not achieve. */
export interface PolicyWarning {
  readonly topic: (typeof TOPICS)[number];
  readonly text: string;
}

/** The queues or exchanges to which one sentence applies. */
interface Subject {
  readonly names: string;
  readonly isOne: boolean;
  readonly messages: number;
}

interface Note {
  readonly topic: PolicyWarning['topic'];
  readonly text: (subject: Subject) => string;
  readonly messages?: number;
  /** Whether the note exists only while the queue has enough messages. */
  readonly isByLength?: true;
}

const ANY: Subject = { names: '', isOne: true, messages: 0 };

/** Returns the warnings about the effects in one vhost. Queues with the same warning share one sentence. */
export class PolicyWarningTexts {
  readonly #groups = new Map<string, { note: Note; effect: Effect; names: string[]; messages: number }>();

  add(effect: Effect): void {
    const { kind, record } = effect;
    if (kind === 'exchange' && record.name === DEFAULT_EXCHANGE) return;
    for (const note of notesOn(effect)) {
      const key = `${kind} ${record.vhost} ${note.text(ANY)}`;
      const group = this.#groups.getOrInsertComputed(key, () => ({ note, effect, names: [], messages: 0 }));
      group.names.push(record.name);
      group.messages += note.messages ?? 0;
    }
  }

  /** The data that is deleted: the number of messages, and a sorted key for each deletion that the lengths of the queues do not decide. */
  deletions(): { readonly messages: number; readonly others: readonly string[] } {
    const groups = [...this.#groups].filter(([, { note }]) => note.topic === 'deletion');
    return {
      messages: groups.reduce((sum, [, { messages }]) => sum + messages, 0),
      others: groups
        .flatMap(([key, { note, names }]) => (note.isByLength ? [] : names.map(name => `${key} ${name}`)))
        .sort(),
    };
  }

  /** The worst first. */
  all(): PolicyWarning[] {
    const warnings = Array.from(this.#groups.values(), ({ note: { topic, text }, effect, names, messages }) => {
      const { vhost } = effect.record;
      const said = text({ names: namesText(effect.kind, names), isOne: names.length === 1, messages });
      return { topic, text: vhost === '/' ? said : `vhost '${vhost}': ${said}` };
    });
    return TOPICS.flatMap(wanted => warnings.filter(({ topic }) => topic === wanted));
  }
}

const listText = (words: readonly string[]): string =>
  words.length === 1 ? words[0]! : `${words.slice(0, -1).join(', ')} and ${words.at(-1)}`;

export function namesText(kind: string, names: readonly string[]): string {
  const named = names.slice(0, NAMED_MAX).map(name => `'${name}'`);
  const more = names.length > NAMED_MAX ? [`${formatCount(names.length - NAMED_MAX)} more`] : [];
  return `${kind}${names.length === 1 ? '' : 's'} ${listText([...named, ...more])}`;
}

function notesOn(effect: Effect): Note[] {
  const [before, after] = [valuesOf(effect, effect.before), valuesOf(effect, effect.after)];
  return [
    ...effect.losses.flatMap(loss => {
      const note = LOSS_NOTES[loss.kind]?.(loss);
      return note === undefined ? [] : { ...note, messages: loss.messages };
    }),
    ...effect.passingLosses.flatMap(loss => {
      const note = PASSING_NOTES[loss.kind]?.(loss);
      if (note === undefined) return [];
      return {
        ...note,
        text: (of: Subject) => `before the import has set all policies, ${note.text(of)}`,
        messages: loss.messages,
      };
    }),
    ...(effect.isLengthUnknown ? [UNKNOWN_LENGTH] : []),
    ...takenAway(effect, before, after),
    ...effect.selected.flatMap(selection => withoutEffect(effect, selection, after)),
  ];
}

// ---- Data ----

const deletion = (text: Note['text']): Note => ({ topic: 'deletion', text });
const loss = (text: Note['text']): Note => ({ topic: 'loss', text });
const are = (isOne: boolean): string => (isOne ? 'is' : 'are');

/** A lower TTL or delivery limit takes nothing away that the queue has now. */
const LOSS_NOTES: { readonly [Kind in Loss['kind']]: ((loss: Loss) => Note) | undefined } = {
  deleted: ({ ms }) =>
    deletion(
      of =>
        `${of.names} with ${messagesText(of.messages)} ${are(of.isOne)} deleted after ${durationText(ms!)} without use`,
    ),
  'deleted-after-use': ({ ms }) =>
    deletion(
      of =>
        `${of.names} ${are(of.isOne)} deleted, with all messages, ${durationText(ms!)} after the last consumer has gone`,
    ),
  dropped: () => ({
    ...deletion(
      of => `${messagesText(of.messages)} above the new limit ${are(of.messages === 1)} deleted from ${of.names}`,
    ),
    isByLength: true,
  }),
  'waiting-letters': () =>
    deletion(({ names }) => `the waiting dead letters of ${names} are deleted if they cannot be sent`),
  'dead-lettered': () =>
    loss(
      of => `${messagesText(of.messages)} above the new limit ${are(of.messages === 1)} dead-lettered from ${of.names}`,
    ),
  'too-old': ({ ms }) => deletion(({ names }) => `messages older than ${durationText(ms!)} are deleted from ${names}`),
  history: ({ isWhole }) =>
    deletion(({ names }) => `the history of ${names} is deleted${isWhole ? '' : ' beyond its new limit'}`),
  'job-states': ({ isWhole }) =>
    deletion(({ names }) => `the job states of ${names} are deleted${isWhole ? '' : ' beyond their new limit'}`),
  ids: ({ isWhole }) =>
    deletion(({ names }) => `the deduplication ids of ${names} are deleted${isWhole ? '' : ' beyond their new limit'}`),
  'no-dead-letters': () => loss(({ names }) => `rejected and expired messages of ${names} are lost from now on`),
  'message-ttl': undefined,
  'delivery-limit': undefined,
  refuses: () =>
    loss(({ names, isOne }) => `${names} ${isOne ? 'is full and refuses' : 'are full and refuse'} new messages`),
};

/** For settings that last only a moment. A queue does not expire in this time, and publishers can repeat refused messages. */
const PASSING_NOTES: typeof LOSS_NOTES = {
  ...LOSS_NOTES,
  deleted: undefined,
  'deleted-after-use': undefined,
  'no-dead-letters': () => loss(({ names }) => `rejected and expired messages of ${names} are lost`),
  refuses: undefined,
};

const UNKNOWN_LENGTH = deletion(
  ({ names }) =>
    `messages above the new limit may be deleted from ${names}; their number is unknown, because a node does not answer`,
);

// ---- Settings ----

/** A setting in words. */
interface Value {
  readonly text: string;
  /** Such as `additive policy 'retries'`. */
  readonly origin: string;
  readonly obstacle?: string | undefined;
}
type Values = ReadonlyMap<string, Value>;

const OWN = 'the declaration';

function originOf({ source, policy }: Pick<GivenValue, 'source' | 'policy'>): string {
  if (policy !== undefined) return `${source} '${policy}'`;
  return source === 'argument' ? OWN : "an operator's command";
}

const originOfNew = ({ component, policy }: Selection): string =>
  originOf({ source: POLICY_KINDS[component], policy: policy.name });

const fieldText = (field: FieldValue): string =>
  field.type === 'string' ? jsonText(field.value) : String('value' in field ? field.value : null);

const keyText = (name: string): string => name.replace(/^x-/, '');

/** Whether a key of a policy can have an effect on this kind of object. */
function isFor(kind: Effect['kind'], key: string): boolean {
  if (settingName(key) === FEDERATION_SETTING) return true;
  return kind === 'exchange' ? key === ALTERNATE_EXCHANGE : POLICY_KEYS.get(key)?.precedence !== undefined;
}

/** The arguments of a queue, and the settings of policies that are no arguments. */
function valuesOf({ kind, record }: Effect, { matched, settings }: Side): Values {
  const values = new Map<string, Value>();
  for (const setting of effectiveDefinition(matched).values()) {
    const { key, value }: Setting = setting;
    if (isFor(kind, key)) values.set(settingName(key), { text: jsonText(value), origin: originOf(setting) });
  }
  for (const setting of settings.values()) {
    values.set(setting.name, { text: fieldText(setting.value), origin: originOf(setting), obstacle: setting.obstacle });
  }
  const own = kind === 'exchange' ? record.arguments.get(ALTERNATE_EXCHANGE) : undefined;
  if (own !== undefined) values.set(ALTERNATE_EXCHANGE, { text: fieldText(own), origin: OWN });
  return values;
}

/** Policies cannot compete if one of them is additive. */
const ADD_INSTEAD = '; an additive policy would apply in addition';

function takenAway(effect: Effect, before: Values, after: Values): Note[] {
  const notes: Note[] = [];
  const lost = new Map<string, string[]>();
  for (const [name, old] of before) {
    if (old.obstacle !== undefined) continue;
    const next = after.get(name);
    if (next === undefined || next.obstacle !== undefined)
      lost.getOrInsertComputed(old.origin, () => []).push(keyText(name));
    else if (next.text !== old.text && next.origin !== old.origin && old.origin !== OWN) {
      const change = `${keyText(name)} ${next.text} of ${next.origin} instead of ${old.text} of ${old.origin}`;
      notes.push({
        topic: 'replaced-setting',
        text: ({ names, isOne }) => `${names} ${isOne ? 'gets' : 'get'} ${change}`,
      });
    }
  }
  for (const [origin, keys] of lost) {
    const what = `${listText(keys)} of ${origin}${displacementText(effect, origin)}`;
    notes.push({ topic: 'lost-setting', text: ({ names, isOne }) => `${names} ${isOne ? 'loses' : 'lose'} ${what}` });
  }
  return notes;
}

/** The end of the sentence if a new ordinary policy displaces the one with this origin. */
function displacementText({ before, after, selected }: Effect, origin: string): string {
  const [old, next] = [before.matched.policy?.name, after.matched.policy?.name];
  const isNew = selected.some(({ component, policy }) => component === POLICY && policy.name === next);
  const isDisplaced =
    isNew && old !== undefined && old !== next && origin === originOf({ source: 'policy', policy: old });
  return isDisplaced ? `, which policy '${next}' displaces${ADD_INSTEAD}` : '';
}

const rivalOf = (matched: Matched, { component }: Selection) =>
  component === POLICY ? matched.policy : component === OPERATOR_POLICY ? matched.operatorPolicy : undefined;

function withoutEffect({ kind, record, after: { matched } }: Effect, selection: Selection, after: Values): Note[] {
  const { component, policy } = selection;
  const applied = asApplied(matched, selection);
  const entries = Object.entries((applied ?? policy).definition).filter(([key]) => isFor(kind, key));
  if (entries.length === 0 || (kind === 'queue' && !selection.isForTypeOf(record))) return [];
  const origin = originOfNew(selection);
  if (applied === undefined) {
    const rival = `${POLICY_KINDS[component]} '${rivalOf(matched, selection)?.name}'`;
    const reason = `${rival} applies instead${component === POLICY ? ADD_INSTEAD : ''}`;
    return [{ topic: 'no-effect', text: ({ names }) => `${origin} has no effect on ${names}: ${reason}` }];
  }
  const idle = new Map<string, string[]>();
  for (const [key, value] of entries) {
    // A routing key for dead letters is missing if another policy has set another exchange.
    const found = after.get(settingName(key)) ?? after.get(settingName(DEAD_LETTER_EXCHANGE))!;
    const isOverridden = found.origin !== origin && found.text !== jsonText(value) && !isStillLimit(key, found, origin);
    const reason = isOverridden ? `${found.origin} takes precedence` : found.obstacle;
    if (reason !== undefined) idle.getOrInsertComputed(reason, () => []).push(key);
  }
  return Array.from(idle, ([reason, keys]) => ({
    topic: 'no-effect',
    text: ({ names }) =>
      `${listText(keys)} of ${origin} ${keys.length === 1 ? 'has' : 'have'} no effect on ${names}: ${reason}`,
  }));
}

/** The smallest limit in the declaration, the policies and the operator policy applies, so that the others are kept, too. */
function isStillLimit(key: string, found: Value, origin: string): boolean {
  const isOfOperator = (text: string): boolean => text.startsWith(POLICY_KINDS[OPERATOR_POLICY]);
  return POLICY_KEYS.get(key)?.precedence === 'smaller' && (found.origin === OWN || isOfOperator(origin));
}
