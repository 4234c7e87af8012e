import { expect, it } from 'vitest';
import { runServices } from './services-run.ts';

it.each([1, 2, 121_063])(
  'services go on after nodes have stalled, lost their leases and restarted (seed %i)',
  async seed => {
    const { violation, arrivals } = await runServices(seed);
    expect(violation).toBeUndefined();
    expect(arrivals).toBeGreaterThan(20);
  },
);
