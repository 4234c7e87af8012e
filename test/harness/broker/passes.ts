import type { IdentitySource } from '../../../src/broker/access/identity-source.ts';
import type { Result } from '../../../src/broker/port/broker.ts';
import type { BrokerError } from '../../../src/broker/port/broker-error.ts';
import type { Credentials, Identity, Permission } from '../../../src/broker/port/identity.ts';
import { failed } from '../../../src/lib/result.ts';

/** The content of a pass: its holder, its validity, and the prefix of the names that it allows. */
export interface Pass {
  readonly holder: string;
  readonly endsAtMs: number;
  readonly prefix: string;
  readonly tags?: readonly string[];
}

const REFUSED: BrokerError = { code: 'login-refused', text: 'no such pass' };

/** A source of identities that the cluster does not store: who shows a pass is its holder, whatever name is given. */
export class Passes implements IdentitySource {
  readonly issued = new Map<string, Pass>();

  async identify({ proof }: Credentials): Promise<Result<Identity>> {
    const pass = typeof proof === 'string' ? this.issued.get(proof) : undefined;
    return pass === undefined ? failed(REFUSED) : { ok: true, value: new PassHolder(pass, this.issued) };
  }
}

class PassHolder implements Identity {
  readonly exists = true;
  version = 0;
  readonly #issued: ReadonlyMap<string, Pass>;
  #pass: Pass;
  #permission: Permission;

  constructor(pass: Pass, issued: ReadonlyMap<string, Pass>) {
    this.#issued = issued;
    this.#pass = pass;
    this.#permission = permissionOf(pass);
  }

  get name(): string {
    return this.#pass.holder;
  }
  get tags(): readonly string[] {
    return this.#pass.tags ?? [];
  }
  get endsAtMs(): number {
    return this.#pass.endsAtMs;
  }

  permission(vhost: string): Permission | undefined {
    return vhost === '/' ? this.#permission : undefined;
  }

  topicPermission(): Permission {
    return this.#permission;
  }

  async renew(secret: string): Promise<BrokerError | undefined> {
    const pass = this.#issued.get(secret);
    if (pass === undefined || pass.holder !== this.name) return REFUSED;
    this.#pass = pass;
    this.#permission = permissionOf(pass);
    this.version++;
    return undefined;
  }
}

const permissionOf = ({ prefix }: Pass): Permission => ({ allows: (_, name) => name.startsWith(prefix) });
