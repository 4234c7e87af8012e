import { pause } from '../../lib/clock.ts';
import { failed } from '../../lib/result.ts';
import { type IdentitySource, identify, type LoginExplanation } from '../access/identity-source.ts';
import { LoginBrakes } from '../access/login-brakes.ts';
import type { Result } from '../port/broker.ts';
import { brokerErrorText } from '../port/broker-error.ts';
import type { GivenCredentials, Identity } from '../port/identity.ts';

export interface LoginDependencies {
  readonly isLoopback: (address: string) => boolean;
  /** The first source that accepts a login decides. */
  readonly sources: readonly IdentitySource[];
  /** Logs why a login was refused, because clients do not get the reason. */
  readonly loginRefused: (peerAddress: string, reason: string) => void;
  /** Called when a user who must be local is refused, although the password is right. */
  readonly refusedAsRemote?: (user: string, peerAddress: string) => void;
  readonly monotonicMs: () => number;
  /** Calls the callback once, after the delay. */
  readonly after: (delayMs: number, callback: () => void) => void;
}

/** The logins of clients to this node. */
export class Logins {
  readonly #brakes = new LoginBrakes();
  readonly #loopbackUsers: readonly string[];
  readonly #deps: LoginDependencies;

  constructor(loopbackUsers: readonly string[], deps: LoginDependencies) {
    this.#loopbackUsers = loopbackUsers;
    this.#deps = deps;
  }

  /** Numbers for operators. */
  facts() {
    const { refused, delayed } = this.#brakes;
    return { refused, delayed, slowed: this.#brakes.slowed(this.#deps.monotonicMs()) };
  }

  /** Lets the sources check the users that are connected. */
  recheck(connected: Iterable<Identity>): void {
    for (const source of this.#deps.sources) source.recheck?.(connected);
  }

  /** The steps of a login, by source. Issuers of tokens have none. */
  async explain(user: string, password: string | undefined): Promise<readonly LoginExplanation[]> {
    const found = await Promise.all(this.#deps.sources.map(source => source.explainLogin?.(user, password)));
    return found.filter(explanation => explanation !== undefined);
  }

  async authenticate(credentials: GivenCredentials, peerAddress: string): Promise<Result<Identity>> {
    const known = await this.#identify(credentials, peerAddress);
    if (known.ok) return known;
    this.#deps.loginRefused(peerAddress, brokerErrorText(known.error));
    if ((known.error.code === 'login-refused' && known.error.isProven) || !credentials.ok) return known;
    const address = peerAddress.replace(/^ipv[46]:/, '').replace(/:\d+$/, '');
    const delayMs = this.#brakes.refuse(credentials.value.user ?? '', address, this.#deps.monotonicMs());
    if (delayMs === 0) return known;
    await pause(this.#deps, delayMs);
    this.#brakes.answered();
    return known;
  }

  async #identify(credentials: GivenCredentials, peerAddress: string): Promise<Result<Identity>> {
    if (!credentials.ok) return failed({ code: 'login-refused', text: credentials.error });
    const known = await identify(this.#deps.sources, credentials.value);
    if (!known.ok) return known;
    const { name } = known.value;
    if (!this.#loopbackUsers.includes(name) || this.#deps.isLoopback(peerAddress)) return known;
    this.#deps.refusedAsRemote?.(name, peerAddress);
    const remedy =
      "a proxy and a page of another site are not local; create another user with 'warren users add' on the node's machine or in its container, or remove this one from the setting 'loopbackUsers'";
    const text = `user '${name}' can only connect via localhost: ${remedy}`;
    return failed({ code: 'login-refused', text, isProven: true });
  }
}
