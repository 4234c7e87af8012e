import { delay, eventually } from '../waiting.ts';
import type { World } from './course.ts';

/** The tasks that the worker has at the signal. The first one outlasts the grace period. */
const HELD = 4;
/** The others end this long after the signal, when the worker has left its loop. */
const SHORT_MS = 2_500;
const GRACE_MS = 9_000;

/** Replaces a worker by a warm shutdown during a long task. The kill at the deadline excuses no second run of the short ones. */
export async function shutDownBesideLongTask({ bank, shop, operator }: World, name: string): Promise<void> {
  const old = shop.oldest;
  const releases: (() => void)[] = [];
  const ids: string[] = [];
  const submitNext = async (): Promise<boolean> => {
    const id = `${name}-${ids.length}`;
    const account = bank.of(id);
    ids.push(id);
    account.during = async worker => {
      if (worker === old) await new Promise<void>(release => releases.push(release));
    };
    await shop.submit('single', [{ id, queue: 'jobs' }]);
    await eventually(`the start of ${id}`, async () => account.begun > 0);
    return releases.length >= HELD;
  };
  await eventually(`${HELD} tasks in worker ${old}`, submitNext);
  const deployed = shop.deploy('SIGTERM', GRACE_MS);
  await delay(SHORT_MS);
  for (const release of releases.slice(1)) release();
  await deployed;
  for (const id of ids)
    await eventually(`the end of ${id}`, async () => (await operator.states(id))[0]?.state === 'done');
}
