import { describe, expect, it } from 'vitest';
import { parseAmqpAddress } from '../../../../src/service-definitions/shovel/amqp-address.ts';

describe('an AMQP URI', () => {
  it.each([
    ['amqp://', { kind: 'local', vhost: '/', login: undefined, shown: 'amqp://' }],
    ['amqp:///shop%2Fone', { kind: 'local', vhost: 'shop/one' }],
    ['amqp://ann:p%40ss@/shop', { kind: 'local', vhost: 'shop', login: { user: 'ann', password: 'p@ss' } }],
    [
      'amqp://host',
      { host: 'host', port: 5672, vhost: '/', login: { user: 'guest', password: 'guest' }, tls: undefined },
    ],
    ['amqp://[::1]:5673/', { host: '::1', port: 5673, vhost: '', shown: 'amqp://[::1]:5673/' }],
    ['amqp://u:p@host/v?heartbeat=5&connection_timeout=900', { heartbeatSeconds: 5, connectTimeoutMs: 900 }],
    ['amqp://u:p@host/v?heartbeat=5', { shown: 'amqp://host/v' }],
    ['AMQPS://host?auth_mechanism=external', { port: 5671, mechanism: 'EXTERNAL', shown: 'amqps://host' }],
    [
      'amqps://h?cacertfile=/a+b/ca.pem&certfile=c&keyfile=k&password=s&verify=verify_none&server_name_indication=n',
      {
        tls: {
          authorityFile: '/a+b/ca.pem',
          certificateFile: 'c',
          keyFile: 'k',
          keyPassword: 's',
          serverName: 'n',
          isVerified: false,
        },
      },
    ],
    ['amqps://host', { tls: { isVerified: true } }],
    ['amqp://host', { cluster: undefined }],
    ['amqp://host?cluster_id=1&cluster_name=rabbit%40old', { cluster: { id: '1', name: 'rabbit@old' } }],
    ['amqp://host:99999', '{port_out_of_range,99999}'],
    ['amqp://host/a/b', '{invalid_vhost,"a/b"}'],
    ['amqp://%zz@host', 'invalid_entity'],
    ['amqp://host?heartbeat=often', '{invalid_amqp_params_parameter,heartbeat}'],
    ['host:5672', 'unable_to_parse_uri'],
    // The host may not contain the end of a password, because hosts are shown.
    ['amqp://ann:p@ss@host', 'unable_to_parse_uri'],
  ])('%s', (uri, address) => {
    expect(parseAmqpAddress(uri)).toMatchObject(typeof address === 'string' ? { error: address } : { value: address });
  });
});
