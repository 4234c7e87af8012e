/**
 * Single active consumer. The subscriptions to a stream with one name form a group, on whichever nodes they are, and one of them reads.
 * Groups consist of claims (`broker/internal/claim.ts`), so they end with their subscriptions, or with the lease of a dead node (R24).
 *
 * 1. Each member holds a claim. Every node sees the claims in the order of their declaration.
 * 2. The first member is wanted. In partition p of a super stream, it is number p modulo their count.
 * 3. The wanted member takes a second claim, the lock of the group, and then becomes active.
 * 4. A member that is no longer wanted becomes inactive, and releases the lock when its last offset is stored.
 *
 * Only the holder of the lock is active, whatever the nodes think of who is wanted.
 */

import { randomBytes } from 'node:crypto';
import { claim } from '../../broker/internal/claim.ts';
import { claimName } from '../../broker/internal/claim-names.ts';
import type { InternalClient } from '../../broker/internal/internal-client.ts';
import type { InternalBroker } from '../../broker/port/broker.ts';
import type { Clock } from '../../lib/clock.ts';
import { digestOf } from '../../lib/digest.ts';

const PREFIX = claimName('stream-group', '');
const LOCK = 'lock';
/** Members look at the claims at each tenth tick, and at each tick for a while after a change on this node. */
const TICK_MS = 20;
const QUICK_TICKS = 50;

export interface GroupMember {
  readonly vhost: string;
  /** The id of the stream. */
  readonly stream: number;
  readonly name: string;
  /** The position of the stream in its super stream; 0 without one. */
  readonly partition: number;
  activate(): Promise<void>;
  deactivate(): Promise<void>;
  /** Resolves when the offsets that the member has sent are stored. */
  stored(): Promise<void>;
  /** Called when the node has ended a claim. The member must stop reading. */
  lost(): void;
}

interface Seat {
  readonly group: string;
  readonly name: string;
  readonly client: InternalClient;
  lock: InternalClient | undefined;
  /** The change that is in progress. */
  change: Promise<void> | undefined;
}

/** The members of groups on this node. */
export class ConsumerGroups {
  readonly #broker: InternalBroker;
  readonly #clock: Clock;
  readonly #seats = new Map<GroupMember, Seat>();
  #stopChecking: (() => void) | undefined;
  #ticksSinceChange = 0;

  constructor(broker: InternalBroker, clock: Clock) {
    this.#broker = broker;
    this.#clock = clock;
  }

  /** Returns false if the cluster does not answer. */
  async join(member: GroupMember): Promise<boolean> {
    const group = `${PREFIX}${member.stream}-${digestOf(member.name).join('-')}`;
    const name = `${group}.${randomBytes(12).toString('hex')}`;
    const client = await claim(this.#broker, { vhost: member.vhost }, name, () => {
      if (this.#seats.has(member)) member.lost();
    });
    if (client === undefined) return false;
    this.#seats.set(member, { group, name, client, lock: undefined, change: undefined });
    this.#ticksSinceChange = 0;
    this.#stopChecking ??= this.#clock.every(TICK_MS, () => this.#check());
    return true;
  }

  /** The member must have stopped reading, and must end its `activate` or `deactivate`. */
  async leave(member: GroupMember): Promise<void> {
    const seat = this.#seats.get(member);
    if (seat === undefined) return;
    this.#seats.delete(member);
    if (this.#seats.size === 0) {
      this.#stopChecking?.();
      this.#stopChecking = undefined;
    }
    seat.client.close();
    await seat.change;
    await this.#unlock(member, seat);
  }

  #check(): void {
    if (++this.#ticksSinceChange > QUICK_TICKS && this.#ticksSinceChange % 10 !== 0) return;
    const byVhost = new Map<string, ReadonlyMap<string, readonly string[]>>();
    for (const [member, seat] of this.#seats) {
      if (seat.change !== undefined) continue;
      const claims = byVhost.getOrInsertComputed(member.vhost, () => claimsByGroup(seat.client)).get(seat.group) ?? [];
      const members = claims.filter(name => !name.endsWith(LOCK));
      const isWanted = members[member.partition % members.length] === seat.name;
      const isFree = members.length === claims.length;
      if (seat.lock === undefined ? !(isWanted && isFree) : isWanted) continue;
      seat.change = this.#change(member, seat).then(() => {
        seat.change = undefined;
      });
    }
  }

  /** Makes an active member inactive, and an inactive one active. */
  async #change(member: GroupMember, seat: Seat): Promise<void> {
    if (seat.lock !== undefined) return member.deactivate().then(() => this.#unlock(member, seat));
    seat.lock = await claim(this.#broker, { vhost: member.vhost }, `${seat.group}.${LOCK}`, () => {
      if (seat.lock !== undefined) member.lost();
    });
    if (seat.lock !== undefined && this.#seats.has(member)) await member.activate();
  }

  async #unlock(member: GroupMember, seat: Seat): Promise<void> {
    const { lock } = seat;
    if (lock === undefined) return;
    await member.stored();
    seat.lock = undefined;
    lock.close();
    this.#ticksSinceChange = 0;
  }
}

function claimsByGroup({ session }: InternalClient): ReadonlyMap<string, readonly string[]> {
  const groups = new Map<string, string[]>();
  for (const name of session.queuesNamed(PREFIX)) {
    groups.getOrInsertComputed(name.slice(0, name.lastIndexOf('.')), () => []).push(name);
  }
  return groups;
}
