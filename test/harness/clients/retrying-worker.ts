import type { ConfirmChannel, GetMessage } from 'amqplib';
import { eventually } from '../waiting.ts';

export const RETRIED = 'retried after OSError';

/** Publishes and settles jobs step by step, as a Celery worker with `warren_celery` does. */
export class RetryingWorker {
  readonly channel: ConfirmChannel;

  constructor(channel: ConfirmChannel) {
    this.channel = channel;
  }

  async publish(queue: string, messageId: string, options: object = {}): Promise<void> {
    this.channel.sendToQueue(queue, Buffer.from('[]'), { messageId, persistent: true, ...options });
    await this.channel.waitForConfirms();
  }

  take(queue: string): Promise<GetMessage> {
    return eventually(`a message in ${queue}`, async () => (await this.channel.get(queue)) || undefined);
  }

  /** Publishes the next attempt, and acknowledges this one with a reason. */
  async retry(message: GetMessage, queue = message.fields.routingKey): Promise<void> {
    const [id, retries = 0] = (message.properties.messageId as string).split('#retry-');
    await this.publish(queue, `${id}#retry-${Number(retries) + 1}`, { headers: message.properties.headers });
    await this.#tell(message, RETRIED);
    await this.finish(message);
  }

  /** Returns when the queue has the acknowledgement. */
  async finish(message: GetMessage): Promise<void> {
    this.channel.ack(message);
    await this.channel.checkQueue(message.fields.routingKey);
  }

  async giveUp(message: GetMessage, reason: string): Promise<void> {
    await this.#tell(message, reason);
    this.channel.reject(message, false);
    await this.channel.checkQueue(message.fields.routingKey);
  }

  #tell({ fields }: GetMessage, reason: string): Promise<void> {
    this.channel.publish('', `amq.reason.${fields.deliveryTag}`, Buffer.from(reason));
    return this.channel.waitForConfirms();
  }
}
