/**
 * Judges the promise "When a job runs twice" of `guarantees.md`. Handlers record their runs, and the test records what it does to them.
 * Each cause allows one more run of the job that it has met, and no run before it. Any other second run breaks the promise.
 */
import { nowMs } from '../waiting.ts';

/**
 * The closed list of causes. The planned restart of a node is none, unless its deadline cuts a job off. `redriven`: a dead letter is sent
 * back, which excuses no job or step that has returned. `published twice` excuses no second run of the same message.
 */
export type Cause = 'threw' | 'timed out' | 'replayed' | 'redriven' | 'published twice' | Interruption;
type Interruption = 'worker killed' | 'stopped at a deadline' | 'connection lost';

/** After this time, the acknowledgement of a run must be stored, so an interruption no longer concerns the run. */
const SETTLED_MS = 3_000;

export interface Run {
  readonly job: string;
  /** A step is judged like a job: only its own error lets it run again, and not a later one of its handler. */
  readonly step: string | undefined;
  readonly worker: string;
  /** Differs for each publish of the job. Undefined if the application does not tell. */
  readonly message: string | undefined;
  readonly beganMs: number;
  endedMs: number;
  /** The outcome of the application's own code; an error from Warren's client is no outcome. `gave up`: a permanent failure. */
  outcome: 'returned' | 'threw' | 'timed out' | 'gave up' | undefined;
}

interface Excuse {
  readonly cause: Cause;
  readonly fromMs: number;
}

export class SecondRuns {
  readonly #nowMs: () => number;
  /** By job and step. */
  readonly #runs = new Map<string, Map<string | undefined, Run[]>>();
  readonly #excuses = new Map<string, Excuse[]>();
  readonly #interruptions: (Excuse & { readonly meets: (run: Run) => boolean; untilMs: number })[] = [];

  constructor(clock = nowMs) {
    this.#nowMs = clock;
  }

  /** The number of jobs that have run. */
  get jobs(): number {
    return this.#runs.size;
  }

  /** Records a run, and returns the function that records its end. Only the first end counts. */
  begin(job: string, worker: string, step?: string, message?: string): (outcome?: Run['outcome']) => void {
    const run: Run = { job, step, worker, message, beganMs: this.#nowMs(), endedMs: Infinity, outcome: undefined };
    const steps = this.#runs.getOrInsertComputed(job, () => new Map<string | undefined, Run[]>());
    steps.getOrInsertComputed(step, () => []).push(run);
    return outcome => {
      if (run.endedMs === Infinity) Object.assign(run, { outcome, endedMs: this.#nowMs() });
    };
  }

  /** Allows one more run of a job and of its steps, as before an operator sends it back. */
  excuse(job: string, cause: Cause): void {
    this.#excuses.getOrInsertComputed(job, () => []).push({ cause, fromMs: this.#nowMs() });
  }

  /** Runs a fault, which excuses the runs that `meets` selects if they are unsettled meanwhile. */
  async interrupt(cause: Interruption, meets: (run: Run) => boolean, fault: () => unknown): Promise<void> {
    const interruption = { cause, meets, fromMs: this.#nowMs(), untilMs: Infinity };
    this.#interruptions.push(interruption);
    await fault();
    interruption.untilMs = this.#nowMs();
  }

  /** Whether the last run of a job has returned, and no run that returned was interrupted. Such a job must not fail. */
  hasSucceeded(job: string): boolean {
    const runs = this.#runs.get(job)?.get(undefined) ?? [];
    const isInterrupted = (run: Run): boolean => run.outcome === 'returned' && this.#excusesAfter(run).length > 0;
    return runs.at(-1)?.outcome === 'returned' && !runs.some(isInterrupted);
  }

  /** The number of second runs for each cause, and a line for each job or step that ran again without one. */
  judge(): { readonly causes: { [cause in Cause]?: number }; readonly unexplained: string[] } {
    const causes: { [cause in Cause]?: number } = {};
    const unexplained: string[] = [];
    for (const runs of [...this.#runs.values()].flatMap(steps => [...steps.values()])) {
      const { job, step } = runs[0]!;
      const unused = [...(this.#excuses.get(job) ?? [])];
      for (let i = 1; i < runs.length; i++) {
        unused.unshift(...this.#excusesAfter(runs[i - 1]!));
        const hasReturned = runs[i - 1]!.outcome === 'returned';
        const { message, beganMs } = runs[i]!;
        const isNew = message !== undefined && !runs.slice(0, i).some(run => run.message === message);
        const fits = ({ cause, fromMs }: Excuse): boolean =>
          fromMs <= beganMs && (cause === 'redriven' ? !hasReturned : cause !== 'published twice' || isNew);
        // A retry or a copy must not use up the excuse of a redelivery that follows it.
        const ofNew = isNew ? (['threw', 'published twice'] as const) : [];
        const preferred = ofNew.flatMap(cause => unused.filter(one => one.cause === cause));
        const excuse = [...preferred, ...unused].find(fits);
        if (excuse === undefined) {
          unexplained.push(`run ${i + 1} of ${job}${step ? `, step ${step}` : ''}: ${runs.map(described).join('; ')}`);
          break;
        }
        const { cause } = unused.splice(unused.indexOf(excuse), 1)[0]!;
        causes[cause] = (causes[cause] ?? 0) + 1;
      }
    }
    return { causes, unexplained };
  }

  /** A run can have two: Celery publishes the retry of a task that threw, and its worker may die before it acknowledges the task. */
  #excusesAfter(run: Run): Excuse[] {
    const { outcome, beganMs, endedMs } = run;
    const own = outcome === 'threw' || outcome === 'timed out' ? [{ cause: outcome, fromMs: endedMs }] : [];
    const interruption = this.#interruptions.find(
      ({ meets, fromMs, untilMs }) => beganMs <= untilMs + SETTLED_MS && fromMs <= endedMs + SETTLED_MS && meets(run),
    );
    return interruption ? [...own, interruption] : own;
  }
}

const described = ({ worker, outcome, beganMs, endedMs }: Run): string =>
  `${outcome ?? 'no outcome'} on ${worker}, ${Math.round(beganMs)} to ${Math.round(endedMs)} ms`;
