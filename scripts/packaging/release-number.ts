import { failed, type Result, succeeded } from '../../src/lib/result.ts';

/** Files in which the release's number stands. */
export const NUMBERED = [
  'package.json',
  'package-lock.json',
  'integrations/node/package.json',
  'src/node/config/version.ts',
  'Dockerfile',
  'integrations/celery/pyproject.toml',
  'deploy/helm/warren/Chart.yaml',
  'deploy/k8s/base/kustomization.yaml',
  'deploy/k8s/production/kustomization.yaml',
  'docs/operate/install.md',
  'docs/operate/kubernetes.md',
  'deploy/k8s/backup.yaml',
  'docs/use/http-workers.md',
  'docs/use/test-broker.md',
] as const;

/** In these files, only the first places get the new number. Later ones belong to other packages, or to a sentence about a release. */
const PLACES: Readonly<Record<string, number>> = {
  'package.json': 1,
  'package-lock.json': 3,
  'integrations/node/package.json': 1,
  'deploy/k8s/backup.yaml': 1,
};

export function renumber(file: string, text: string, before: string, version: string): string {
  // In the manual, a number after a space belongs to a sentence about that release.
  const parts = text.split(file.endsWith('.md') ? new RegExp(`(?<! )${before.replaceAll('.', '\\.')}`) : before);
  const places = PLACES[file] ?? parts.length - 1;
  if (parts.length <= places || places === 0) throw new Error(`${file} does not name ${before}`);
  return [parts.slice(0, places + 1).join(version), ...parts.slice(places + 1)].join(before);
}

/** The changelog with the unreleased changes under this release. */
export function withRelease(changelog: string, version: string): Result<string, string> {
  if (changelog.includes(`\n## ${version}\n`)) return failed(`CHANGELOG.md has ${version} already`);
  if (!/\n## Unreleased\n+(?!## )\S/.test(changelog)) return failed('CHANGELOG.md has nothing unreleased');
  return succeeded(changelog.replace('\n## Unreleased\n', `\n## ${version}\n`));
}
