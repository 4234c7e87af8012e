import { failed, succeeded } from '../../lib/result.ts';
import type { CertificateLogin, Credentials, GivenCredentials } from './identity.ts';
import { DEFAULT_VHOST } from './names.ts';

/** What applies to clients of MQTT and STOMP that leave out parts of their login. */
export interface LoginDefaults {
  readonly vhost: string;
  /** The login of clients without a user name. Undefined: they are refused. */
  readonly anonymous: Credentials | undefined;
  /** Whether a certificate names the user of a client without a user name. */
  readonly hasCertificateLogin: boolean;
}

/** Clients without any credentials are logged in as `guest` with the default password, as in RabbitMQ. */
export const LOGIN_DEFAULTS: LoginDefaults = {
  vhost: DEFAULT_VHOST,
  anonymous: { user: 'guest', proof: 'guest' },
  hasCertificateLogin: true,
};

/** The credentials of a client that sends none. */
export const anonymousLogin = (
  { anonymous, hasCertificateLogin }: LoginDefaults,
  certificate: CertificateLogin,
): GivenCredentials =>
  (hasCertificateLogin ? certificate : undefined) ??
  (anonymous ? succeeded(anonymous) : failed('clients without a user name are refused'));
