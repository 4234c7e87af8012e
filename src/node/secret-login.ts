import { createHmac, timingSafeEqual } from 'node:crypto';
import type { IdentitySource } from '../broker/access/identity-source.ts';
import type { Result } from '../broker/port/broker.ts';
import type { Credentials, Identity, Permission } from '../broker/port/identity.ts';
import type { Clock } from '../lib/clock.ts';
import { failed } from '../lib/result.ts';

/** How long a login is valid. The clocks of both sides must differ by less. */
const LIFE_MS = 60_000;
const SHAPE = /^warren-secret\.(\d{13})\.([0-9a-f]{64})$/;

/** The user name of logins with the cluster's secret. */
export const SECRET_HOLDER = 'rabbitmqctl';

const proofOf = (secret: string, timeMs: string): string =>
  createHmac('sha256', secret).update(`login of the command line\0${timeMs}`).digest('hex');

/** Returns a password that proves knowledge of the cluster's secret without sending it. */
export const secretPassword = (secret: string, nowMs: number): string =>
  `warren-secret.${nowMs}.${proofOf(secret, String(nowMs))}`;

const EVERYTHING: Permission = { allows: () => true };

/** Has all permissions, because the secret also allows running a node of the cluster. */
const OPERATOR: Identity = {
  name: SECRET_HOLDER,
  tags: ['administrator'],
  version: 0,
  exists: true,
  endsAtMs: Number.POSITIVE_INFINITY,
  permission: () => EVERYTHING,
  topicPermission: () => undefined,
  renew: () => Promise.resolve(undefined),
};

/**
 * Logins with the secret that all nodes share. They let the command line on a node's machine work without a user, like the Erlang cookie in
 * RabbitMQ.
 */
export class SecretLogin implements IdentitySource {
  readonly #secrets: readonly string[];
  readonly #clock: Pick<Clock, 'wallMs'>;

  /** Empty secrets are left out. */
  constructor(secrets: readonly string[], clock: Pick<Clock, 'wallMs'>) {
    this.#secrets = secrets.filter(secret => secret !== '');
    this.#clock = clock;
  }

  identify({ proof }: Credentials): Promise<Result<Identity> | undefined> {
    const [, timeMs, given] = (typeof proof === 'string' && SHAPE.exec(proof)) || [];
    if (timeMs === undefined) return Promise.resolve(undefined);
    return Promise.resolve(this.#check(timeMs, given!));
  }

  #check(timeMs: string, given: string): Result<Identity> {
    const refused = (text: string) => failed({ code: 'login-refused', text } as const);
    if (!this.#secrets.some(secret => timingSafeEqual(Buffer.from(given), Buffer.from(proofOf(secret, timeMs))))) {
      return refused('the shared secret differs');
    }
    const isNow = Math.abs(this.#clock.wallMs() - Number(timeMs)) < LIFE_MS;
    return isNow ? { ok: true, value: OPERATOR } : refused('a login with the shared secret is too old');
  }
}
