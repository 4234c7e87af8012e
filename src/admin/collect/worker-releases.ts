import { locationsOf, type QueueRecord } from '../../broker/records/topology-records.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import { mergeByKey } from '../../lib/maps.ts';
import type { ReleaseCounts } from '../../queue/rules/waiting/needed-releases.ts';

/** Messages that need a release which no worker has. */
interface Waiting {
  readonly vhost: string;
  readonly queue: string;
  readonly messages: number;
  readonly release: string;
  /** The release of the single active consumer, if one that waits for its end has the needed release. */
  readonly active?: string | undefined;
}

/** The shards that this node leads, and its volatile queues. */
const ledBy = ({ replicas, volatileMachine }: ClusterNode) => [
  ...[...replicas.shards()].flatMap(({ driver, machine }) => (driver.isServing ? machine : [])),
  ...(volatileMachine === undefined ? [] : [volatileMachine]),
];

/** Returns the releases that have failed too many messages of queues led by this node. */
export function stoppedReleasesOf(node: ClusterNode, max: number) {
  const { topology } = node.replicas.metadata.machine;
  const found = ledBy(node).flatMap(({ browser }) => [...browser.stoppedReleases()]);
  return found.slice(0, max).flatMap(({ queue: id, release, done = 0, failed = 0 }) => {
    const record = topology.queueById(id);
    return record === undefined ? [] : [{ vhost: record.vhost, queue: record.name, release, done, failed }];
  });
}

/** Returns the queues with `x-release-start` led by this node that have workers without a release, with the name of one. */
export function workersWithoutReleaseOf(node: ClusterNode, max: number) {
  const { topology } = node.replicas.metadata.machine;
  const found = ledBy(node).flatMap(({ browser }) => [...browser.workersWithoutRelease()]);
  return found.slice(0, max).flatMap(({ queue: id, workers }) => {
    const record = topology.queueById(id);
    // A worker that has polled since before the queue had a canary deployment has told only its release.
    const worker = workers.find(name => name !== '@');
    return record === undefined ? [] : [{ vhost: record.vhost, queue: record.name, workers: workers.length, worker }];
  });
}

/** A queue that has moved has its workers in two shards (R33). */
export const oncePerRelease = <
  Found extends { readonly vhost: string; readonly queue: string; readonly release?: string },
>(
  found: readonly Found[],
): Found[] =>
  mergeByKey(
    found,
    ({ vhost, queue, release }) => JSON.stringify([vhost, queue, release]),
    known => known,
  );

/** Returns the queues led by this node whose messages need a release which no consumer has, those with most messages first. */
export function queuesWithoutReleaseOf(node: ClusterNode, max: number): Waiting[] {
  const { topology } = node.replicas.metadata.machine;
  const found = ledBy(node).flatMap(({ browser }) => [...browser.queuesWithoutRelease()]);
  return found
    .sort((a, b) => b.messages - a.messages)
    .slice(0, max)
    .flatMap(({ queue: id, ...waiting }) => {
      const record = topology.queueById(id);
      return record === undefined ? [] : [{ ...waiting, vhost: record.vhost, queue: record.name }];
    });
}

/** Adds up the partitions of each queue (R33, R34). */
export const togetherWithoutRelease = (found: readonly Waiting[]): Waiting[] =>
  mergeByKey(
    found,
    ({ vhost, queue }) => JSON.stringify([vhost, queue]),
    (known, next) => ({ ...next, messages: known.messages + next.messages }),
  );

/** The releases of the partitions of a queue that this node leads. */
export const releasesHere = (node: ClusterNode, queue: QueueRecord): readonly ReleaseCounts[][] =>
  locationsOf(queue).map(({ id, home }) => [...(node.leaderOf(home)?.machine.browser.releasesOf(id) ?? [])]);

/** Combines the answers of all partitions, in each of which a worker has a consumer. */
export const wholeReleases = (partitions: readonly (readonly ReleaseCounts[])[]): ReleaseCounts[] =>
  mergeByKey(
    partitions.flat(),
    ({ release }) => release,
    (known, next) => ({
      ...known,
      ...next,
      workers: Math.max(known.workers, next.workers),
      waiting: known.waiting + next.waiting,
      ...(known.share !== undefined && next.share !== undefined && { share: Math.min(known.share, next.share) }),
    }),
  );
