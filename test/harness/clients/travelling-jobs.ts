/** Two jobs for tests of features that carry jobs to another queue or cluster. One succeeds, and one always fails. */
import { expect, onTestFinished } from 'vitest';
import { connect, type JobSettings, type Jobs, type Warren } from '../../../src/client/client.ts';

export const TWO_ATTEMPTS: JobSettings = { attempts: 2, retryAfterMs: 10 };
export const JOB_IDS = ['good', 'bad'] as const;

/** The client closes when the test ends. */
export async function clientOf({ grpc }: { readonly grpc: number }): Promise<Warren> {
  const warren = await connect(`127.0.0.1:${grpc}`, { onError: () => {} });
  onTestFinished(() => warren.close());
  return warren;
}

export async function publishJobs(jobs: Jobs): Promise<void> {
  for (const id of JOB_IDS) await jobs.publish({ order: id }, { id });
}

/** Runs a worker without settings. The queue must have `TWO_ATTEMPTS`, and get each job once, with its id and its data. */
export async function expectJobsToRun(warren: Warren, name: string): Promise<void> {
  const jobs = await warren.jobs(name);
  const runs: string[] = [];
  const worker = jobs.work((data, { id, attempt }) => {
    runs.push(`${id} ${attempt}`);
    if (id === 'bad') throw new Error('the card was declined');
    return data;
  });
  await expect.poll(() => runs.toSorted()).toEqual(['bad 1', 'bad 2', 'good 1']);
  expect(await jobs.job('good').result()).toEqual({ order: 'good' });
  await expect.poll(() => warren.existingQueue(`${name}.failed`).count()).toMatchObject({ messages: 1 });
  await worker.stop();
  expect(runs).toHaveLength(3);
}
