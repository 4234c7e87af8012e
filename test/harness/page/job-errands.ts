import type { Locator, Page } from 'playwright-core';
import { expect, it } from 'vitest';
import { eventually } from '../waiting.ts';
import { MARKUP } from './job-incident.ts';
import type { PageTest } from './page-test.ts';

/** Waits until the incident of `job-incident.ts` is complete. */
export async function incidentIn(test: PageTest): Promise<void> {
  const wanted = {
    payouts: { retrying: 40 },
    mails: { failed: 15, waiting: 0, running: 0 },
    reports: { running: 1, scheduled: 4 },
  };
  const isComplete = async (): Promise<boolean> => {
    for (const [queue, counts] of Object.entries(wanted)) {
      const row = await countsOf(test, queue);
      if (Object.entries(counts).some(([state, count]) => row[state] !== count)) return false;
    }
    return true;
  };
  await eventually('the incident', isComplete);
}

export const countsOf = async (test: PageTest, queue: string): Promise<Record<string, unknown>> =>
  JSON.parse((await test.http.ask('GET', `/api/warren/work-queues/%2F/${queue}`)).text);

/** Opens the page after the login, and clicks each of at most three things. */
async function clicked(test: PageTest, ...things: [Thing, Thing?, Thing?]): Promise<Page> {
  const page = await test.open();
  for (const thing of things) await thing!(page).click();
  return page;
}

type Thing = (page: Page) => Locator;
const link =
  (name: string): Thing =>
  page =>
    page.getByRole('link', { name, exact: true });
const button =
  (name: string): Thing =>
  page =>
    page.getByRole('button', { name, exact: true });

/** What an operator does in the morning after the incident. `handler` matches the worker's function in a stack trace. */
export function threeClickErrands(started: () => PageTest, handler: RegExp): void {
  it('shows why a job has failed, with its data and its stack trace, as text', async () => {
    const page = await clicked(started(), link('15 failed in mails'), link('mail-58'));
    const part = (name: string) => page.getByRole('region', { name });
    await part('State').getByText(`no such mailbox: ${MARKUP}`).waitFor();
    await part('State').getByText('Failed', { exact: true }).waitFor();
    await part('Data').locator('pre', { hasText: MARKUP }).last().waitFor();
    const trace = await part('Stack trace').locator('pre').innerText();
    expect(trace).toMatch(handler);
    expect(trace).toContain(MARKUP);
    expect(await page.locator('main img').count()).toBe(0);
  });

  it('shows the stack trace of a job that waits for a retry', async () => {
    const page = await clicked(started(), link('40 retrying in payouts'), link('payout-7'));
    await page.getByRole('region', { name: 'State' }).getByText('Retrying Attempt 2 runs in').waitFor();
    await page.getByRole('region', { name: 'Stack trace' }).getByText('the bank did not answer within 30 s').waitFor();
  });

  it('shows when the failures began', async () => {
    const page = await clicked(started(), link('Charts of payouts'));
    const text = await page
      .getByRole('region', { name: 'Attempts' })
      .getByText('40 failed attempts in 24 h')
      .innerText();
    const agoMs = Date.now() - Date.parse(/in the 30 min from (.*)\.$/.exec(text)![1]!);
    expect(agoMs).toBeGreaterThan(0);
    expect(agoMs).toBeLessThan(40 * 60_000);
  });

  it('retries all payouts that wait', async () => {
    await clicked(started(), link('40 retrying in payouts'), button('Retry all now…'), button('Retry 40 now'));
    const none = { waiting: 0, running: 0, retrying: 0, scheduled: 0, failed: 0 };
    await expect.poll(() => countsOf(started(), 'payouts')).toMatchObject(none);
  });

  it('sends one reason back', async () => {
    const sendBack: Thing = page =>
      page.locator('.reasons tr', { hasText: 'status code …' }).getByRole('button', { name: 'Send back…' });
    const page = await clicked(started(), link('15 failed in mails'), sendBack, button('Send 12 back'));
    await page.getByText('Sent back 12 jobs.').waitFor();
  });

  it('cancels a job that hangs', async () => {
    const page = await clicked(started(), link('1 running in reports'), button('Cancel…'), button('Cancel the job'));
    await page.getByText('Cancelled the job.').waitFor();
    const { text } = await started().http.ask('GET', '/api/warren/messages/%2F/report-0?queue=reports');
    const [{ state, cancelled }] = JSON.parse(text).states;
    expect(state === 'cancelled' || cancelled).toBe(true);
  });
}
