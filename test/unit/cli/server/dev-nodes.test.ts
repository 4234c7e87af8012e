import { expect, it } from 'vitest';
import { type DevOptions, environmentOf, portsOf } from '../../../../src/cli/server/dev-nodes.ts';
import { parseConfig } from '../../../../src/node/config/config.ts';
import { CLOSING_MS } from '../../../../src/node/job-wait.ts';

const OPTIONS: DevOptions = {
  hasChaos: false,
  nodes: 3,
  host: '127.0.0.1',
  offset: 0,
  dir: '/data',
  isJson: false,
  showsLog: false,
  hasTls: false,
  restartAfterMs: undefined,
};

function configOf(options: DevOptions) {
  const parsed = parseConfig(undefined, environmentOf(0, options));
  if (!parsed.ok) throw new Error(parsed.error);
  return parsed.value;
}

it('lets guest in from loopback only, unless clients of other machines are wanted', () => {
  expect(configOf(OPTIONS)).toMatchObject({ loopbackUsers: ['guest'], listen: { host: '127.0.0.1' } });
  expect(configOf({ ...OPTIONS, host: '0.0.0.0' })).toMatchObject({ loopbackUsers: [], listen: { host: '0.0.0.0' } });
});

it('takes AMQP 1.0 clients without a user name for guest', () => {
  expect(configOf(OPTIONS).anonymousUser).toBe('guest');
});

it('has the nodes connect to each other over loopback', () => {
  const { listen, peers } = configOf({ ...OPTIONS, host: '0.0.0.0' });
  expect(listen.clusterHost).toBe('127.0.0.1');
  expect(peers.map(({ address }) => address)).toEqual(['127.0.0.1:25672', '127.0.0.1:25673', '127.0.0.1:25674']);
});

it('gives no port to two nodes', () => {
  const ports = [0, 1, 2].flatMap(i => Object.values(portsOf(i, { ...OPTIONS, hasTls: true })));
  expect(new Set(ports).size).toBe(ports.length);
});

it('leaves its nodes no time to wait for running jobs', () => {
  expect(configOf(OPTIONS).stopTimeoutMs).toBeLessThanOrEqual(CLOSING_MS);
});
