import { JobAction, type JobState } from '../../gen/warren/v1/broker_pb.ts';
import { deliveryNameOf } from '../../message/delivery-name.ts';
import type { JobQuestions } from '../job-state/job-questions.ts';
import type { Link } from '../link/link.ts';

/** Messages that are settled sooner are not watched. */
const SHORT_MS = 100;

/** The parts of a client that its consumers share. */
export interface BrokerAccess {
  readonly link: Link;
  readonly questions: JobQuestions;
}

/** Notices that messages of one stream are cancelled. That needs a queue with `track`; other queues refuse the watch. */
export class Cancellations {
  consumerName = '';
  readonly #broker: BrokerAccess;
  readonly #queue: string;

  constructor(broker: BrokerAccess, queue: string) {
    this.#broker = broker;
    this.#queue = queue;
  }

  /** Returns the function that ends the watch. */
  watch(number: number, id: string, onCancel: () => void): () => void {
    let end = this.#broker.link.after(SHORT_MS, () => {
      const ending = new AbortController();
      end = () => ending.abort();
      void this.#ask(number, id, ending.signal, onCancel).catch(() => {});
    });
    return () => end();
  }

  async #ask(number: number, id: string, signal: AbortSignal, onCancel: () => void): Promise<void> {
    const delivery = deliveryNameOf(this.consumerName, number);
    // If the id was published again, the state is that of the new job.
    const changed = ({ cancelled, cancelledDeliveries }: JobState): void => {
      if (cancelled || cancelledDeliveries.includes(delivery)) queueMicrotask(onCancel);
    };
    await this.#broker.questions.ask({ action: JobAction.WATCH, queue: this.#queue, id, signal, changed });
  }
}
