import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { lockReasonOf } from '../../../../../src/broker/access/directory/entry.ts';

const NOW_MS = Date.UTC(2026, 0, 1);
/** Active Directory's number for a time. */
const stepsAt = (ms: number): string => String((BigInt(ms) + 11_644_473_600_000n) * 10_000n);

it.each([
  [{}, undefined],
  [{ useraccountcontrol: '512' }, undefined],
  [{ useraccountcontrol: '514' }, /locked/],
  [{ useraccountcontrol: '66050' }, /locked/],
  [{ accountexpires: '0' }, undefined],
  [{ accountexpires: '9223372036854775807' }, undefined],
  [{ accountexpires: stepsAt(NOW_MS + 1_000) }, undefined],
  [{ accountexpires: stepsAt(NOW_MS - 1_000) }, /expired/],
  [{ pwdaccountlockedtime: '000001010000Z' }, /locked/],
  // Locked after wrong passwords.
  [{ pwdaccountlockedtime: '20251231120000Z' }, undefined],
  [{ pwdendtime: '20260101000000Z' }, /expired/],
  [{ pwdendtime: '20260101000001Z' }, undefined],
  [{ pwdendtime: '000001010000Z' }, /expired/],
  [{ pwdendtime: '20251231235959.5Z' }, /expired/],
  [{ pwdendtime: '2026010101+02' }, /expired/],
  [{ pwdendtime: '202512312330-0100' }, undefined],
  [{ pwdstarttime: '20260101000001Z' }, /not valid yet/],
  [{ pwdstarttime: '20260101000000Z', pwdendtime: '20270101000000Z' }, undefined],
  [{ nsaccountlock: 'TRUE' }, /locked/],
  [{ nsaccountlock: 'false' }, undefined],
])('reads %j', (attributes, reason) => {
  const values = new Map(Object.entries(attributes).map(([name, value]) => [name, [String(value)]]));
  const lock = lockReasonOf({ name: 'cn=a', attributes: values }, NOW_MS);
  if (reason === undefined) expect(lock).toBeUndefined();
  else expect(lock).toMatch(reason);
});

it('an account ends exactly at its pwdEndTime', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 0, max: 2 ** 33 }), seconds => {
      const text = new Date(seconds * 1_000).toISOString().replace(/[-T:]|\.000/g, '');
      const entry = { name: 'cn=a', attributes: new Map([['pwdendtime', [text]]]) };
      const reasons = [-1, 0].map(ms => lockReasonOf(entry, seconds * 1_000 + ms));
      expect(reasons).toEqual([undefined, 'the account has expired']);
    }),
  );
});
