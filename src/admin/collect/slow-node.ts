import { durationText, type FoundProblem } from '../../broker/operators/problem.ts';
import type { SlowCause, SlowNode } from '../../broker/operators/slow-node.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';

interface NamedSlowNode extends Omit<SlowNode, 'othersMs'> {
  readonly name: string;
  /** Set for a slow disk that is no reason to move leaders. */
  readonly mayLead?: true;
}

const CAUSES: Readonly<Record<SlowCause, { readonly part: string; readonly late: string; readonly next: string }>> = {
  disk: { part: 'disk', late: 'syncs', next: 'check the volume of the node, and its limits of IOPS and throughput' },
  cpu: {
    part: 'CPU',
    late: 'answers',
    next: 'check the CPU limit of the node, and the load and the swapping of its machine',
  },
  network: { part: 'network', late: 'answers', next: 'check the links of the node for lost packets and delays' },
};

export function slowNodeOf({ self, slow, replicas }: ClusterNode): NamedSlowNode[] {
  const name = replicas.metadata.machine.members.get(self)?.name;
  if (name === undefined) return [];
  const { own } = slow;
  const verdicts = own === undefined ? [] : [{ ...own, name }];
  const lateMs = slow.slowSyncMsOf(self);
  const isSlowNow = own !== undefined && own.returnsInMs === undefined;
  if (lateMs === undefined || (isSlowNow && own.cause === 'disk')) return verdicts;
  return [...(isSlowNow ? verdicts : []), { name, cause: 'disk', lateMs, returnsInMs: undefined, mayLead: true }];
}

export function slowNodeProblem({ name, cause, lateMs, returnsInMs, mayLead }: NamedSlowNode): FoundProblem {
  const { part, late, next } = CAUSES[cause];
  const common = { about: { kind: 'node', name }, kind: 'slow-node' } as const;
  if (returnsInMs === undefined) {
    const effect = mayLead ? '' : ', so other nodes lead its shards';
    const text = `node ${name} is slow because of its ${part}${effect}: its ${late} often take ${Math.round(lateMs)} ms`;
    return { level: 'warning', text, next, ...common };
  }
  const time = durationText(Math.ceil(returnsInMs / 1_000) * 1_000);
  return {
    level: 'note',
    text: `node ${name} was slow because of its ${part}, and leads shards again in ${time}`,
    next,
    ...common,
  };
}
