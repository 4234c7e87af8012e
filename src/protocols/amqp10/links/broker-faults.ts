import type { BrokerError } from '../../../broker/port/broker-error.ts';
import { toAmqpError } from '../../amqp/error-text.ts';
import { type Condition, type Fault, fault } from '../codec/errors.ts';

const CONDITIONS: Readonly<Record<BrokerError['code'], Condition>> = {
  'login-refused': 'amqp:unauthorized-access',
  'access-refused': 'amqp:unauthorized-access',
  'no-vhost': 'amqp:not-found',
  'no-user': 'amqp:not-found',
  'no-exchange': 'amqp:not-found',
  'no-queue': 'amqp:not-found',
  inequivalent: 'amqp:precondition-failed',
  locked: 'amqp:resource-locked',
  'exclusive-consumer': 'amqp:resource-locked',
  'in-use': 'amqp:precondition-failed',
  'unknown-exchange-type': 'amqp:invalid-field',
  'not-empty': 'amqp:precondition-failed',
  'more-than-shown': 'amqp:precondition-failed',
  exists: 'amqp:precondition-failed',
  protected: 'amqp:precondition-failed',
  invalid: 'amqp:invalid-field',
  'not-implemented': 'amqp:not-implemented',
  'too-large': 'amqp:link:message-size-exceeded',
  unavailable: 'amqp:internal-error',
};

/** In RabbitMQ's words, because some of its clients look for them. */
export const fromBrokerError = (error: BrokerError): Fault => fault(CONDITIONS[error.code], toAmqpError(error).text);

export const queueDeleted = (name: string): Fault => fault('amqp:resource-deleted', `queue '${name}' was deleted`);
