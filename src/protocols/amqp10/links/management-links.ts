import { NOT_SERVING } from '../../../broker/port/broker-error.ts';
import { fault } from '../codec/errors.ts';
import { Payload } from '../codec/frame-writer.ts';
import type { Flow } from '../codec/performatives.ts';
import { encodeResponse, readRequest } from '../management/request.ts';
import { answer, type ManagementContext } from '../management/resources.ts';
import type { MessageReceiver } from './incoming-link.ts';
import type { Link, LinkHost } from './link.ts';
import { ACCEPTED, rejected } from './outcomes.ts';
import type { OutgoingTransfers } from './outgoing-transfers.ts';
import type { PublishOutcomes } from './publish-outcomes.ts';
import { next, remaining } from './serial.ts';

/** The address of the two links that RabbitMQ's clients use to manage queues. */
export const MANAGEMENT = '/management';
/** The maximum number of responses that wait for credit or for the window of the session. */
const WAITING_MAX = 100;

/** The link on which a client receives the responses to its requests. */
export class ManagementResponses implements Link {
  readonly name: string;
  readonly #handle: number;
  readonly #host: LinkHost;
  readonly #transfers: OutgoingTransfers;
  readonly #waiting: Uint8Array[] = [];
  #deliveryCount = 0;
  #credit = 0;
  #isClosed = false;

  constructor(name: string, handle: number, host: LinkHost, transfers: OutgoingTransfers) {
    this.name = name;
    this.#handle = handle;
    this.#host = host;
    this.#transfers = transfers;
  }

  flow({ deliveryCount = 0, linkCredit, drain, echo }: Flow): void {
    if (linkCredit !== undefined) {
      this.#credit = Math.max(0, remaining(linkCredit, deliveryCount, this.#deliveryCount));
    }
    this.#transfers.afterwards(() => {
      this.#sendWaiting();
      if (drain) {
        this.#deliveryCount = next(this.#deliveryCount, this.#credit);
        this.#credit = 0;
      }
      if ((!drain && !echo) || this.#isClosed) return;
      this.#host.flow({ handle: this.#handle, deliveryCount: this.#deliveryCount, credit: this.#credit, drain });
    });
  }

  send(message: Uint8Array): void {
    if (this.#waiting.length === WAITING_MAX) {
      const text = 'too many responses wait for credit, or for the window of the session';
      this.#host.detach(this.#handle, fault('amqp:resource-limit-exceeded', text));
      return;
    }
    this.#waiting.push(message);
    this.#transfers.afterwards(() => this.#sendWaiting());
  }

  #sendWaiting(): void {
    while (!this.#isClosed && this.#credit > 0 && this.#waiting.length > 0) {
      this.#credit--;
      this.#deliveryCount = next(this.#deliveryCount);
      this.#transfers.send(this.#handle, undefined, new Payload([this.#waiting.shift()!]));
    }
  }

  close(): undefined {
    this.#isClosed = true;
    this.#transfers.withdraw(this.#handle);
    return undefined;
  }
}

export interface ManagementRequestsDependencies {
  readonly host: LinkHost;
  readonly outcomes: PublishOutcomes;
  /** Undefined while the node has no place in the cluster. */
  readonly context: () => ManagementContext | undefined;
  /** The other link of the pair, if the client has attached it. */
  readonly responses: () => ManagementResponses | undefined;
}

/** Answers the requests of a client in order. */
export class ManagementRequests implements MessageReceiver {
  readonly #handle: number;
  readonly #deps: ManagementRequestsDependencies;

  constructor(handle: number, deps: ManagementRequestsDependencies) {
    this.#handle = handle;
    this.#deps = deps;
  }

  async receive(delivery: number, isSettled: boolean, bytes: Uint8Array): Promise<void> {
    const { host, outcomes } = this.#deps;
    const request = readRequest(bytes, host.limits.headBytesMax);
    const error = request.ok ? undefined : request.error;
    if (!isSettled) {
      const sequence = outcomes.add(delivery);
      outcomes.decided(sequence, sequence, error === undefined ? ACCEPTED : rejected(error));
    } else if (error !== undefined) host.detach(this.#handle, error);
    if (!request.ok) return;
    const context = this.#deps.context();
    const responses = this.#deps.responses();
    if (context === undefined || responses === undefined) {
      const text =
        context === undefined
          ? NOT_SERVING.text
          : `the client must receive responses on a link with the same name and the address ${MANAGEMENT}`;
      host.detach(this.#handle, fault('amqp:precondition-failed', text));
      return;
    }
    responses.send(encodeResponse(await answer(request.value, context), request.value.messageId));
  }
}
