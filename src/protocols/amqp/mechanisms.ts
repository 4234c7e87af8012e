import type { GivenCredentials } from '../../broker/port/identity.ts';
import { utf8Encode } from '../../lib/bytes.ts';
import { failed, succeeded } from '../../lib/result.ts';
import { readFields } from '../../message/field-table-wire.ts';
import { AmqpReader } from '../../message/primitives.ts';
import { decodeText } from '../../message/text.ts';

/** A SASL mechanism with one response and no challenges. The others of the specification are not in use. */
export interface Mechanism {
  readonly name: string;
  read(response: Uint8Array): GivenCredentials;
}

const NO_USER = failed('the response names no user');

/** RFC 4616: [authorization id] NUL user NUL password. */
const PLAIN: Mechanism = {
  name: 'PLAIN',
  read(response) {
    const first = response.indexOf(0);
    const second = response.indexOf(0, first + 1);
    if (first < 0 || second < 0) return NO_USER;
    return succeeded({
      user: decodeText(response, first + 1, second),
      proof: decodeText(response, second + 1, response.length),
    });
  },
};

/** A field table without its length: LOGIN and PASSWORD. */
const AMQPLAIN: Mechanism = {
  name: 'AMQPLAIN',
  read(response) {
    const reader = new AmqpReader();
    reader.reset(response, 0, response.length);
    const fields = readFields(reader, response.length);
    const login = fields.get('LOGIN');
    const password = fields.get('PASSWORD');
    if (reader.failed || login?.type !== 'string' || password?.type !== 'string') return NO_USER;
    return succeeded({ user: login.value, proof: password.value });
  },
};

/** The response is ignored, because the certificate identifies the client. */
const external = (certificate: GivenCredentials): Mechanism => ({
  name: 'EXTERNAL',
  read: () => certificate,
});

/** `certificate` is undefined if clients cannot show one. Otherwise EXTERNAL is always offered, so the log says what is missing. */
export const mechanismsFor = (certificate: GivenCredentials | undefined): readonly Mechanism[] =>
  certificate === undefined ? [PLAIN, AMQPLAIN] : [PLAIN, AMQPLAIN, external(certificate)];

export const namesOf = (mechanisms: readonly Mechanism[]): Uint8Array =>
  utf8Encode(mechanisms.map(({ name }) => name).join(' '));
