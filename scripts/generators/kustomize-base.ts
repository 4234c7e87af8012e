import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Document, parseAllDocuments } from 'yaml';

const ROOT = join(import.meta.dirname, '../..');
export const CHART = 'deploy/helm/warren';
const BASE = ['access.yaml', 'services.yaml', 'stateful-set.yaml', 'disruption-budget.yaml', 'network-policy.yaml'];

/** Returns the objects of one template of the chart, for the release `warren`, without the fields that only Helm needs. */
export function objectsOf(template: string, ...values: readonly string[]): Document[] {
  const words = ['template', 'warren', CHART, '--namespace', 'warren', '--show-only', `templates/${template}`];
  const text = execFileSync('helm', [...words, ...values.flatMap(value => ['--set', value])], {
    cwd: ROOT,
    encoding: 'utf8',
  });
  const objects = parseAllDocuments(text.replace(/^# Source: .*\n/gm, ''));
  for (const object of objects) {
    object.deleteIn(['metadata', 'labels']);
    // The annotations of a claim keep Argo CD and Flux from deleting it.
    const ofHelm = object.get('kind') === 'PersistentVolumeClaim' ? ['helm.sh/resource-policy'] : [];
    object.deleteIn(['metadata', 'annotations', ...ofHelm]);
    if (object.get('kind') === 'StatefulSet') object.deleteIn(['spec', 'template', 'metadata', 'annotations']);
  }
  return [...objects];
}

const textOf = (objects: readonly Document[]): string =>
  objects.map(object => object.toString({ lineWidth: 0, directives: false }).trimEnd()).join('\n---\n');

/** Kustomize sets the namespace and the tag of the image, and has no check that needs the checksum of the pod. */
function baseFile(template: string): string {
  const objects = objectsOf(template);
  for (const object of objects) object.deleteIn(['metadata', 'namespace']);
  const text = textOf(objects)
    .replace(/image: warren:.*/g, 'image: warren')
    .replace(/^.*POD_TEMPLATE.*\n/m, '');
  return `# Generated from ${CHART} by node scripts/generators/make-manifests.ts.\n${text}\n`;
}

/** A command with these variables uses only TLS, and fails if the files are missing. */
const WITHOUT_CERTIFICATE =
  'test -e $WARREN_TLS_CERTIFICATE_FILE || unset WARREN_TLS_CERTIFICATE_FILE WARREN_TLS_KEY_FILE WARREN_TLS_AUTHORITY_FILE WARREN_TLS_NODES';

/** The file is applied without kustomize. Its objects have the names that were released. It uses TLS if `deploy/k8s/tls` has made the secret. */
function backupFile(): string {
  const objects = objectsOf(
    'backup.yaml',
    'backup.enabled=true,tls.enabled=true,image.repository=registry.example.com/warren',
  );
  const text = textOf(objects)
    .replaceAll('warren-backup', 'backup')
    .replace('warren-tls }', 'warren-tls, optional: true }')
    .replace(/^( +)warren \$COMMAND/m, (line, indent) => `${indent}${WITHOUT_CERTIFICATE}\n${line}`);
  return [
    '# kubectl apply -f deploy/k8s/backup.yaml writes a backup every night, and keeps one for each day of the week. Set the name of your image first.',
    `# Generated from ${CHART} by node scripts/generators/make-manifests.ts.`,
    `${text}\n`,
  ].join('\n');
}

/** Returns the files of `deploy/k8s` that follow from the chart, and the chart's copy of the alert rules, by their paths. Needs Helm. */
export function generatedManifests(): Record<string, string> {
  const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8');
  return {
    ...Object.fromEntries(BASE.map(file => [`deploy/k8s/base/${file}`, baseFile(file)])),
    'deploy/k8s/backup.yaml': backupFile(),
    'deploy/k8s/base/create-secret.mjs': read(`${CHART}/files/create-secret.mjs`),
    'deploy/k8s/zones/read-zone.mjs': read(`${CHART}/files/read-zone.mjs`),
    [`${CHART}/files/warren-rules.yml`]: read('deploy/prometheus/warren-rules.yml'),
  };
}
