import { JobAction, type JobState } from '../../gen/warren/v1/broker_pb.ts';
import { deliveryNameOf } from '../../message/delivery-name.ts';
import type { JobQuestions } from '../job-state/job-questions.ts';
import type { Link } from '../link/link.ts';
import { lostMessage, WarrenError } from '../values/errors.ts';

/** Messages that are settled sooner are not watched. */
const SHORT_MS = 100;

/** The parts of a client that its consumers share. */
export interface BrokerAccess {
  readonly link: Link;
  readonly questions: JobQuestions;
}

interface Watched {
  readonly controller: AbortController;
  /** Ends the watch. */
  end: () => void;
}

/** The signals of the messages that one consumer holds, by their numbers. A message has a signal only if its handler has asked for it. */
export class MessageSignals {
  /** Empty with nodes before 0.8.0. */
  consumerName = '';
  readonly #broker: BrokerAccess;
  readonly #queue: string;
  readonly #watched = new Map<number, Watched>();

  constructor(broker: BrokerAccess, queue: string) {
    this.#broker = broker;
    this.#queue = queue;
  }

  /** Aborted when the message was cancelled, which needs an id and a queue with `track`, or when its consumer has lost it. */
  of(number: number, id: string | undefined): AbortSignal {
    const watched: Watched = { controller: new AbortController(), end: () => {} };
    // A queue without `track` refuses the watch.
    if (id)
      watched.end = this.#broker.link.after(SHORT_MS, () => void this.#watch(number, id, watched).catch(() => {}));
    this.#watched.set(number, watched);
    return watched.controller.signal;
  }

  settled(number: number): void {
    if (this.#watched.size === 0) return;
    this.#watched.get(number)?.end();
    this.#watched.delete(number);
  }

  lose(number: number): void {
    const watched = this.#watched.get(number);
    this.settled(number);
    // The application's listeners must not run in the middle of a change of the consumer.
    if (watched !== undefined) queueMicrotask(() => watched.controller.abort(lostMessage()));
  }

  async #watch(number: number, id: string, watched: Watched): Promise<void> {
    const ending = new AbortController();
    watched.end = () => ending.abort();
    const delivery = deliveryNameOf(this.consumerName, number);
    // If the id was published again, the state is that of the new job.
    const changed = ({ cancelled, cancelledDeliveries }: JobState): void => {
      if (!cancelled && !cancelledDeliveries.includes(delivery)) return;
      queueMicrotask(() => {
        watched.end();
        watched.controller.abort(new WarrenError('CANCELLED', `message '${id}' was cancelled`));
      });
    };
    await this.#broker.questions.ask({
      action: JobAction.WATCH,
      queue: this.#queue,
      id,
      signal: ending.signal,
      changed,
    });
  }
}
