/**
 * Moves a running shovel from its temporary queue on another broker to the durable one, when the upgrade from 1.1.0 is finished. A restart
 * would lose the messages of the temporary queue. So the durable queue is bound first, then the temporary one is unbound, and the shovel
 * reconnects when it has settled all messages of that queue. The order stays. A message that is routed while both are bound arrives twice.
 */
import type { MethodOf } from '../../protocols/amqp/methods.ts';
import type { AmqpChannel } from './amqp-channel.ts';

/** The requests for one of the two queues. */
interface BoundQueue {
  readonly declare: MethodOf<'queue.declare'>;
  readonly bind: MethodOf<'queue.bind'>;
}

export class QueueHandover {
  readonly #client: AmqpChannel;
  readonly #temporary: BoundQueue;
  readonly #durable: BoundQueue;
  #state: 'bound' | 'unbound' | 'empty' = 'bound';

  /** The declaration of the temporary queue is passive. */
  constructor(client: AmqpChannel, temporary: BoundQueue, durable: BoundQueue) {
    this.#client = client;
    this.#temporary = temporary;
    this.#durable = durable;
  }

  /** Whether the temporary queue has sent its last message, which may still be on its way for a moment. */
  get isEmpty(): boolean {
    return this.#state === 'empty';
  }

  /** Called regularly. While the other broker refuses the durable queue, the temporary one stays bound. */
  async advance(): Promise<void> {
    const { declare, bind } = this.#temporary;
    const { noWait: _, ...binding } = bind;
    const unbind = { ...binding, name: 'queue.unbind' } as const;
    const moved = await this.#client.askAside(this.#durable.declare, this.#durable.bind, unbind);
    if (moved === undefined) return;
    if (moved.name === 'queue.unbind-ok' && this.#state === 'bound') this.#state = 'unbound';
    const reply = await this.#client.askAside(this.#state === 'bound' ? bind : declare);
    if (reply?.name === 'queue.declare-ok' && reply.messageCount === 0) this.#state = 'empty';
  }
}
