import type { Clock } from '../../lib/clock.ts';
import type { NodeStore } from '../../replication/replica/node-store.ts';
import type { Switchover } from '../metadata/switchovers.ts';
import { type Decision, loadDecision, saveDecision } from './decision.ts';
import type { RecoveryPointFollower } from './recovery-point-follower.ts';

/** The time for the answer to reach the primary before the standby stops. */
const LAST_ANSWER_MS = 200;

/** The question to a standby. `isWithdrawn`: it must say no, unless it has said yes before. */
export interface Offer extends Switchover {
  readonly isWithdrawn: boolean;
}

/** `yes` and `no` are final for a switchover, also after a restart. `not-yet`: the standby lacks entries, or receives a snapshot. */
export type OfferAnswer = 'yes' | 'no' | 'not-yet';

export interface SuccessionDependencies {
  readonly follower: Pick<RecoveryPointFollower, 'pinRecoveryPointFrom'>;
  readonly store: Pick<NodeStore, 'recoveryPoints'>;
  readonly clock: Pick<Clock, 'after' | 'wallMs'>;
  readonly listener: { switchoverAccepted(): void };
}

/** A standby's answers to switchovers (R35). */
export class Succession {
  readonly #deps: SuccessionDependencies;
  #decision: Decision = {};
  /** Resolves when `#decision` is durable. */
  #saved: Promise<void> = Promise.resolve();

  constructor(deps: SuccessionDependencies) {
    this.#deps = deps;
  }

  /** Must resolve before the first offer. Returns a sentence if the standby cannot know what it has answered. */
  async load(): Promise<string | undefined> {
    const decision = await loadDecision(this.#deps.store);
    if (!decision.ok) return decision.error;
    this.#decision = decision.value;
    return undefined;
  }

  /** Returns undefined while the standby takes over because of another switchover. */
  async answer(offer: Offer): Promise<OfferAnswer | undefined> {
    const answer = this.#decide(offer);
    await this.#saved;
    return answer;
  }

  #decide({ clusterId, number, sealedAt, isWithdrawn }: Offer): OfferAnswer | undefined {
    const { follower, clock, listener } = this.#deps;
    const { takeOver, declinedThrough = 0 } = this.#decision;
    if (takeOver !== undefined) return takeOver.clusterId === clusterId ? 'yes' : undefined;
    if (number <= declinedThrough) return 'no';
    if (isWithdrawn) {
      this.#save({ declinedThrough: number });
      return 'no';
    }
    if (sealedAt === 0 || !follower.pinRecoveryPointFrom(sealedAt)) return 'not-yet';
    this.#save({ takeOver: { clusterId, atMs: Math.floor(clock.wallMs()) } });
    void this.#saved.then(() => clock.after(LAST_ANSWER_MS, () => listener.switchoverAccepted()));
    return 'yes';
  }

  #save(decision: Decision): void {
    this.#decision = decision;
    this.#saved = this.#saved.then(() => saveDecision(this.#deps.store, decision));
  }
}
