/**
 * A worker of the payday with `jobs.work`: `node payday-worker.ts BANK NAME SLOTS QUEUE ADDRESS...`.
 * A job of the queue `payrolls` pays its salaries as a batch, whose final job books the payroll.
 */
import assert from 'node:assert';
import { clientOf } from '../nodes/builds.ts';
import { PROGRAM } from '../nodes/warren-cluster.ts';
import { pay } from './pay.ts';
import { PAYROLLS, type Payment, type Payroll, SALARIES } from './payments.ts';

const [bank, name, slots, queue, ...addresses] = process.argv.slice(2) as [string, string, string, string, ...string[]];
const { connect } = await clientOf(PROGRAM);
const warren = await connect(addresses);
const options = { concurrency: Number(slots) };
const paid = (id: string): Promise<string> => pay(Number(bank), id, name).then(() => id);

if (queue === PAYROLLS) {
  const payrolls = await warren.jobs<Payroll>(PAYROLLS);
  const salaries = await warren.jobs<string | Payroll, string>(SALARIES, { batches: true });
  payrolls.work((payroll, job) => job.batch(salaries, payroll.salaries, { name: 'book', data: payroll }));
  salaries.work(async (data, job) => {
    if (typeof data === 'string') return paid(data);
    assert.deepStrictEqual(await Array.fromAsync(job.partResults()), data.salaries);
    return paid(data.id);
  }, options);
} else {
  (await warren.jobs<Payment>(queue)).work(([[id]]) => paid(id), options);
}
