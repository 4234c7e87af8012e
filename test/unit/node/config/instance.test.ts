import { describe, expect, it } from 'vitest';
import { CLIENT_PORTS } from '../../../../src/node/config/client-ports.ts';
import { type Config, parseConfig } from '../../../../src/node/config/config.ts';
import { configOfInstance, INSTANCES_MAX } from '../../../../src/node/config/instance.ts';

const MACHINE = {
  nodeName: 'warren-a',
  dataDir: '/var/lib/warren/data',
  secret: 'sixteen characters',
  zone: 'eu-1',
  listen: { host: '10.0.0.1', mqttPort: 'off' },
  peers: [
    { name: 'warren-a', address: '10.0.0.1:25672' },
    { name: 'warren-b', address: '10.0.0.2:25672' },
  ],
};

function configured(change: object = {}): Config {
  const parsed = parseConfig({ ...MACHINE, ...change }, {});
  if (!parsed.ok) throw new Error(parsed.error);
  return parsed.value;
}

function nodeOf(instance: number, change: object = {}, machine = 'Machine-A.example.com'): Config | string {
  const made = configOfInstance(configured(change), instance, machine);
  return made.ok ? made.value : made.error;
}

describe('one of several nodes on a machine', () => {
  it('is the node that was there before, if it is the first, in the zone of its machine', () => {
    expect(nodeOf(1)).toEqual({ ...configured(), zone: 'eu-1/machine-a.example.com' });
    expect(nodeOf(1, { zone: 'eu-1/a' }, 'a')).toMatchObject({ zone: 'eu-1/a' });
    expect(nodeOf(1, { zone: '' }, 'host_1!')).toMatchObject({ zone: 'host_1-' });
  });

  it('has a name, a directory and ports of its own, and the others find it there', () => {
    expect(nodeOf(3)).toMatchObject({
      nodeName: 'warren-a-3',
      dataDir: '/var/lib/warren/data-3',
      listen: { amqpPort: 5872, managementPort: 15_872, clusterPort: 25_872, clusterAddress: '10.0.0.1:25872' },
      zone: 'eu-1/machine-a.example.com',
    });
    expect((nodeOf(3) as Config).listen.mqttPort).toBeUndefined();
    const listen = { host: '::1', clusterAddress: '[::1]:25672' };
    expect(nodeOf(2, { listen })).toMatchObject({ listen: { clusterAddress: '[::1]:25772' } });
  });

  it('meets no port of another one', () => {
    const given = { host: '10.0.0.1', streamPort: 5552, streamTlsPort: 5551 };
    const portsOf = (instance: number): number[] => {
      const { listen } = nodeOf(instance, { listen: given }) as Config;
      return [...Object.keys(CLIENT_PORTS), 'cluster'].map(name => listen[`${name}Port` as 'clusterPort']);
    };
    const all = Array.from({ length: INSTANCES_MAX }, (_, i) => portsOf(i + 1)).flat();
    expect(new Set(all).size).toBe(all.length);
  });

  it('says what it lacks', () => {
    expect(nodeOf(2, { peers: [] })).toMatch(/"peers" must list/);
    expect(nodeOf(2, { peers: [{ name: 'warren-a', address: 'a:1' }], secret: '' })).toMatch(/^"secret" must have/);
    expect(nodeOf(16, { listen: { host: '::', amqpPort: 65_000 } })).toMatch(/would listen on port 66500/);
    expect(nodeOf(1, { zone: 'a/b/c/d/e/f' })).toMatch(/no room for the name of this machine/);
  });
});
