/** The variables by which the Helm chart describes a pod. They are no settings, so their names lack `WARREN_`. */
import { existsSync, statSync } from 'node:fs';
import { attempt } from '../../lib/attempt.ts';
import { type Environment, environmentName } from './environment.ts';

export interface PodFacts {
  /** The machine of the pod. Undefined if all pods may share one. */
  readonly machine: string | undefined;
  /** The checksum of the pod's template. The chart's check before an upgrade compares it with the new one. */
  readonly template: string | undefined;
  /** Whether the host 0.0.0.0 includes IPv6. The chart cannot name `::`, because some kernels have no IPv6. */
  readonly isDualStack: boolean;
}

export const podFacts = ({ POD_MACHINE: machine, POD_TEMPLATE: template, POD_DUAL_STACK }: Environment): PodFacts => ({
  machine: machine || undefined,
  template: template || undefined,
  isDualStack: POD_DUAL_STACK === 'true',
});

/** The manifests for kustomize name no template. */
export const isPod = ({ template, machine }: PodFacts): boolean => (template ?? machine) !== undefined;

/** Leaves out the authority that `POD_OPTIONAL_AUTHORITY` names if the TLS secret has none. Some issuers write an empty file. */
export function withoutAbsentAuthority(environment: Environment): Environment {
  const { [environmentName('tls.authorityFile')]: path, ...rest } = environment;
  if (path === undefined || path !== environment.POD_OPTIONAL_AUTHORITY) return environment;
  const isMounted = existsSync(environment[environmentName('tls.certificateFile')] ?? '');
  return isMounted && (!existsSync(path) || attempt(() => statSync(path).size) === 0) ? rest : environment;
}
