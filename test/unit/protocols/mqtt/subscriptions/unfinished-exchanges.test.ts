import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import {
  decodeExchanges,
  encodeExchanges,
} from '../../../../../src/protocols/mqtt/subscriptions/unfinished-exchanges.ts';

it('the next connection reads what the last one has left', async () => {
  const idArb = fc.integer({ min: 1, max: 65_535 });
  const markArb = fc.option(fc.nat({ max: 0xffff_ffff }), { nil: undefined });
  const sentArb = fc.array(
    fc.record({ id: idArb, qos: fc.constantFrom(1, 2), mark: markArb, isReceived: fc.boolean() }),
  );
  await fc.assert(
    fc.property(sentArb, fc.array(idArb), (sent, received) => {
      expect(decodeExchanges(encodeExchanges({ sent, received }))).toEqual({ sent, received });
    }),
  );
});
