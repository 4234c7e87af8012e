import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { type JobSettings, PermanentError, type Warren } from '../../../src/client/client.ts';
import { providePython } from '../../clients/libraries.ts';
import { disown, own } from '../nodes/owned-processes.ts';

/**
 * A bad night in three job queues, once with `jobs.work` and once with Celery. In `payouts`, 40 jobs wait for a retry. In `mails`, 12 jobs have
 * failed because of a status code, and 3 because of their address. In `reports`, one job hangs, and 4 are scheduled.
 */

const ROOT = join(import.meta.dirname, '../../..');
const HOUR_MS = 3_600_000;
const SETTINGS: Readonly<Record<string, JobSettings>> = {
  payouts: { attempts: 5, retryAfterMs: HOUR_MS },
  mails: {},
  reports: {},
};
/** An additive policy that gives the mails a history. */
export const HISTORY = { pattern: '^mails$', definition: { 'history-max-age': '1D' } };
/** The address of three mails. Pages must show it as text, also in reasons and stack traces. */
export const MARKUP = '<img src=x onerror=alert(1)>';

const range = (length: number): number[] => Array.from({ length }, (_, i) => i);

function deliverMail({ to, number }: { readonly to: string; readonly number: number }): string {
  if (to === MARKUP) throw new PermanentError(`no such mailbox: ${to}`);
  if (number < 12) throw new PermanentError(`request failed with status code ${number < 9 ? 503 : 502}`);
  return `sent to ${to}`;
}

export async function startIncident(warren: Warren): Promise<void> {
  const [payouts, mails, reports] = await Promise.all(
    Object.entries(SETTINGS).map(([name, settings]) => warren.jobs<never>(name, settings)),
  );
  payouts!.work((_, { attempt }) => {
    if (attempt === 1) throw new Error('the bank did not answer within 30 s');
  });
  mails!.work(deliverMail);
  reports!.work(async (_, job) => {
    await job.saveProgress({ page: 12 }, { percent: 40 });
    await once(job.signal, 'abort');
    throw job.signal.reason;
  });
  const publish = (queue: typeof payouts, name: string, id: string, data: object, delayMs = 0) =>
    queue!.publish(data as never, { name, id, delayMs });
  await Promise.all([
    ...range(40).map(i => publish(payouts, 'pay_out', `payout-${i}`, { merchant: 4_700 + i, cents: 12_500 + 310 * i })),
    ...range(60).map(i =>
      publish(mails, 'send_mail', `mail-${i}`, { to: i >= 57 ? MARKUP : `customer-${i}@example.com`, number: i }),
    ),
    ...[0, 3, 4, 5, 6].map(i => publish(reports, 'render', `report-${i}`, { month: i + 1 }, i * HOUR_MS)),
  ]);
}

/** Runs `celery-incident.py`. Returns a function that ends it. */
export async function startCeleryIncident(warren: Warren, amqpUrl: string, httpUrl: string): Promise<() => void> {
  for (const [name, settings] of Object.entries(SETTINGS)) await warren.jobs(name, settings);
  const env = { ...process.env, PYTHONPATH: join(ROOT, 'integrations/celery/src') };
  const words = ['-B', join(import.meta.dirname, 'celery-incident.py'), amqpUrl, httpUrl, MARKUP];
  const child = spawn(providePython(), words, { env, stdio: ['ignore', 'ignore', 'inherit'] });
  own(child.pid!);
  child.once('close', () => disown(child.pid!));
  return () => child.kill('SIGKILL');
}
