import { expect, it } from 'vitest';
import type { BrokerError } from '../../../../src/broker/port/broker-error.ts';
import { explainExchangeRefusal, explainQueueRefusal } from '../../../../src/broker/topology/later-declarations.ts';
import { NEWEST_VERSION, VERSIONS } from '../../../../src/lib/versions.ts';
import { int, table } from '../../../harness/broker/metadata.ts';

const UNTIL = 'before the upgrade of the cluster is finished: warren cluster finish-upgrade';
const FLAGS = { vhost: '/', durable: true, autoDelete: false };
const exchange = (type: string) => ({ ...FLAGS, name: 'e', type, internal: false, arguments: table({}) });
const queue = (name: string) =>
  ({ ...FLAGS, name: 'q', exclusive: false, arguments: table({ [name]: int(5) }), owner: {} }) as never;
const refusedArgument = (name: string): BrokerError => ({
  code: 'not-implemented',
  text: `argument '${name}' for queue 'q' in vhost '/' is not supported`,
});

it('says of what an earlier release refuses that the end of the upgrade brings it', () => {
  const [delayed, odd] = ['x-delayed-message', 'x-odd'].map(type => ({ code: 'unknown-exchange-type', type }) as const);
  const explained = { code: 'not-implemented', text: `exchange type 'x-delayed-message' is not supported ${UNTIL}` };
  expect(explainExchangeRefusal(delayed!, exchange('x-delayed-message'), VERSIONS.first)).toEqual(explained);
  expect(explainExchangeRefusal(odd!, exchange('x-odd'), VERSIONS.first)).toBe(odd);
  expect(explainExchangeRefusal(odd!, exchange('x-delayed-message'), VERSIONS.first)).toBe(odd);

  const limit = refusedArgument('x-max-length');
  expect(explainQueueRefusal(limit, queue('x-max-length'), VERSIONS.first)).toEqual({
    code: 'not-implemented',
    text: `argument 'x-max-length' for queue 'q' in vhost '/' is not supported ${UNTIL}`,
  });
  expect(explainQueueRefusal(limit, queue('x-max-length'), NEWEST_VERSION)).toBe(limit);
  const unknown = refusedArgument('x-odd');
  expect(explainQueueRefusal(unknown, queue('x-odd'), VERSIONS.v71)).toMatchObject({
    text: expect.stringContaining(UNTIL),
  });
});
