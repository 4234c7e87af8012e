/**
 * The receipt of an AMQP 0-9-1 delivery names it in the renewals of its lease (R41). It has all that a node needs for that, so nodes
 * remember nothing: `NUMBER.CHECK.SECRET.QUEUE`. Clients treat it as opaque.
 *
 * The node chooses the secret. Clients repeat their arguments when they reconnect, so with a secret of theirs, an old receipt could
 * acknowledge another job. The check only lets a node tell a foreign or altered receipt from that of a lease that has ended.
 */

import { utf8Encode } from '../lib/bytes.ts';
import type { Digest } from '../lib/digest.ts';
import { leaseKeyOf } from './job-lease.ts';

/** Empty if the delivery has no lease. */
export const RECEIPT_HEADER = 'x-receipt';

/** The login for which receipts are valid. */
export interface ReceiptHolder {
  readonly clusterId: string | undefined;
  readonly vhost: string;
  readonly user: string;
}

/** The receipts of one consumer. */
export class Receipts {
  readonly queue: string;
  readonly key: Digest;
  readonly #secret: string;

  /** `secret`: 22 random characters of base64url. */
  constructor({ clusterId, vhost, user }: ReceiptHolder, queue: string, secret: string) {
    this.queue = queue;
    this.key = leaseKeyOf(clusterId, user, utf8Encode(JSON.stringify([secret, vhost, queue])));
    this.#secret = secret;
  }

  textOf(number: number): string {
    const check = (this.key[1] + number) >>> 0;
    return `${number}.${check.toString(36)}.${this.#secret}.${this.queue}`;
  }
}

/** The parts of a receipt, which `Receipts.textOf` must confirm. Undefined if the text is no receipt. */
export function readReceipt(text: string): { number: number; secret: string; queue: string } | undefined {
  const [, number, secret, queue] = /^([1-9]\d{0,13})\.\w{1,7}\.([\w-]{22})\.(.{1,255})$/s.exec(text) ?? [];
  return secret === undefined || queue === undefined ? undefined : { number: Number(number), secret, queue };
}
