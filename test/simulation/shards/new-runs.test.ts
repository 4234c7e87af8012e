import { expect, it } from 'vitest';
import { seeds } from '../../harness/runs.ts';
import { describeFailure, runOf } from './run.ts';
import { simulate } from './simulate.ts';

it('the simulated cluster keeps its promises in new runs', async () => {
  for (const number of seeds(30)) {
    const report = await simulate(await runOf(number));
    const replay = `npm run long -- simulate --seed ${number} --runs 1`;
    expect(report.violation, `${describeFailure(report)}\n\n${replay}`).toBeUndefined();
  }
});
