import { delay } from '../waiting.ts';
import { type Call, openScene, type Scene, type Side } from './scene.ts';

/**
 * Runs a call with the earlier release, and if it succeeds there, on each later side.
 *
 * As in the differential test, nothing says when a call has had all of its effects. So a call with a difference runs again with longer
 * pauses, and counts only if it differs with each of them.
 */
const PAUSES_MS = [0, 300, 2_000];
const WAIT_MS_MIN = 100;
const ANSWER_MS_MAX = 30_000;
/** The client and the HTTP API check their input before they change anything. */
const REFUSED = /^fails: (INVALID|400) /;

type Outcome = 'returns' | 'waits' | `fails: ${string}`;

async function outcomeOf(call: Call, scene: Scene, pauseMs: number): Promise<Outcome> {
  // A queue knows the age of its messages only to about a second, so until then a filter by age matches by chance.
  if (pauseMs > 0) await delay(pauseMs);
  const ended = call.run(scene).then(
    (): Outcome => 'returns',
    (error): Outcome => `fails: ${`${error?.code ?? ''} ${error?.message}`.trim().slice(0, 300)}`,
  );
  const outcome = await Promise.race([
    ended,
    delay<Outcome>(call.waits ? WAIT_MS_MIN + pauseMs : ANSWER_MS_MAX, 'waits'),
  ]);
  await delay(pauseMs);
  return outcome;
}

export class Comparison {
  readonly #earlier: Side;
  readonly #later: readonly Side[];
  readonly #hasJobs: boolean;
  /** Scenes of the earlier release whose calls were refused. Most sloppy calls are, and a new scene takes longer than they do. */
  readonly #untouched: Scene[] = [];

  constructor(earlier: Side, later: readonly Side[], hasJobs: boolean) {
    this.#earlier = earlier;
    this.#later = later;
    this.#hasJobs = hasJobs;
  }

  /** Returns a line for each difference, or undefined if the call fails with the earlier release. */
  async differencesOf(call: Call): Promise<string[] | undefined> {
    let found: string[] | undefined;
    for (const pauseMs of PAUSES_MS) {
      found = await this.#compare(call, pauseMs);
      if (!found?.length) break;
    }
    return found;
  }

  async #compare(call: Call, pauseMs: number): Promise<string[] | undefined> {
    const first = (pauseMs === 0 && this.#untouched.pop()) || (await openScene(this.#earlier, this.#hasJobs));
    const expected = await outcomeOf(call, first, pauseMs);
    if (REFUSED.test(expected)) return void this.#untouched.push(first);
    const before = await first.end(pauseMs);
    if (expected.startsWith('fails')) return undefined;
    const found: string[] = [];
    for (const side of this.#later) {
      const scene = await openScene(side, this.#hasJobs);
      const outcome = await outcomeOf(call, scene, pauseMs);
      const counts = await scene.end(pauseMs);
      const faults = Object.entries(before)
        .filter(([queue, count]) => (counts[queue] ?? 0) < count)
        .map(([queue, count]) => `leaves ${counts[queue] ?? 0} of ${count} messages in ${queue}`);
      // After ten failed logins, a node delays its refusals by up to 30 s. It delays no login that succeeds.
      const isLateRefusal =
        call.isLogin && expected === 'waits' && pauseMs === PAUSES_MS.at(-1) && outcome.includes('UNAUTHENTICATED');
      // The earlier release may fail to send a refusal, as 0.8.0 does if the text exceeds the trailers. The call then times out.
      const isUnsentRefusal = !call.waits && expected === 'waits' && outcome.startsWith('fails: INVALID ');
      const isBroken = outcome !== 'returns' && outcome !== expected && !isLateRefusal && !isUnsentRefusal;
      found.push(...(isBroken ? [outcome] : faults).map(fault => `${call.text}, ${side.name}: ${fault}`));
    }
    return found;
  }
}
