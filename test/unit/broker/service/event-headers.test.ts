import { expect, it } from 'vitest';
import { tlsHeaders } from '../../../../src/broker/service/event-headers.ts';

it.each([
  ['TLSv1.3', 'TLS_AES_256_GCM_SHA384', 'tlsv1.3 any aes_256_gcm aead'],
  ['TLSv1.3', 'TLS_CHACHA20_POLY1305_SHA256', 'tlsv1.3 any chacha20_poly1305 aead'],
  ['TLSv1.2', 'ECDHE-RSA-AES128-GCM-SHA256', 'tlsv1.2 ecdhe_rsa aes_128_gcm aead'],
  ['TLSv1.2', 'ECDHE-ECDSA-AES256-SHA384', 'tlsv1.2 ecdhe_ecdsa aes_256_cbc sha384'],
  ['TLSv1.2', 'AES128-SHA', 'tlsv1.2 rsa aes_128_cbc sha'],
])("describes %s with %s in Erlang's words", (version, cipher, words) => {
  const { ssl_protocol, ssl_key_exchange, ssl_cipher, ssl_hash } = tlsHeaders({ version, cipher });
  expect([ssl_protocol, ssl_key_exchange, ssl_cipher, ssl_hash].join(' ')).toBe(words);
});
