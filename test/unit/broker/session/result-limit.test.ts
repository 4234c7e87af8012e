import { expect, it } from 'vitest';
import { VERSIONS } from '../../../../src/lib/versions.ts';
import { begin, Client, gateway } from '../../../harness/broker/session-client.ts';

it('stores large results only when the upgrade is finished, because nodes of 1.1.0 cannot read them', async () => {
  begin({ bodyBytesMax: 100_000 });
  const { session } = await Client.connect();
  expect(session.resultLimit()).toEqual({ bytesMax: 100_000 });
  gateway.version = VERSIONS.v1_1_0;
  expect(session.resultLimit()).toEqual({ bytesMax: 65_536, condition: 'until the upgrade to 2.0 is finished' });
});
