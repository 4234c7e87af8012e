import { describe } from 'vitest';
import { PREVIOUS_RELEASE } from '../harness/nodes/builds.ts';
import { FIRST_RELEASE } from '../harness/nodes/stored-data.ts';
import { itOpensStoredData, itRestoresBackup } from './stored-data.contract.ts';

// `test/serial/stored-data.test.ts` has all other recorded commits.

describe.each([FIRST_RELEASE, PREVIOUS_RELEASE])('three nodes on what %s has stored, the upgrade finished', release =>
  itOpensStoredData(release, 'finished'),
);

describe(`three nodes on what ${PREVIOUS_RELEASE} has stored, the upgrade not finished`, () =>
  itOpensStoredData(PREVIOUS_RELEASE, 'not finished'));

describe(`a backup that ${PREVIOUS_RELEASE} has written`, () => itRestoresBackup(PREVIOUS_RELEASE, 'cluster'));

describe.each([FIRST_RELEASE, PREVIOUS_RELEASE])('a backup from a directory of %s', release =>
  itRestoresBackup(release, 'directory'),
);
