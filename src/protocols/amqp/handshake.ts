import { CLUSTER_ID } from '../../broker/policies/cluster-name.ts';
import type { ServerInfo } from '../../broker/port/broker.ts';
import { RABBITMQ_VERSION } from '../../broker/port/rabbitmq-version.ts';
import { utf8Encode } from '../../lib/bytes.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { type FieldTable, type FieldValue, text } from '../../message/field-table.ts';
import { KNOWS_NUMBERS } from '../../message/publish-header.ts';
import { type AmqpError, amqpError } from './amqp-error.ts';
import { KNOWS_JOB_QUEUES, TAKES_RENEWALS } from './channel-requests.ts';
import type { AmqpLimits } from './limits.ts';
import { type Mechanism, namesOf } from './mechanisms.ts';
import type { MethodOf } from './methods.ts';
import { FRAME_MIN_BYTES } from './spec.ts';

const LOCALES = 'en_US';
/** The maximum length of each text in the client's properties. Longer texts are cut. */
const CLIENT_TEXT_LENGTH_MAX = 255;
const CAPABILITIES = [
  'publisher_confirms',
  'exchange_exchange_bindings',
  'basic.nack',
  'consumer_cancel_notify',
  'connection.blocked',
  'consumer_priorities',
  'authentication_failure_close',
  'per_consumer_qos',
  'direct_reply_to',
  KNOWS_NUMBERS,
  TAKES_RENEWALS,
  KNOWS_JOB_QUEUES,
] as const;

/** The properties and capabilities of the client in connection.start-ok. */
export interface ClientFacts {
  readonly name: string | undefined;
  readonly product: string | undefined;
  readonly version: string | undefined;
  readonly platform: string | undefined;
  readonly wantsBlocked: boolean;
  readonly wantsCancelNotify: boolean;
  readonly wantsAuthenticationClose: boolean;
}

export interface Tuning {
  readonly channelMax: number;
  readonly frameBytesMax: number;
  readonly heartbeatSeconds: number;
}

const yes: FieldValue = { type: 'boolean', value: true };

export function connectionStart(
  serverInfo: ServerInfo,
  mechanisms: readonly Mechanism[],
): MethodOf<'connection.start'> {
  const capabilities: FieldTable = new Map(CAPABILITIES.map(name => [name, yes]));
  return {
    name: 'connection.start',
    versionMajor: 0,
    versionMinor: 9,
    serverProperties: new Map<string, FieldValue>([
      ['capabilities', { type: 'table', value: capabilities }],
      ['cluster_name', text(serverInfo.uniqueName)],
      ...(serverInfo.clusterId === undefined ? [] : [[CLUSTER_ID, text(serverInfo.clusterId)] as const]),
      ['node', text(serverInfo.nodeName)],
      ['platform', text('Node.js')],
      ['product', text('RabbitMQ')],
      ['version', text(RABBITMQ_VERSION)],
      ['warren_version', text(serverInfo.version)],
    ]),
    mechanisms: namesOf(mechanisms),
    locales: utf8Encode(LOCALES),
  };
}

export function clientFacts(properties: FieldTable): ClientFacts {
  const capabilities = properties.get('capabilities');
  const has = (name: string): boolean => {
    const value = capabilities?.type === 'table' ? capabilities.value.get(name) : undefined;
    return value?.type === 'boolean' && value.value;
  };
  const told = (property: string): string | undefined => {
    const value = properties.get(property);
    return value?.type === 'string' ? value.value.slice(0, CLIENT_TEXT_LENGTH_MAX) : undefined;
  };
  return {
    name: told('connection_name'),
    product: told('product'),
    version: told('version'),
    platform: told('platform'),
    wantsBlocked: has('connection.blocked'),
    wantsCancelNotify: has('consumer_cancel_notify'),
    wantsAuthenticationClose: has('authentication_failure_close'),
  };
}

export const refusedLogin = (mechanism: string): AmqpError =>
  amqpError(
    'access-refused',
    `Login was refused using authentication mechanism ${mechanism}. For details see the broker logfile.`,
  );

/** Returns the client's values; 0 stands for the limit. A value outside the limits is refused, as in RabbitMQ. */
export function negotiate(limits: AmqpLimits, tuneOk: MethodOf<'connection.tune-ok'>): Result<Tuning, AmqpError> {
  const channelMax = choose('channel_max', tuneOk.channelMax, 1, limits.channelMax);
  if (!channelMax.ok) return channelMax;
  const frameBytesMax = choose('frame_max', tuneOk.frameMax, FRAME_MIN_BYTES, limits.frameBytesMax);
  if (!frameBytesMax.ok) return frameBytesMax;
  return succeeded({
    channelMax: channelMax.value,
    frameBytesMax: frameBytesMax.value,
    heartbeatSeconds: tuneOk.heartbeat,
  });
}

function choose(field: string, wanted: number, min: number, max: number): Result<number, AmqpError> {
  if (wanted === 0) return succeeded(max);
  if (wanted >= min && wanted <= max) return succeeded(wanted);
  const limit =
    wanted < min ? `lower than the minimum allowed value (${min})` : `higher than the maximum allowed value (${max})`;
  return failed(amqpError('not-allowed', `negotiated ${field} = ${wanted} is ${limit}`));
}
