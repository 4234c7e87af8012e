import { create } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';
import { Hold, type Holder } from '../../../src/client/consuming/hold.ts';
import { Lease } from '../../../src/client/consuming/lease.ts';
import { UnsavedProgress } from '../../../src/client/job-state/progress.ts';
import type { Link } from '../../../src/client/link/link.ts';
import { toFields } from '../../../src/client/values/fields.ts';
import { DeliverySchema } from '../../../src/gen/warren/v1/broker_pb.ts';

it.each([
  [false, 'the message may be delivered again'],
  [true, 'its message is settled, and the progress may not be saved'],
])('tells what has become of a message whose stream breaks during a save; settled: %s', async (isSettled, text) => {
  const unsaved = new UnsavedProgress();
  const hold = new Hold({ save: () => unsaved.add() } as unknown as Holder, { number: 1n, receipt: 1n }, 0);
  const saved = hold.save('1', undefined);
  if (isSettled) hold.settled();
  unsaved.lose();
  await expect(saved).rejects.toMatchObject({ code: 'CANCELLED', message: expect.stringContaining(text) });
});

it.each([
  [{}, 10, false],
  [{ 'x-warren-attempts': 2 }, 10, false],
  [{ 'x-warren-attempts': 1 }, 10, true],
  [{}, 1, true],
])(
  'reports the error of a job with %j, of at most %i attempts, while its lease is in doubt: %s',
  (headers, maxAttempts, isReported) => {
    const delivery = create(DeliverySchema, { number: 1n, receipt: 1n, message: { headers: toFields(headers) } });
    const hold = new Hold({ maxAttempts } as Holder, delivery, 0);
    const lease = new Lease({} as Link, 'payments');
    lease.delivered(hold);
    hold.doubt();
    expect(lease.settled(hold, { how: 'retry', pauseMs: 0, reason: 'no answer' })).toBe(isReported);
  },
);
