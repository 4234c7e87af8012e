import { describe } from 'vitest';
import { PREVIOUS_RELEASE, RELEASES } from '../harness/nodes/builds.ts';
import { FIRST_RELEASE } from '../harness/nodes/stored-data.ts';
import { itOpensStoredData, itRestoresBackup } from './stored-data.contract.ts';

describe.each(RELEASES)('three nodes on what %s has stored, the upgrade finished', release =>
  itOpensStoredData(release, 'finished'),
);

describe(`three nodes on what ${PREVIOUS_RELEASE} has stored, the upgrade not finished`, () =>
  itOpensStoredData(PREVIOUS_RELEASE, 'not finished'));

describe.each(RELEASES.filter(release => release !== FIRST_RELEASE))('a backup that %s has written', itRestoresBackup);
