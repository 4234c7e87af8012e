import { readdirSync } from 'node:fs';
import { describe } from 'vitest';
import { PREVIOUS_RELEASE } from '../harness/nodes/builds.ts';
import { DIRECTORIES, FIRST_RELEASE } from '../harness/nodes/stored-data.ts';
import { itOpensStoredData, itRestoresBackup } from '../releases/stored-data.contract.ts';

// These are the cases that `test/releases/stored-data.test.ts` leaves out.

const RECORDED = readdirSync(DIRECTORIES).flatMap(name => /^(.+)\.tar\.gz$/.exec(name)?.[1] ?? []);
const BETWEEN = RECORDED.filter(commit => commit !== FIRST_RELEASE && commit !== PREVIOUS_RELEASE);

describe.each(RECORDED.filter(commit => commit !== PREVIOUS_RELEASE))(
  'three nodes on what %s has stored, the upgrade not finished',
  commit => itOpensStoredData(commit, 'not finished'),
);

describe.each(BETWEEN)('three nodes on what %s has stored, the upgrade finished', commit =>
  itOpensStoredData(commit, 'finished'),
);

describe.each(BETWEEN)('a backup that %s has written', commit => itRestoresBackup(commit, 'cluster'));

describe.each(BETWEEN)('a backup from a directory of %s', commit => itRestoresBackup(commit, 'directory'));
