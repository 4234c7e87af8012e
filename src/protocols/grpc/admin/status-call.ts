import { create } from '@bufbuild/protobuf';
import { status } from '@grpc/grpc-js';
import { problemsOf } from '../../../admin/diagnostics/problems.ts';
import type { Management } from '../../../admin/management.ts';
import type { ClusterState } from '../../../broker/operators/cluster-state.ts';
import { recordBytesOf } from '../../../broker/operators/node-memory.ts';
import { isOfCluster, nextStepText, type Problem } from '../../../broker/operators/problem.ts';
import { hasTag, NO_IDENTITY } from '../../../broker/port/identity.ts';
import { Concern_Level, type GetStatusResponse, GetStatusResponseSchema } from '../../../gen/warren/v1/admin_pb.ts';
import { failed, succeeded } from '../../../lib/result.ts';
import { type CallerLogin, type IncomingCall, isLocal, type Users } from '../login.ts';
import { callError } from '../status.ts';

/** The source of `warren status`. */
export interface StatusSource {
  /** The end of the sentence "this node waits for ..." while the node has no cluster. */
  readonly unformed?: string | undefined;
  /** Checks logins while the node serves no clients. */
  readonly waitingLogins?: Users;
  /** Undefined while the node has no place in a cluster. */
  status(): Promise<ClusterState | undefined>;
}

export interface StatusDependencies {
  readonly login: CallerLogin;
  readonly status: StatusSource;
  /** Undefined while the node has no session in the cluster. */
  readonly management: () => Management | undefined;
}

/** A node that serves no clients may know no users at all, and operators then need its status most. So it admits all local callers, too. */
async function isAdmittedMeanwhile(deps: StatusDependencies, call: IncomingCall): Promise<boolean> {
  const users = deps.status.waitingLogins;
  if (users === undefined || deps.management() !== undefined) return false;
  return isLocal(call) || (await deps.login.checkCredentials(call, users)).ok;
}

export async function getStatus(deps: StatusDependencies, call: IncomingCall) {
  const { login, status: source, management: managementOf } = deps;
  const identity = await login.authenticate(call);
  if (!identity.ok && !(identity.error.code === status.UNAVAILABLE && (await isAdmittedMeanwhile(deps, call))))
    return identity;
  const report = await source.status();
  if (report !== undefined) {
    const mayKnow = identity.ok && hasTag(identity.value, 'monitoring');
    const management = managementOf();
    const sight = management?.sightOf(identity.ok ? identity.value : NO_IDENTITY);
    const found = (await management?.concerns.all(report)) ?? problemsOf(report, []);
    const all = found.map(problem => sight?.problem(problem) ?? problem);
    return succeeded(responseOf(report, mayKnow ? all : all.filter(isOfCluster), mayKnow));
  }
  return failed(
    callError(status.UNAVAILABLE, 'UNAVAILABLE', `this node waits for ${source.unformed ?? 'its cluster'}`),
  );
}

const LEVELS = { error: Concern_Level.ERROR, warning: Concern_Level.WARNING, note: Concern_Level.NOTE } as const;

/** Only callers with the tag `monitoring` see names of queues. */
function responseOf(report: ClusterState, found: readonly Problem[], maySeeQueues: boolean): GetStatusResponse {
  const { cluster, nodes, shards, upgrade, queueCount, messages, brokenLinks, waiting } = report;
  const { stuckQueues, droppingQueues, histories } = report;
  return create(GetStatusResponseSchema, {
    clusterId: cluster.id,
    clusterName: cluster.name,
    nodes: nodes.map(({ pid, connections, facts, ...node }) => ({
      ...node,
      ...(facts && {
        recordBytes: BigInt(Math.round(recordBytesOf(facts.memory.use))),
        recordBytesMax: BigInt(Math.round(facts.memory.recordBytesMax)),
      }),
      stopping: facts?.stop !== undefined,
      isEmpty: report.lostMajority?.includes(node.name) === true,
      ...(pid === undefined ? {} : { pid }),
      ...(connections === undefined ? {} : { connections }),
    })),
    shards: shards.map(({ leader, lag, term, commit, replicas, id, problem }) => ({
      id,
      replicas: [...replicas],
      term: BigInt(term),
      commit: BigInt(commit),
      ...(leader === undefined ? {} : { leader }),
      ...(lag === undefined ? {} : { lag: BigInt(lag) }),
      ...(problem === undefined ? {} : { problem }),
    })),
    upgrade: { ...upgrade, waitsFor: upgrade.waitsFor.map(({ name }) => name) },
    queueCount,
    ...(messages && {
      ready: BigInt(messages.ready),
      unacked: BigInt(messages.unacked),
      resting: BigInt(messages.resting),
    }),
    ...(waiting === undefined ? {} : { waiting }),
    ...(histories && {
      histories: {
        queues: histories.queues,
        messages: BigInt(histories.messages),
        bytes: BigInt(histories.bytes),
        memoryBytes: BigInt(histories.memoryBytes),
      },
    }),
    stuckQueues: maySeeQueues ? [...stuckQueues] : [],
    droppingQueues: maySeeQueues
      ? droppingQueues.map(({ dropped, isFailure, ...queue }) => ({
          ...queue,
          dropped: BigInt(dropped),
          failed: isFailure,
        }))
      : [],
    concerns: found.map(problem => ({ level: LEVELS[problem.level], text: problem.text, next: nextStepText(problem) })),
    brokenLinks: brokenLinks.map(({ node, other, over }) => ({ node, other, ...(over === undefined ? {} : { over }) })),
  });
}
