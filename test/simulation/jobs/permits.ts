import { SharedLimit } from '../../../src/cluster/shared-limits/shared-limit.ts';
import { queueId } from '../../../src/lib/ids.ts';
import { writeCommand } from '../../../src/queue/commands/command-table.ts';
import { gateway } from '../../harness/broker/session-client.ts';
import { BANK } from './scenario.ts';

/** The broker in memory has no node that gives permits. This class carries reports and permits between its shard and a shared limit. */
export class PermitCarrier {
  readonly #limit = new SharedLimit();
  readonly #queues: readonly string[];

  constructor(queues: readonly string[]) {
    this.#queues = queues;
    this.#limit.values = BANK;
  }

  /** Gives the permits of one second. `read` lets the workers take what a permit has allowed. */
  async give(second: number, read: () => void): Promise<void> {
    const endMs = (second + 1) * 1_000;
    for (let nowMs = second * 1_000; nowMs < endMs;) {
      await gateway.settle();
      for (const name of this.#queues) {
        const { id, home } = gateway.topology.queue('/', name)!;
        const use = gateway.machine(home.kind).browser.limitUse(id);
        if (use !== undefined) this.#limit.told(`${id}`, use, nowMs);
      }
      const permit = this.#limit.next(nowMs);
      if (permit === undefined) {
        nowMs = this.#limit.waitsUntilMs(nowMs) ?? endMs;
        continue;
      }
      const to = queueId(Number(permit.to));
      const command = { kind: 'give-permits', term: 1, to, count: permit.count } as const;
      gateway.home(gateway.topology.queueById(to)!.home)!.request(out => writeCommand(out, command), undefined);
      await gateway.settle();
      read();
      nowMs += 1_000 / BANK.perSecond;
    }
  }
}
