import { expect, it } from 'vitest';
import { notServing } from '../../../src/broker/port/broker-error.ts';
import { waitingFor } from '../../../src/cluster/membership/waiting.ts';
import { majorityText } from '../../../web/src/lib/majority.ts';

function refusal(...areLinked: boolean[]): string {
  const others = areLinked.map((isLinked, i) => ({ name: `warren-${i + 1}`, isLinked }));
  const readiness = { hasIncarnation: false, leader: undefined, version: 1, leaderSupports: undefined, others };
  return notServing(`the node waits for ${waitingFor(readiness)}`).text;
}

it('names the missing nodes of a cluster without a majority, and the next step', () => {
  expect(majorityText(refusal(false, false))).toMatch(
    /no majority: it does not reach warren-1, warren-2, .* Start the missing/,
  );
  expect(majorityText(refusal(false))).toContain('does not reach warren-1,');
  expect(majorityText(refusal(true, false))).toBeUndefined();
});
