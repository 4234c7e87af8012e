/**
 * Moves a running shovel of release 1.1.0 from its temporary queue to the durable one. A restart would lose the messages of the temporary
 * queue. So the durable queue is bound first, then the temporary one is unbound, and the shovel reconnects when it has settled all messages of
 * that queue. The order stays. A message that is routed while both are bound arrives twice.
 */

export const HANDED_OVER = 'it continues with its durable queue';

/** The requests to the broker of the two queues. */
export interface HandoverSteps {
  /** Binds the durable queue, and then unbinds the temporary one. False if the temporary queue is still needed. */
  switchBinding(): Promise<boolean>;
  /** Repeats the binding of the temporary queue. */
  bindAgain(): Promise<unknown>;
  /** Ends the source if the temporary queue has no messages left, including unsettled ones. */
  leaveIfEmpty(): Promise<void>;
}

export class QueueHandover {
  readonly #steps: HandoverSteps;
  #isSwitched = false;
  #isBusy = false;

  constructor(steps: HandoverSteps) {
    this.#steps = steps;
  }

  /** Called every few seconds, so that messages which were routed before the last step have arrived. */
  async advance(mayBegin: boolean): Promise<void> {
    if (this.#isBusy) return;
    this.#isBusy = true;
    if (this.#isSwitched) await this.#steps.leaveIfEmpty();
    else if (mayBegin && (await this.#steps.switchBinding())) this.#isSwitched = true;
    else await this.#steps.bindAgain();
    this.#isBusy = false;
  }
}
