import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { readKeptRun } from './kept-run.ts';
import { QUIET_SWARM } from './quiet-swarm.ts';
import { describeFailure } from './run.ts';
import { simulate } from './simulate.ts';

const FOLDER = join(import.meta.dirname, 'regressions');
const files = readdirSync(FOLDER).filter(name => name.endsWith('.json'));

describe('runs that found a bug find nothing any more', () => {
  it.each(files)('%s', async file => {
    const run = await readKeptRun(file, readFileSync(join(FOLDER, file), 'utf8'));
    const report = await simulate(run);
    expect(report.violation, `${run.what}\n\n${describeFailure(report)}`).toBeUndefined();
  });
});

describe('a kept run', () => {
  const kept = { what: 'a bug', commit: 'abc', seed: 1, swarm: QUIET_SWARM, plan: [{ do: 'advance', ms: 5 }] };
  const read = (changes: object): Promise<unknown> => readKeptRun('old.json', JSON.stringify({ ...kept, ...changes }));

  it('that lacks what came later is read as if that did not exist', async () => {
    const { network: _, ...older } = QUIET_SWARM;
    expect(await read({ swarm: older })).toMatchObject({
      swarm: { network: { delayMs: QUIET_SWARM.network.delayMs } },
    });
    expect(await read({ plan: [{ do: 'partition', side: 1, ms: 300 }] })).toMatchObject({
      plan: [{ oneWay: false, separates: 'some' }],
    });
  });

  it('that says something the simulator does not know is an error which names it', async () => {
    await expect(read({ swarm: { ...QUIET_SWARM, gremlins: 1 } })).rejects.toThrow('old.json does not fit');
    await expect(read({ swarm: { ...QUIET_SWARM, gremlins: 1 } })).rejects.toThrow(
      'there is no swarm.gremlins any more',
    );
    await expect(read({ swarm: { ...QUIET_SWARM, clockSkew: 'much' } })).rejects.toThrow('swarm.clockSkew is a string');
    await expect(read({ plan: [{ do: 'meteor' }] })).rejects.toThrow('no action is called meteor any more');
    await expect(read({ plan: [{ do: 'advance', ms: 5, hours: 1 }] })).rejects.toThrow('advance has no hours any more');
    await expect(read({ plan: [{ do: 'advance', ms: 'long' }] })).rejects.toThrow('ms of advance is a string');
    await expect(read({ what: '' })).rejects.toThrow('which bug');
  });
});
