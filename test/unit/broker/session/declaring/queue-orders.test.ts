import { readdirSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { order, QUEUE_ORDERS } from '../../../../../src/broker/session/declaring/queue-orders.ts';
import { ENDPOINTS } from '../../../../../src/protocols/http/endpoints.ts';
import { begin, Client, gateway, service } from '../../../../harness/broker/session-client.ts';

const textOf = (folder: string): string =>
  readdirSync(folder, { withFileTypes: true })
    .filter(entry => entry.isFile())
    .map(({ name }) => readFileSync(`${folder}/${name}`, 'utf8'))
    .join('\n');

it.each(Object.keys(QUEUE_ORDERS))('an endpoint passes the order %s on', name => {
  expect(textOf('src/protocols/http/endpoints')).toContain(`order('${name}'`);
});

/** The last fixed words of the paths that change a queue. */
const CHANGES = Object.entries(ENDPOINTS).flatMap(([path, endpoint]) => {
  const [, word] = /^(?:\/warren)?\/queues\/:vhost\/:queue\/(\w+)/.exec(path) ?? [];
  return word !== undefined && 'PUT' in endpoint ? [word] : [];
});

it.each(CHANGES)('a command sends requests to the endpoint %s', word => {
  expect(CHANGES).toContain('pause');
  expect(textOf('src/cli/commands')).toMatch(new RegExp(`/${word}\\b|'${word}'`));
});

it.each([
  ['forgetRelease', order('forgetRelease', 'next')],
  ['shareRelease', order('shareRelease', { release: '1'.repeat(65), hasAll: true })],
  ['shareRelease', order('shareRelease', { release: 'shop@1.43', hasAll: false })],
])('%s refuses what is no release', async (_, wanted) => {
  begin();
  const client = await Client.connect(service);
  await client.declare('q', { arguments: new Map([['x-release-start', { type: 'int32', value: 5 }]]) });
  expect(await gateway.answer(client.session.orderQueue('q', wanted))).toMatchObject({
    ok: false,
    error: { code: 'invalid', text: expect.stringContaining('is not a release') },
  });
});
