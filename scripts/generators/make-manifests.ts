import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { generatedManifests } from './kustomize-base.ts';

// `node scripts/generators/make-manifests.ts`: writes the files that follow from the Helm chart.
for (const [path, text] of Object.entries(generatedManifests()))
  writeFileSync(join(import.meta.dirname, '../..', path), text);
