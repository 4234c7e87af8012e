import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { parseConfig } from '../../../src/node/config/config.ts';

const settingsOf = (unit: string): string[] =>
  readFileSync(join(import.meta.dirname, '../../../deploy/systemd', unit), 'utf8')
    .split('\n')
    .filter(line => !line.startsWith('# ') && !line.startsWith('Description='));

it('a node of several on a machine runs as the only one does, apart from its number', () => {
  const several = settingsOf('warren@.service');
  expect(several.join('\n')).toContain('--instance %i\n');
  expect(several.map(line => line.replace(' --instance %i', ''))).toEqual(settingsOf('warren.service'));
});

it('a node has a minute to stop unless its configuration sets the time, and is not killed before', () => {
  const valuesOf = (key: string): string[] =>
    settingsOf('warren.service').flatMap(line => (line.startsWith(`${key}=`) ? line.slice(key.length + 1) : []));
  const environment = Object.fromEntries(valuesOf('Environment').map(value => value.split('=')));
  expect(parseConfig({}, environment)).toMatchObject({ value: { stopTimeoutMs: 60_000 } });
  expect(parseConfig({ stopTimeoutMs: '10s' }, environment)).toMatchObject({ value: { stopTimeoutMs: 10_000 } });
  expect(Number(valuesOf('TimeoutStopSec')[0])).toBeGreaterThan(62);
});
