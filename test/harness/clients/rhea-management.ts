import rhea, { type Message } from 'rhea';
import { declaredPartitions } from './declared-partitions.ts';
import type { RheaClient, RheaReceiver, RheaSender } from './rhea-client.ts';

const { generate_uuid, message, string_to_uuid, types } = rhea;

export interface ManagementAnswer {
  readonly status: number;
  readonly body: unknown;
}

const VALUE_SECTION = Buffer.from([0, 0x53, 0x77]);

const head = (id: unknown, method: string, path: string): Omit<Message, 'body'> => ({
  message_id: id as string,
  to: path,
  subject: method,
  reply_to: '$me',
});

/** The body of a request, which declares a queue with partitions if the tests run in that way. */
function withPartitions(method: string, path: string, body: unknown): unknown {
  if (method !== 'PUT' || !path.startsWith('/queues/') || body === null) return body;
  const { arguments: given = {} } = body as { readonly arguments?: object };
  return { ...(body as object), arguments: { ...given, ...declaredPartitions(body as object, given) } };
}

/** Manages queues as RabbitMQ's clients for AMQP 1.0 do: requests on one link, responses on another of the same name. */
export class RheaManagement {
  readonly #requests: RheaSender;
  readonly #responses: RheaReceiver;

  private constructor(requests: RheaSender, responses: RheaReceiver) {
    this.#requests = requests;
    this.#responses = responses;
  }

  static async open(client: RheaClient): Promise<RheaManagement> {
    const pair = { name: 'management-link-pair', properties: { paired: true }, snd_settle_mode: 1 } as const;
    const requests = await client.sender({ ...pair, source: '/management', target: '/management' } as object);
    const responses = await client.receiver({ ...pair, source: '/management', target: '/management' } as object);
    return new RheaManagement(requests, responses);
  }

  async ask(method: string, path: string, body: unknown = null): Promise<ManagementAnswer> {
    const id = string_to_uuid(generate_uuid());
    this.#requests.link.send({
      ...head(id, method, path),
      body: body instanceof Map ? types.wrap_map(Object.fromEntries(body)) : withPartitions(method, path, body),
    });
    return this.#answerTo(id);
  }

  /** Sends an empty body before the properties, as RabbitMQ's client for Python does. */
  askBodyFirst(method: string, path: string): Promise<ManagementAnswer> {
    const id = string_to_uuid(generate_uuid());
    const bytes = message.encode({ ...head(id, method, path), body: null });
    const bodyStart = bytes.indexOf(VALUE_SECTION);
    this.#requests.link.send(Buffer.concat([bytes.subarray(bodyStart), bytes.subarray(0, bodyStart)]), undefined, 0);
    return this.#answerTo(id);
  }

  async #answerTo(id: unknown): Promise<ManagementAnswer> {
    const { message: answer } = await this.#responses.next();
    if (`${answer.correlation_id}` !== `${id}`) throw new Error('the response belongs to another request');
    return { status: Number(answer.subject), body: answer.body };
  }
}
