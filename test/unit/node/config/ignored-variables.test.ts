import { expect, it } from 'vitest';
import { ignoredVariables } from '../../../../src/node/config/ignored-variables.ts';

it("names the variables of RabbitMQ's server that have no effect, without their values", () => {
  const environment = { RABBITMQ_NODE_PORT: '5673', RABBITMQ_ERLANG_COOKIE: 'hunter2', RABBITMQ_SSL_KEYFILE: '/key' };
  expect(ignoredVariables(environment)).toEqual([
    'the variable RABBITMQ_ERLANG_COOKIE has no effect; use WARREN_SECRET instead',
    'the variable RABBITMQ_NODE_PORT has no effect; use WARREN_LISTEN_AMQP_PORT instead',
    'the variable RABBITMQ_SSL_KEYFILE has no effect',
  ]);
});

it('passes over those that are followed, and those of applications and of Kubernetes', () => {
  const environment = {
    RABBITMQ_DEFAULT_PASS: 'secret',
    RABBITMQ_CONFIG_FILE: '/etc/rabbitmq/other.conf',
    RABBITMQ_URL: 'amqp://broker',
    RABBITMQ_PORT: 'tcp://10.0.0.1:5672',
    RABBITMQ_NODE_PORT: 'tcp://10.0.0.2:5672',
    RABBITMQ_SERVICE_HOST: '10.0.0.1',
  };
  expect(ignoredVariables(environment)).toEqual([]);
});
