/**
 * The text in which the broker stores the progress and the steps of a message. It is the JSON of the progress alone, or:
 *
 *     {"$steps":{NAME:JSON,"$exact":{"steps":{NAME:EXACT},"progress":EXACT}},"$done":[NAME],"progress":JSON}
 *
 * - `$done` names the steps that are done, but have no JSON. The name of a `DROPPED_SCALAR` stands in a list of its own.
 * - `$exact` has the values that differ from their JSON. If there is no space for both, their JSON is left out.
 * - A step that has returned `undefined` is `null`, and stands before `$exact`.
 *
 * A worker of 1.1.0 can run another attempt of the same job. It reads the JSON, keeps `$exact` as if it were a step, and adds its own steps
 * behind it. If it saves another progress, the exact one is out of date.
 */
import { attempt } from '../../lib/attempt.ts';
import { NOTES_BYTES_MAX } from '../../message/note-limits.ts';
import { parseJson } from '../values/json.ts';
import { type SavedValue, savedValueOf, valueIn } from './saved-value.ts';

const STEPS = '$steps';
const DONE = '$done';
export const EXACT = '$exact';

/** A step that is done, but whose result could not be saved. */
export const DROPPED = Symbol('dropped');
/** A done step whose unsaved result was a value such as `false` or `'declined'`. A stand-in could not notice that a handler tests it. */
export const DROPPED_SCALAR = Symbol('dropped scalar');
export type Step = SavedValue | typeof DROPPED | typeof DROPPED_SCALAR;
export type Steps = ReadonlyMap<string, Step>;

export interface Notes {
  readonly progress: SavedValue;
  readonly steps: Steps;
}

interface Stored {
  readonly [STEPS]: Readonly<Record<string, unknown>> | null;
  readonly [DONE]?: unknown;
  readonly progress?: unknown;
}

const hasSteps = (value: unknown): value is Stored => typeof value === 'object' && value !== null && STEPS in value;
const jsonOf = (value: unknown): string | undefined => JSON.stringify(value);

/** The progress of any client, which may have long integers, or be plain text. */
function progressAlone(text: string): SavedValue {
  const value = attempt(() => parseJson(text));
  if (value === undefined) return { json: jsonOf(text) };
  return attempt(() => savedValueOf(value)) ?? { json: text };
}

/** Undefined: the exact form is missing, or cannot be read. */
function exactIn(flattened: unknown, json: string | undefined): SavedValue | undefined {
  if (flattened === undefined) return undefined;
  const saved = attempt(() => savedValueOf(valueIn({ json, exact: JSON.stringify(flattened) })));
  return json === undefined || (saved?.json !== undefined && jsonOf(JSON.parse(saved.json)) === json)
    ? saved
    : undefined;
}

export function notesIn(text: string | undefined): Notes {
  const steps = new Map<string, Step>();
  if (text === undefined) return { progress: { json: undefined }, steps };
  const stored: unknown = attempt(() => JSON.parse(text));
  if (!hasSteps(stored)) return { progress: progressAlone(text), steps };
  const results = stored[STEPS] ?? {};
  const exact: { readonly steps?: object; readonly progress?: unknown } = Object(results[EXACT]);
  let mayBeUndefined = EXACT in Object(results);
  for (const [name, value] of Object.entries(results)) {
    if (name === EXACT) mayBeUndefined = false;
    else steps.set(name, { json: value === null && mayBeUndefined ? undefined : jsonOf(value) });
  }
  if (Array.isArray(stored[DONE])) {
    for (const name of stored[DONE]) steps.set(String(name), Array.isArray(name) ? DROPPED_SCALAR : DROPPED);
  }
  for (const [name, flattened] of Object.entries(exact.steps ?? {}))
    steps.set(name, exactIn(flattened, undefined) ?? DROPPED);
  const json = jsonOf(stored.progress);
  return { progress: exactIn(exact.progress, json) ?? { json }, steps };
}

const field = (name: string, json: string): string => `${JSON.stringify(name)}:${json}`;

function write({ progress, steps }: Notes, hasAllJson: boolean): string {
  const [results, done, exactSteps, exactFields]: [string[], unknown[], string[], string[]] = [[], [], [], []];
  let hasUndefined = false;
  for (const [name, step] of steps) {
    if (typeof step === 'symbol') {
      done.push(step === DROPPED ? name : [name]);
      continue;
    }
    const exact = step.json === 'null' ? (step.exact ?? '[null]') : step.exact;
    if (exact !== undefined) exactSteps.push(field(name, exact));
    if (exact !== undefined && !hasAllJson) done.push(name);
    else results.push(field(name, step.json ?? 'null'));
    hasUndefined ||= step.json === undefined;
  }
  if (exactSteps.length > 0) exactFields.push(field('steps', `{${exactSteps.join()}}`));
  if (progress.exact !== undefined) exactFields.push(field('progress', progress.exact));
  if (exactFields.length > 0 || hasUndefined) results.push(field(EXACT, `{${exactFields.join()}}`));
  const fields = [field(STEPS, `{${results.join()}}`)];
  if (done.length > 0) fields.push(field(DONE, JSON.stringify(done)));
  if (progress.json !== undefined && (progress.exact === undefined || hasAllJson))
    fields.push(field('progress', progress.json));
  return `{${fields.join()}}`;
}

export const fits = (text: string): boolean => Buffer.byteLength(text) <= NOTES_BYTES_MAX;

/** The text may not fit. */
export function textOf(notes: Notes): string {
  const { json, exact } = notes.progress;
  if (notes.steps.size === 0 && exact === undefined && json !== undefined && !hasSteps(JSON.parse(json))) return json;
  const text = write(notes, true);
  return fits(text) ? text : write(notes, false);
}

/** The value in saved progress, without the results of steps. */
export const progressIn = (text: string | undefined): unknown => valueIn(notesIn(text).progress);
