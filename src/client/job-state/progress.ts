import type { ProgressStored } from '../../gen/warren/v1/broker_pb.ts';
import { NOTES_BYTES_MAX, PROGRESS_REFUSAL } from '../../message/note-limits.ts';
import type { Warn } from '../values/checks.ts';
import { invalid, lostMessage, messageOf, WarrenError } from '../values/errors.ts';
import { PermanentError } from '../values/permanent-error.ts';
import { DROPPED, DROPPED_SCALAR, EXACT, fits, notesIn, type Step, textOf } from './progress-text.ts';
import { type SavedValue, savedValueOf, valueIn } from './saved-value.ts';

/** The header with the progress that an earlier attempt has saved. */
export const PROGRESS = 'x-progress';
const TOO_LARGE = `the progress and the steps of a job have at most ${NOTES_BYTES_MAX} bytes together`;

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

/** Handlers do not compare a longer string with a constant. */
const SCALAR_LENGTH_MAX = 255;

const isScalar = (value: unknown): boolean =>
  typeof value === 'string' ? value.length <= SCALAR_LENGTH_MAX : Object(value) !== value;

const droppedResult = (name: string): PermanentError =>
  new PermanentError(`step '${name}' has succeeded in an earlier attempt, but its result was dropped`);

/** Stands for the dropped result of a step. Many handlers never read a result, so only reading it fails the job. */
function unreadable(name: string): unknown {
  const fail = (): never => {
    throw droppedResult(name);
  };
  // `await` looks for `then`.
  const get = (_: object, key: PropertyKey): undefined => (key === 'then' ? undefined : fail());
  return new Proxy({}, { get, has: fail, ownKeys: fail, getOwnPropertyDescriptor: fail, getPrototypeOf: fail });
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
  #progress: SavedValue;
  #value: unknown;
  readonly #steps: Map<string, Step>;
  /** The results that this attempt has got from its steps, but could not save. */
  readonly #unsaved = new Map<string, unknown>();
  readonly #running: string[] = [];

  constructor(text: string | undefined, store: Store, warn: Warn) {
    const { progress, steps } = notesIn(text);
    this.#warn = warn;
    this.#store = store;
    this.#progress = progress;
    this.#value = valueIn(progress);
    this.#steps = new Map(steps);
  }

  get value(): unknown {
    return this.#value;
  }

  /** Without the value, the call still saves the percentage, and restarts the acknowledgement timeout. */
  save(given: unknown, percent: number | undefined): Promise<void> {
    try {
      const progress = savedValueOf(given);
      if (!this.#fits(progress)) throw new Error(TOO_LARGE);
      this.#value = valueIn(progress);
      this.#progress = progress;
    } catch (error) {
      this.#warn(`saveProgress keeps the earlier value: ${messageOf(error)}`);
    }
    return this.write(percent);
  }

  async step(name: string, run: () => unknown): Promise<unknown> {
    if (name === EXACT) throw invalid(`no step can have the name '${name}'`);
    if (this.#steps.has(name)) return this.#resultOf(name);
    if (!this.#fits(this.#progress, [name, DROPPED_SCALAR]))
      throw new PermanentError(`step '${name}' is not run: ${TOO_LARGE}`);
    let result: unknown;
    this.#running.push(name);
    try {
      result = await run();
    } finally {
      this.#running.splice(this.#running.indexOf(name), 1);
    }
    this.#keep(name, result);
    await this.write(undefined, name);
    return this.#resultOf(name);
  }

  /** The value that `record` has saved under this name, in any attempt. */
  saved(name: string): unknown {
    return this.#steps.has(name) ? this.#resultOf(name) : undefined;
  }

  /** Saves a value among the steps, and replaces an earlier one. Unlike a step, it rejects unless the value is stored. */
  async record(name: string, value: unknown): Promise<void> {
    const step = savedValueOf(value);
    if (!this.#fits(this.#progress, [name, step])) throw new PermanentError(TOO_LARGE);
    this.#steps.set(name, step);
    if (!(await this.#store(textOf({ progress: this.#progress, steps: this.#steps }), undefined)))
      throw refusedProgress();
  }

  #keep(name: string, result: unknown): void {
    try {
      const step = savedValueOf(result);
      if (!this.#fits(this.#progress, [name, step])) throw new Error(TOO_LARGE);
      this.#steps.set(name, step);
    } catch (error) {
      this.#warn(`the result of step '${name}' is dropped, so a later attempt cannot read it: ${messageOf(error)}`);
      this.#steps.set(name, isScalar(result) ? DROPPED_SCALAR : DROPPED);
      this.#unsaved.set(name, result);
    }
  }

  #resultOf(name: string): unknown {
    const step = this.#steps.get(name)!;
    if (typeof step !== 'symbol') return valueIn(step);
    if (this.#unsaved.has(name)) return this.#unsaved.get(name);
    if (step === DROPPED_SCALAR) throw droppedResult(name);
    return unreadable(name);
  }

  /** Whether there is room for this progress, one more step, and the names of the running steps. */
  #fits(progress: SavedValue, ...added: [string, Step][]): boolean {
    const reserved = this.#running.map((name): [string, Step] => [name, DROPPED_SCALAR]);
    return fits(textOf({ progress, steps: new Map([...reserved, ...this.#steps, ...added]) }));
  }

  /** Saves the present state. */
  async write(percent: number | undefined, step?: string): Promise<void> {
    const isStored = await this.#store(textOf({ progress: this.#progress, steps: this.#steps }), percent);
    this.unsavedStep = isStored ? undefined : (this.unsavedStep ?? step);
    if (!isStored) this.#warn(refusedProgress().message);
  }
}
