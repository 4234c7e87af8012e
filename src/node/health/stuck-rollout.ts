/**
 * Kubernetes gives new values to one pod, and waits until that pod is ready. If the old values keep the other pods from starting, the pod
 * waits for a majority for ever. It must not report that it is ready instead: in a running cluster, a rollout would then go on past a node
 * that cannot join.
 */
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Config } from '../config/config.ts';
import { isPod } from '../config/pod-variables.ts';

const ADVICE_AFTER_MS = 20_000;

/** Logs the remedy if a node in a pod still waits for its cluster after a while. Returns the function that cancels this. */
export function adviseOnStuckRollout(
  { nodeName, pod, standby }: Pick<Config, 'nodeName' | 'pod' | 'standby'>,
  { clock, logger }: { readonly clock: Pick<Clock, 'after'>; readonly logger: Logger },
  isWaiting: () => boolean,
): () => void {
  if (standby || !isPod(pod)) return () => {};
  const command = `kubectl delete pods -l app.kubernetes.io/name=${nodeName.replace(/-\d+$/, '')} -n NAMESPACE`;
  const text = `this node still waits for its cluster. If no pod is ready and you have corrected their values, run this command, which keeps the volumes: ${command}`;
  return clock.after(ADVICE_AFTER_MS, () => {
    if (isWaiting()) logger.warn({}, text);
  });
}
