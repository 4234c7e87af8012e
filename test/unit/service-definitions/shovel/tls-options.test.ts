import { expect, it } from 'vitest';
import { parseHttpAddress } from '../../../../src/service-definitions/shovel/http-address.ts';
import { tlsOptions } from '../../../../src/service-definitions/shovel/tls-options.ts';
import { valueOrError } from '../../../harness/results.ts';

it.each(['cacertfile', 'certfile', 'keyfile'])('%s without a certificate or key in PEM is an error', async name => {
  const address = parseHttpAddress(`https://127.0.0.1/?${name}=${import.meta.filename}`);
  if (!address.ok) throw new Error(address.error);
  expect(valueOrError(await tlsOptions(address.value))).toMatch(/^cannot use the certificates: /);
});
