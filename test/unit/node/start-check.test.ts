import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { encodeFormation, formCluster } from '../../../src/cluster/metadata/formation.ts';
import { VERSIONS } from '../../../src/lib/versions.ts';
import { PORT_NAMES } from '../../../src/node/config/client-ports.ts';
import { parseConfig } from '../../../src/node/config/config.ts';
import { checkStart } from '../../../src/node/start-check.ts';
import { DataDirectory } from '../../../src/storage/files/data-directory.ts';

const SILENT = { info: () => {}, warn: () => {}, error: () => {} };
/** This address is reserved for documentation. The check only tries to listen on it. */
const FOREIGN = '203.0.113.1';

const ANY_PORTS = Object.fromEntries([...PORT_NAMES, 'cluster'].map(one => [`${one}Port`, 0]));

function checkWithForeign(name: string) {
  const listen = { ...ANY_PORTS, addresses: { [name]: `${FOREIGN}:5552` } };
  const config = parseConfig({ dataDir: join(tmpdir(), 'warren-never-started'), listen }, {});
  if (!config.ok) throw new Error(config.error);
  return checkStart(config.value, SILENT);
}

it.each(['amqp', 'stream'])('refuses an address for %s that the machine lacks', async name => {
  const fault = `the node cannot listen on port 5552 of ${FOREIGN}: EADDRNOTAVAIL`;
  expect(await checkWithForeign(name)).toEqual({ ok: false, error: fault });
});

const SECRET = { secret: 'sixteen characters' };
const PLAIN = { ...SECRET, tls: { nodes: 'off' } };

it.each([
  ['nothing for a single node', ['a'], VERSIONS.v1_1_0, {}, []],
  ['nothing for a cluster with a secret', ['a', 'b'], VERSIONS.v1_1_0, SECRET, []],
  ['a missing secret', ['a', 'b'], VERSIONS.v1_1_0, {}, [/no link to b; .* the same secret/]],
  ['plain links', ['a', 'b'], VERSIONS.v1_1_0, PLAIN, [/^"tls.nodes" is off.* remove the setting/]],
  ['nothing after the upgrade', ['a', 'b'], VERSIONS.v2_0_0, PLAIN, []],
])('as steps of an upgrade, names %s', async (_, names, newestVersion, settings, steps) => {
  const dataDir = mkdtempSync(join(tmpdir(), 'warren-check-'));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  const directory = DataDirectory.open(dataDir);
  const founders = names.map(name => ({
    name,
    directoryId: name === 'a' ? directory.id : name,
    address: '',
    newestVersion,
  }));
  directory.saveFormation(encodeFormation(formCluster('shop', founders)));
  const config = parseConfig({ nodeName: 'a', dataDir, listen: ANY_PORTS, ...settings }, {});
  if (!config.ok) throw new Error(config.error);
  expect(await checkStart(config.value, SILENT)).toEqual({
    ok: true,
    value: steps.map(step => expect.stringMatching(step)),
  });
});
