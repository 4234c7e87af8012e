import { failed } from '../../lib/result.ts';
import type { Result } from '../port/broker.ts';
import { type BrokerError, brokerErrorText } from '../port/broker-error.ts';
import { CERTIFIED, type Credentials, type Identity } from '../port/identity.ts';

/** One step of a login, for operators who want to know why a user cannot log in. */
export interface LoginStep {
  readonly name: string;
  readonly result: string;
  /** False: the login ends here. */
  readonly isRight: boolean;
}

export interface LoginExplanation {
  /** The login method, as in the setting `auth.order`. */
  readonly method: string;
  readonly steps: readonly LoginStep[];
  /** The stored users whose rights the login has. */
  readonly rights: readonly string[];
}

/** A source of users and their permissions: the cluster's own users, a directory, or an issuer of tokens. */
export interface IdentitySource {
  /**
   * Returns the user with these credentials, `login-refused`, or `unavailable` if the source does not answer. Undefined: the source does
   * not know this kind of credentials.
   */
  identify(credentials: Credentials): Promise<Result<Identity> | undefined>;
  /** Resolves when the source takes longer than usual. Logins wait for sources without this method. */
  late?(): Promise<void>;
  /** Called about every second, so that the source can check connected users. */
  recheck?(connected: Iterable<Identity>): void;
  /** The steps of a login. If `password` is undefined, it is not checked. */
  explainLogin?(user: string, password: string | undefined): Promise<LoginExplanation>;
}

/** The first source that accepts the credentials decides. If none does, the error has the reasons of all. */
export async function identify(
  sources: readonly IdentitySource[],
  credentials: Credentials,
): Promise<Result<Identity>> {
  const found = await ask(sources, credentials);
  if (found.ok) return found;
  const refusals = found.error;
  // If a source did not answer, the client must try again; a client with the right password may get the exact reason.
  const decisive =
    refusals.find(({ code }) => code !== 'login-refused') ??
    refusals.find(refusal => refusal.code === 'login-refused' && refusal.isProven);
  if (decisive !== undefined) return failed(decisive);
  const text = refusals.map(brokerErrorText).join('; ') || 'no source of users knows such credentials';
  return failed({ code: 'login-refused', text });
}

type Answers = Result<Identity, readonly BrokerError[]>;

/** A source that is late decides only if no later one accepts the credentials, so that other users do not wait for it. */
async function ask([source, ...others]: readonly IdentitySource[], credentials: Credentials): Promise<Answers> {
  if (source === undefined) return failed([]);
  const answer = source.identify(credentials);
  const late = source.late?.().then(() => undefined);
  const first = await (late === undefined ? answer : Promise.race([answer, late]));
  if (first?.ok) return first;
  if (first?.error.code === 'login-refused' && first.error.isLocked && credentials.proof === CERTIFIED) {
    return failed([first.error]);
  }
  const later = await ask(others, credentials);
  if (later.ok) return later;
  const found = await answer;
  if (found === undefined) return later;
  return found.ok ? found : failed([found.error, ...later.error]);
}
