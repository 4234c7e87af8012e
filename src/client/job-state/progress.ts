import type { ProgressStored } from '../../gen/warren/v1/broker_pb.ts';
import { NOTES_BYTES_MAX, PROGRESS_REFUSAL } from '../../message/note-limits.ts';
import { jsonOf, nullForNaN, plainJson } from '../values/bodies.ts';
import type { Warn } from '../values/checks.ts';
import { lostMessage, messageOf, WarrenError } from '../values/errors.ts';
import { PermanentError } from '../values/permanent-error.ts';

/** The header with the progress that an earlier attempt has saved. */
export const PROGRESS = 'x-progress';
const NO_ROOM = `the progress and the steps of a job have at most ${NOTES_BYTES_MAX} bytes together`;
/** The field with the results of steps, next to the field `progress`. Without steps, the text is the progress alone. */
const STEPS = '$steps';
/** The field with the names of the steps that are done, but whose results are dropped. */
const DONE = '$done';

interface Saved {
  readonly [STEPS]: Readonly<Record<string, unknown>>;
  readonly [DONE]?: unknown;
  readonly progress?: unknown;
}

const hasSteps = (value: unknown): value is Saved => typeof value === 'object' && value !== null && STEPS in value;

function read(text: string | undefined): unknown {
  try {
    return text === undefined ? undefined : JSON.parse(text);
  } catch {
    // A client of another language has saved plain text.
    return text;
  }
}

/** The value in saved progress, without the results of steps. */
export function progressIn(text: string | undefined): unknown {
  const saved = read(text);
  return hasSteps(saved) ? saved.progress : saved;
}

export const refusedProgress = (): WarrenError =>
  new WarrenError('REJECTED', `the progress is not saved: ${PROGRESS_REFUSAL}`);

interface Waiting {
  readonly resolve: () => void;
  readonly reject: (error: WarrenError) => void;
}

/** Progress that was sent on one stream, by its number, until the node has answered. */
export class UnsavedProgress {
  readonly #waiting = new Map<number, Waiting>();
  #last = 0;

  add(): Promise<void> {
    return new Promise((resolve, reject) => this.#waiting.set(++this.#last, { resolve, reject }));
  }

  answered({ first, last, refused }: ProgressStored): void {
    for (let number = Number(first); number <= Number(last); number++) {
      const waiting = this.#waiting.get(number);
      this.#waiting.delete(number);
      if (refused) waiting?.reject(refusedProgress());
      else waiting?.resolve();
    }
  }

  /** The stream has ended. */
  lose(): void {
    for (const { reject } of this.#waiting.values()) reject(lostMessage());
    this.#waiting.clear();
  }
}

/** Saves the text. `percent`: undefined keeps the last one. Returns false if the broker has no room for it. */
type Store = (text: string, percent: number | undefined) => Promise<boolean>;

/** A value, and its JSON at the time when it was given, because the application may change it later. */
interface Kept {
  readonly value: unknown;
  /** Undefined: the value is not saved. */
  readonly json: string | undefined;
}

const kept = (value: unknown): Kept => ({ value, json: JSON.stringify(value) });
/** The result of a step that an earlier attempt has dropped. */
const MISSING: Kept = { value: undefined, json: undefined };

function textOf({ json }: Kept, steps: ReadonlyMap<string, Kept>): string {
  if (steps.size === 0 && json !== undefined) return json;
  const [results, done]: [string[], string[]] = [[], []];
  for (const [name, step] of steps) {
    if (step.json === undefined) done.push(name);
    else results.push(`${JSON.stringify(name)}:${step.json}`);
  }
  const fields = [`"${STEPS}":{${results.join()}}`];
  if (done.length > 0) fields.push(`"${DONE}":${JSON.stringify(done)}`);
  if (json !== undefined) fields.push(`"progress":${json}`);
  return `{${fields.join()}}`;
}

/**
 * How far the attempts of a message have come: any value, and the results of steps. Both are saved together. A value that cannot be saved
 * gives a warning, because an error would repeat the work. A step runs only with room for its name, so it can be recorded in any case.
 */
export class Progress {
  /** A step that is done, but that the broker has not recorded. */
  unsavedStep: string | undefined;
  readonly #store: Store;
  readonly #warn: Warn;
  #progress: Kept;
  readonly #steps = new Map<string, Kept>();
  readonly #running: string[] = [];

  constructor(text: string | undefined, store: Store, warn: Warn) {
    this.#warn = warn;
    this.#store = store;
    this.#progress = kept(progressIn(text));
    const saved = read(text);
    if (!hasSteps(saved)) return;
    for (const [name, value] of Object.entries(saved[STEPS] ?? {})) this.#steps.set(name, kept(value));
    if (Array.isArray(saved[DONE])) for (const name of saved[DONE]) this.#steps.set(String(name), MISSING);
  }

  get value(): unknown {
    return this.#progress.value;
  }

  /** Without the value, the call still saves the percentage, and restarts the acknowledgement timeout. */
  save(given: unknown, percent: number | undefined): Promise<void> {
    try {
      const value = nullForNaN('the progress', given, this.#warn);
      const isAbsent = value === undefined && this.#steps.size > 0;
      const progress = { value, json: isAbsent ? undefined : jsonOf('the progress', value ?? null, this.#warn) };
      if (!this.#fits(progress)) throw new Error(NO_ROOM);
      this.#progress = progress;
    } catch (error) {
      this.#warn(`saveProgress keeps the earlier value: ${messageOf(error)}`);
    }
    return this.write(percent);
  }

  async step<Result>(name: string, run: () => Result | Promise<Result>): Promise<Result> {
    const earlier = this.#steps.get(name);
    if (earlier === MISSING)
      throw new PermanentError(`step '${name}' has succeeded in an earlier attempt, but its result was dropped`);
    if (earlier !== undefined) return earlier.value as Result;
    if (!this.#fits(this.#progress, [name, MISSING])) throw new PermanentError(`step '${name}' is not run: ${NO_ROOM}`);
    let result: Result;
    this.#running.push(name);
    try {
      result = await run();
    } finally {
      this.#running.splice(this.#running.indexOf(name), 1);
    }
    // JSON has no undefined.
    this.#steps.set(name, this.#resultOf(name, result ?? null));
    await this.write(undefined, name);
    return result;
  }

  #resultOf(name: string, given: unknown): Kept {
    const what = `the result of step '${name}'`;
    try {
      const value = nullForNaN(what, given, this.#warn);
      const step = { value: given, json: plainJson('it', value) };
      if (!this.#fits(this.#progress, [name, step])) throw new Error(NO_ROOM);
      this.#warnIfEmptied(what, value);
      return step;
    } catch (error) {
      this.#warn(`${what} is dropped, so a later attempt will fail at this step: ${messageOf(error)}`);
      return { value: given, json: undefined };
    }
  }

  /** Many steps return a value that is never read, such as a `Response`. It is saved as JSON writes it, so later attempts go on. */
  #warnIfEmptied(what: string, value: unknown): void {
    try {
      jsonOf(what, value, this.#warn);
    } catch (error) {
      this.#warn(messageOf(error));
    }
  }

  /** Whether there is room for this progress, one more step, and the names of the running steps. */
  #fits(progress: Kept, ...added: [string, Kept][]): boolean {
    const reserved = this.#running.map(name => [name, MISSING] as const);
    return Buffer.byteLength(textOf(progress, new Map([...reserved, ...this.#steps, ...added]))) <= NOTES_BYTES_MAX;
  }

  /** Saves the present state. */
  async write(percent: number | undefined, step?: string): Promise<void> {
    const isStored = await this.#store(textOf(this.#progress, this.#steps), percent);
    this.unsavedStep = isStored ? undefined : (this.unsavedStep ?? step);
    if (!isStored) this.#warn(refusedProgress().message);
  }
}
