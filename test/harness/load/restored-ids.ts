import { encodeIds } from '../../../src/admin/rows/known-ids.ts';
import { AdminClient } from '../../../src/cli/lib/admin-client.ts';
import { digestOf } from '../../../src/lib/digest.ts';
import { REMEMBERED_MAX } from '../../../src/queue/commands/limits.ts';

/** The ids stay within a day for another hour. */
const PAST_MS = 23 * 3_600_000;

export const restoredId = (number: number): string => `old-${number}`;

/** Gives a queue the ids of the past day as a restore does, which costs far less than their jobs would. */
export async function restoreIds(address: string, queue: string, count: number): Promise<void> {
  const firstMs = Date.now() - PAST_MS;
  function* requests() {
    for (let from = 0; from < count; from += REMEMBERED_MAX) {
      const ids = Array.from({ length: Math.min(REMEMBERED_MAX, count - from) }, (_, i) => ({
        digest: digestOf(restoredId(from + i)),
        cameMs: Math.floor(firstMs + (PAST_MS * (from + i)) / count),
      }));
      yield { vhost: '/', queue, knownIds: encodeIds(ids) };
    }
  }
  const admin = await AdminClient.connect(new Map([['address', address]]));
  await Array.fromAsync(admin.converse('storeMessages', requests())).finally(() => admin.close());
}
