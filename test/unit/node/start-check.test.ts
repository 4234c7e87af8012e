import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { PORT_NAMES } from '../../../src/node/config/client-ports.ts';
import { parseConfig } from '../../../src/node/config/config.ts';
import { checkStart } from '../../../src/node/start-check.ts';

const SILENT = { info: () => {}, warn: () => {}, error: () => {} };
/** This address is reserved for documentation. The check only tries to listen on it. */
const FOREIGN = '203.0.113.1';

function checkWithForeign(name: string) {
  const ports = Object.fromEntries([...PORT_NAMES, 'cluster'].map(one => [`${one}Port`, 0]));
  const listen = { ...ports, addresses: { [name]: `${FOREIGN}:5552` } };
  const config = parseConfig({ dataDir: join(tmpdir(), 'warren-never-started'), listen }, {});
  if (!config.ok) throw new Error(config.error);
  return checkStart(config.value, SILENT);
}

it.each(['amqp', 'stream'])('refuses an address for %s that the machine lacks', async name => {
  const fault = `the node cannot listen on port 5552 of ${FOREIGN}: EADDRNOTAVAIL`;
  expect(await checkWithForeign(name)).toEqual({ ok: false, error: fault });
});
