import type { ClusterState } from '../../broker/operators/cluster-state.ts';
import { alarmsIn } from '../../broker/operators/node-facts.ts';
import {
  CONFIGURATION,
  commandIn,
  durationText,
  failureIn,
  formatCount,
  messagesText,
  type Problem,
  timeText,
} from '../../broker/operators/problem.ts';
import { DEPENDENTS } from '../../broker/operators/shard-recovery.ts';
import { BEHIND_REPORTED_MS, standbyAlarmText, standbyState } from '../../broker/operators/standby-row.ts';
import type { Restore } from '../../broker/policies/restore-note.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import { awaitedText, type NodeStop, workersText } from '../../broker/session/listing/node-stop.ts';
import type { Finding } from '../../http-api/topology.ts';
import type { WaitingSchedules } from '../../service-definitions/schedule/progress.ts';
import type { MoveInProgress } from '../../service-definitions/shovel/move.ts';
import type { FailedJobs } from './failed-jobs.ts';
import { memoryAlarmOf } from './memory-alarms.ts';
import { zoneLossText } from './zone-loss-text.ts';

/** Says whether a queue contains dead letters of other queues. */
type HasFailed = (queue: QueueInVhost) => boolean;
type QueueInVhost = Pick<QueueRecord, 'vhost' | 'name'>;

/**
 * The maximum number of missing log entries without a warning. A replica that has just restarted is always behind for a moment.
 */
const LAG_MAX = 10_000;

const ROOM =
  'publishers are blocked until there is more: add disk space, or consume messages, or purge a queue, which deletes its messages; see docs/operate/nodes.md';

const LEVELS: readonly Problem['level'][] = ['error', 'warning', 'note'];

/** A finding and its vhost. */
export interface PlacedFinding extends Finding {
  readonly vhost: string;
}

/** Facts that are not in the state of the cluster. */
export interface FurtherFacts {
  /** Jobs that failed for good. */
  readonly failedJobs?: readonly FailedJobs[];
  readonly move?: MoveInProgress | undefined;
  readonly restore?: Restore | undefined;
  readonly waitingSchedules?: WaitingSchedules | undefined;
}

/** The maximum number of findings that are listed individually. */
const FINDINGS_LISTED_MAX = 20;

interface Facts extends ClusterState, FurtherFacts {
  readonly findings: readonly PlacedFinding[];
  readonly hasFailed: HasFailed;
}

/**
 * Returns all problems, errors first, and causes before their effects. The web UI, `warren status`, the HTTP API and the metrics show the
 * same list.
 */
export function problemsOf(
  state: ClusterState,
  findings: readonly PlacedFinding[],
  hasFailed: HasFailed = () => false,
  further: FurtherFacts = {},
): Problem[] {
  const facts = { ...state, ...further, findings, hasFailed };
  const found = PROBLEMS.flatMap(of => [...of(facts)]);
  return LEVELS.flatMap(wanted => found.filter(({ level }) => level === wanted));
}

function* ofLostMajority({ lostMajority }: Facts): Generator<Problem> {
  if (lostMajority === undefined) return;
  yield {
    level: 'error',
    text: `the cluster has lost its majority, because these nodes run with empty data directories: ${lostMajority.join(', ')}`,
    next: 'put their former data directories back; otherwise stop all nodes, and run warren cluster recover on a node with data, or fail over to a standby, which both lose what only the former directories had; see docs/operate/recovery.md',
  };
}

const START_NODE = 'start it again, or look in its log for the reason why it does not start';
const START_POD =
  'look at its pod and its log; if its machine is dead, Kubernetes does not replace the pod by itself: see docs/operate/kubernetes.md#a-dead-machine';

function riskOf(down: number, all: number): string {
  if (down * 2 >= all) return 'queues are unavailable until a majority of the nodes runs';
  return (down + 1) * 2 >= all
    ? 'if another node fails, queues become unavailable'
    : 'the cluster continues without it';
}

function* ofNodes({ nodes, brokenLinks, upgrade, lostMajority }: Facts): Generator<Problem> {
  const down = nodes.filter(({ up }) => !up);
  const arePods = nodes.some(({ facts }) => facts?.isPod);
  for (const node of nodes) {
    const { name, up, diskAlarm, memoryAlarm, facts } = node;
    const about = { kind: 'node', name } as const;
    if (!up && !lostMajority?.includes(name)) {
      const next = `${arePods ? START_POD : START_NODE}; ${riskOf(down.length, nodes.length)}`;
      yield { level: 'error', text: `node ${name} does not answer`, next, about };
    }
    if (facts?.stop !== undefined) yield* ofStop(name, facts.stop);
    if (diskAlarm) yield { level: 'error', text: `node ${name} has little disk space left`, next: ROOM, about };
    if (memoryAlarm) yield* memoryAlarmOf(node);
    if (facts?.reachedLimit !== undefined) {
      const text = `node ${name} refuses new clients, because it has too many connections: ${facts.reachedLimit}`;
      const next = 'raise the limit, or look for applications that do not close their connections';
      yield { level: 'error', text, next, command: 'warren connections list', about };
    }
  }
  for (const { node, other, over } of brokenLinks) {
    const text = `nodes ${node} and ${other} cannot reach each other`;
    const next =
      over === undefined
        ? 'check for a network partition; no third node can reach both'
        : `check for a network partition; their messages are relayed by ${over}`;
    yield { level: over === undefined ? 'error' : 'warning', text, next, about: { kind: 'node', name: node } };
  }
  const { version, newestVersion, waitsFor } = upgrade;
  if (version === newestVersion) return;
  const names = waitsFor.map(({ name }) => name).join(', ');
  const text = 'the upgrade of the cluster is not finished: it still behaves like the earlier release';
  if (names !== '') yield { level: 'warning', text, next: `upgrade or start ${names}` };
  else {
    const next = 'finish it when you no longer need to go back';
    yield { level: 'warning', text, next, command: 'warren cluster finish-upgrade', kind: 'upgrade' };
  }
}

/** The workers have problems of their own, because not all users may read their names. */
function* ofStop(name: string, { workers, named, leftMs }: NodeStop): Generator<Problem> {
  const time = durationText(Math.ceil(leftMs / 1_000) * 1_000);
  yield {
    level: 'warning',
    text: `node ${name} is stopping${workers > 0 ? `, and waits at most ${time} more for the running jobs of ${workersText(workers)}` : ''}`,
    next: 'stop no other node until it is back',
    about: { kind: 'node', name },
  };
  for (const worker of named) {
    yield {
      level: 'note',
      text: `stopping node ${name} waits for ${awaitedText(worker)}`,
      next: 'to stop the node at once, send it SIGINT; unacknowledged jobs are then delivered again',
      about: { kind: 'connection', name: worker.connection },
    };
  }
}

/** With only two zones, one of them has a majority of the replicas. */
const ZONES_MIN = 3;

function* ofZones({ nodes, zoneLosses }: Facts): Generator<Problem> {
  const placed = nodes.filter(({ zone }) => zone !== '');
  for (const { name, zone } of nodes) {
    if (zone !== '' || placed.length === 0) continue;
    const next = 'set zone in its configuration, and start it again';
    yield {
      level: 'warning',
      text: `node ${name} has no zone, but others have one`,
      next,
      about: { kind: 'node', name },
    };
  }
  const isDown = nodes.some(({ up }) => !up);
  const isThirdMissing = new Set(placed.map(({ zone }) => zone.split('/')[0])).size < ZONES_MIN;
  for (const loss of zoneLosses) {
    const remedy = isThirdMissing ? 'add nodes in a third zone' : 'add nodes in the zones with the fewest';
    const inside = nodes.filter(({ zone }) => `${zone}/`.startsWith(`${loss.zone}/`));
    const next = isDown
      ? 'start the nodes that do not answer'
      : (podMoveFor(inside) ?? `${remedy}; shards move there automatically`);
    yield { level: 'warning', text: zoneLossText(loss), next };
  }
}

/** Returns the machine if these are several pods, and all run on it. */
function sharedMachineOf(nodes: Facts['nodes']): string | undefined {
  const machine = nodes[0]?.facts?.machine;
  return nodes.length > 1 && nodes.every(({ facts }) => facts?.machine === machine) ? machine : undefined;
}

/** Kubernetes does not move a pod back after a drain. */
function podMoveFor(nodes: Facts['nodes']): string | undefined {
  const machine = sharedMachineOf(nodes);
  if (machine === undefined) return undefined;
  const names = nodes.map(({ name }) => name).join(', ');
  return `the pods ${names} share machine ${machine}: uncordon or add a machine that can attach the volume of one of these pods, and delete that pod; see docs/operate/kubernetes.md#two-pods-on-one-machine`;
}

/** A machine with only some of the nodes is a zone whose loss is reported. */
function* ofSharedMachine({ nodes }: Facts): Generator<Problem> {
  const machine = sharedMachineOf(nodes);
  if (machine === undefined) return;
  yield {
    level: 'warning',
    text: `all ${nodes.length} nodes run on machine ${machine}, so its loss would stop the cluster`,
    next: 'make room on other machines, and delete one pod after the other; or set the Helm value scheduling.allowOneMachine',
  };
}

function* ofStandbys({ standbys, awaitedMessages }: Facts): Generator<Problem> {
  for (const standby of standbys) {
    const { name, behindMs, upToMs, sinceMs, delayMs, momentTrouble, alarm } = standby;
    const state = standbyState(standby);
    if (standby.isHandedOver) {
      yield {
        level: 'error',
        text: `the cluster is handed over to standby ${name} in a switchover, and serves no clients`,
        next: 'repeat the switchover; or, if the standby serves no clients, stop it and cancel the switchover with --cancel',
        command: `warren cluster switchover ${name}`,
      };
    } else if (standby.isPrepared) {
      yield {
        level: 'warning',
        text: `a switchover to standby ${name} has stopped deliveries, and waits for consumers to finish ${awaitedMessages ? messagesText(awaitedMessages) : 'their messages'}`,
        next: 'wait, or cancel it',
        command: 'warren cluster switchover --cancel',
      };
    } else if (momentTrouble !== undefined && standby.isUp) {
      yield {
        level: 'warning',
        text: `standby ${name} falls behind, because the cluster cannot set a recovery point for it: ${momentTrouble}`,
        next: 'check the CPU load of the nodes, and the leaders of the shards',
        command: 'warren cluster standby',
      };
    }
    if (alarm !== undefined && standby.isUp) {
      const next = 'give it more resources: a switchover is refused, and after a failover it would block publishers';
      yield { level: 'warning', text: standbyAlarmText(name, alarm), next };
    }
    if (standby.hasLostPast) {
      yield {
        level: 'warning',
        text: `standby ${name} can only return to ${timeText(sinceMs!)} and later, although it should keep ${durationText(delayMs)}`,
        next: 'check the free disk space in both sites, and the link; the standby collects new recovery points by itself',
        command: 'warren cluster standby',
      };
    }
    if (state === 'ready' && behindMs < BEHIND_REPORTED_MS) continue;
    const known =
      upToMs === undefined ? 'is not ready for a failover yet' : `has nothing newer than ${timeText(upToMs)}`;
    const end = state === 'unknown' ? 'its state is unknown' : known;
    yield {
      level: 'warning',
      text: `standby ${name} ${state === 'ready' ? 'is behind' : state === 'being filled' ? 'is catching up' : 'does not answer'}, and ${end}`,
      next: state === 'being filled' ? 'wait until it has caught up' : 'check the node, and the link to its site',
      command: 'warren cluster standby',
    };
  }
}

/** The maximum number of queues that a warning about failed jobs names. */
const FAILED_QUEUES_LISTED_MAX = 5;

/** Each virtual host has its own warning, because users may see the queues of some virtual hosts only. */
function ofFailedJobs({ failedJobs = [] }: Facts): Problem[] {
  const vhosts = new Map<string, FailedJobs[]>();
  for (const one of failedJobs) vhosts.getOrInsertComputed(one.vhost, () => []).push(one);
  return [...vhosts].map(([vhost, queues]) => {
    const sorted = queues.sort((a, b) => b.count + b.unread - a.count - a.unread);
    const count = sorted.reduce((sum, one) => sum + one.count + one.unread, 0);
    const [about, among] = sorted.some(({ unread }) => unread > 0) ? ['about ', 'the oldest: '] : ['', ''];
    const named = sorted
      .slice(0, FAILED_QUEUES_LISTED_MAX)
      .map(({ queue, count: each, unread }) => `${queue} ${formatCount(each || unread)}`);
    const more = sorted.length > named.length ? [`${sorted.length - named.length} more queues`] : [];
    const place = vhost === '/' ? '' : ` in virtual host ${vhost}`;
    const succeeded = sorted.reduce((sum, one) => sum + (one.succeeded ?? 0), 0);
    return {
      level: 'warning',
      text: `${about}${count === 1 ? '1 job is' : `${formatCount(count)} jobs are`} dead-lettered${place} (${among}${[...named, ...more].join(', ')})${succeededText(succeeded)}`,
      ...failureIn({ vhost, queues: sorted[0]!.heldBy }, 'most frequent', sorted[0]!.reason),
      next: `find out why they failed, then send them back to their queues${succeeded === 0 ? ', or delete them' : '; for a task that has succeeded, warren_celery 1.0 or later then only sends the next steps'}`,
      command: commandIn(vhost, 'messages failures'),
      about: { kind: 'queue', vhost, name: sorted[0]!.queue },
      kind: 'failed-jobs',
    };
  });
}

function succeededText(count: number): string {
  if (count === 0) return '';
  return count === 1
    ? '; 1 Celery task among them has succeeded, and deleting it loses its next steps'
    : `; ${formatCount(count)} Celery tasks among them have succeeded, and deleting them loses their next steps`;
}

function* ofMove({ move }: Facts): Generator<Problem> {
  if (move === undefined) return;
  const { name = 'another broker', to, queues } = move;
  yield {
    level: 'note',
    text: `a migration ${to === 'here' ? 'from' : 'to'} ${name} is in progress, with ${queues === 1 ? '1 queue' : `${queues} queues`}`,
    next: 'see the next step for each queue',
    command: 'warren migrate status',
  };
}

function* ofRestore({ restore }: Facts): Generator<Problem> {
  if (restore === undefined) return;
  yield {
    level: 'warning',
    text: `the restore of ${restore.file} has not finished: the cluster has only some of its messages`,
    next: 'if it no longer runs, repeat it with --again; see docs/operate/recovery.md',
  };
}

function* ofSchedules({ waitingSchedules }: Facts): Generator<Problem> {
  if (waitingSchedules === undefined) return;
  const { count, untilMs } = waitingSchedules;
  const who = count === 1 ? '1 schedule waits' : `${count} schedules wait`;
  yield {
    level: 'warning',
    text: `the clocks of the cluster were ahead, and ${who} until ${timeText(untilMs)}`,
    next: 'resume schedules that must run earlier; this command lists them',
    command: 'warren schedules list',
    atMs: untilMs,
  };
}

/** The maximum number of objects of one kind and virtual host that are named for a lost shard. */
const LOST_LISTED_MAX = 20;

/** Each virtual host has its own problem, because users may see the queues of some virtual hosts only. */
function* ofLostShards({ lostShards = [], shards, lostMajority }: Facts): Generator<Problem> {
  // The recovery of a single shard needs group 0.
  if (lostMajority !== undefined) return;
  for (const { shard, queues, dependents, hasAuditTrail, standbys } of lostShards) {
    const remedy = {
      next: 'start the nodes that hold it; if their data is lost, see what a recovery of the shard would cost',
      command: `warren cluster recover --shard ${shard}`,
    };
    const text = `no leader for shard ${shard}, which has lost its majority: ${shards.find(({ id }) => id === shard)!.problem}`;
    yield { level: 'error', text, ...remedy, about: { kind: 'shard', name: String(shard) } };
    if (hasAuditTrail) {
      const text = `the audit trail is not available, because it is in shard ${shard}`;
      yield { level: 'error', text, ...remedy, about: { kind: 'shard', name: String(shard) } };
    }
    if (standbys.length > 0) {
      const text = `shard ${shard} holds up the recovery points of standbys, for all queues: ${standbys.join(', ')}`;
      yield { level: 'error', text, ...remedy, about: { kind: 'shard', name: String(shard) } };
    }
    for (const { place, list, ...first } of byVhost(queues)) {
      const text = `queues of shard ${shard}${place} are not available: ${list}`;
      yield { level: 'error', text, ...remedy, about: { kind: 'queue', ...first } };
    }
    for (const [kind, { about, text: objects }] of Object.entries(DEPENDENTS)) {
      for (const { place, list, ...first } of byVhost(dependents.filter(one => one.kind === kind))) {
        const text = `shard ${shard} holds up ${objects}${place}: ${list}`;
        yield { level: 'error', text, ...remedy, about: { kind: about, ...first } };
      }
    }
  }
}

/** Returns the list of names for each virtual host, with its first name. */
function byVhost(objects: readonly QueueInVhost[]) {
  const vhosts = new Map<string, string[]>();
  for (const { vhost, name } of objects) vhosts.getOrInsertComputed(vhost, () => []).push(name);
  return [...vhosts].map(([vhost, names]) => {
    const more = names.length > LOST_LISTED_MAX ? ` and ${formatCount(names.length - LOST_LISTED_MAX)} more` : '';
    const place = vhost === '/' ? '' : ` in virtual host ${vhost}`;
    return { vhost, name: names[0]!, place, list: `${names.slice(0, LOST_LISTED_MAX).join(', ')}${more}` };
  });
}

function* ofShards({ shards, nodes, lostShards = [], lostMajority }: Facts): Generator<Problem> {
  if (lostMajority !== undefined) return;
  const doAllAnswer = nodes.every(({ up }) => up);
  for (const { id, leader, lag, problem } of shards) {
    if (lostShards.some(({ shard }) => shard === id)) continue;
    const about = { kind: 'shard', name: String(id) } as const;
    if (leader === undefined) {
      const text = `no leader for shard ${id}: its queues are not available${problem === undefined ? '' : `: ${problem}`}`;
      const next = doAllAnswer
        ? 'if this lasts for more than a minute, see docs/operate/recovery.md'
        : 'start the nodes that hold it; a majority of them is needed';
      yield { level: 'error', text, next, about, kind: 'no-leader' };
    } else if (lag !== undefined && lag > LAG_MAX) {
      const text = `a replica of shard ${id} is ${formatCount(lag)} entries behind ${leader}`;
      const next = 'if it does not catch up, check the disk and the load of its node';
      yield { level: 'warning', text, next, about, kind: 'lag' };
    }
  }
}

/** Operators who look once a day learn of it in time. */
const FULL_REPORTED_MS = 3 * 24 * 60 * 60 * 1_000;

function* ofTrends({ nodes, fillingDisks }: Facts): Generator<Problem> {
  for (const { name, facts, diskAlarm, memoryAlarm } of nodes) {
    if (facts === undefined) continue;
    const { disk = Number.POSITIVE_INFINITY, memory = Number.POSITIVE_INFINITY } = alarmsIn(facts);
    const about = { kind: 'node', name } as const;
    // The warning about histories is more precise.
    const isTold = diskAlarm || fillingDisks.some(({ node }) => node === name);
    if (disk < FULL_REPORTED_MS && !isTold) {
      const text = `at the present rate, the disk of node ${name} is full in ${durationText(disk)}, and publishers are blocked`;
      yield {
        level: 'warning',
        text,
        next: 'find the queues that grow, or add disk space; see docs/operate/nodes.md',
        about,
      };
    }
    if (memory < FULL_REPORTED_MS && !memoryAlarm) {
      const text = `at the present rate, the memory of node ${name} is full in ${durationText(memory)}, and publishers are blocked`;
      yield {
        level: 'warning',
        text,
        next: 'find the queues and clients that grow, or give the node more memory',
        about,
      };
    }
  }
}

function* ofHistories({ shortHistories, fillingDisks }: Facts): Generator<Problem> {
  for (const { node, inMs } of fillingDisks) {
    yield {
      level: 'warning',
      text: `at the present rate, the histories of queues fill the disk of node ${node} in ${durationText(inMs)}`,
      next: 'add disk space, or set a lower history-max-age in a policy, which deletes older history entries at once; on a full disk, the oldest messages are deleted first',
      about: { kind: 'node', name: node },
    };
  }
  for (const { vhost, queue, reachMs, wantedMs } of shortHistories) {
    yield {
      level: 'warning',
      text: `the history of queue ${queue} covers ${durationText(reachMs)} instead of ${durationText(wantedMs)}`,
      next: 'set a higher history-max-length or history-max-length-bytes in a policy, if the disks have room',
      about: { kind: 'queue', vhost, name: queue },
    };
  }
}

/** The problems that nodes have found: see `problems.ts`. */
function ofQueuesAndClients({ problems, hasFailed, failedJobs = [] }: Facts): Problem[] {
  const isCounted = ({ vhost, name }: QueueInVhost): boolean =>
    failedJobs.some(jobs => jobs.vhost === vhost && jobs.heldBy.includes(name));
  return problems.flatMap(({ ofDeadLetters, ...problem }) => {
    const place = ofDeadLetters?.about as QueueInVhost | undefined;
    if (place === undefined || !hasFailed(place)) return problem;
    // The warning about failed jobs covers these messages.
    return isCounted(place) ? [] : ofDeadLetters!;
  });
}

function* ofConfigurations({ nodes, standbys }: Facts): Generator<Problem> {
  for (const { name, facts } of nodes) {
    for (const { level = 'warning', text, next } of facts?.configurationProblems ?? [])
      yield { level, text: `node ${name} ${text}`, next, kind: CONFIGURATION, about: { kind: 'node', name } };
  }
  for (const { name, problems = [] } of standbys) {
    for (const { level = 'warning', text, next } of problems)
      yield { level, text: `standby ${name} ${text}`, next, kind: CONFIGURATION };
  }
}

function* ofLogins({ nodes }: Facts): Generator<Problem> {
  for (const { name, facts } of nodes) {
    const { slowed = [], issuerTrouble, directoryTrouble } = facts?.logins ?? {};
    if (issuerTrouble !== undefined) {
      const text = `node ${name} cannot get the keys of the token issuer: ${issuerTrouble}`;
      const next =
        'check the issuer and the network; tokens signed with keys that the node already has are still accepted';
      yield { level: 'warning', text, next, about: { kind: 'node', name } };
    }
    if (directoryTrouble !== undefined) {
      const text = `node ${name} gets no answer from the LDAP directory: ${directoryTrouble}`;
      const next = 'check the LDAP servers and the network; connected clients stay, and stored users can log in';
      yield { level: 'warning', text, next, about: { kind: 'node', name } };
    }
    for (const { user, address, count } of slowed) {
      const text = `node ${name} has refused ${count} logins of user '${user}' from ${address}: wrong password or token`;
      const next =
        'correct the password in that application, or find out who is guessing; the node delays each further refusal';
      yield { level: 'warning', text, next, about: { kind: 'user', name: user } };
    }
  }
}

function* ofTracing({ nodes }: Facts): Generator<Problem> {
  for (const { name, facts } of nodes) {
    if (facts?.tracing === undefined) continue;
    const { collector, trouble, lost, omitted, isLimited, perSecond } = facts.tracing;
    const about = { kind: 'node', name } as const;
    if (trouble !== undefined) {
      const text = `node ${name} cannot report spans to ${collector}: ${trouble}${lost === 0 ? '' : `; ${lost} are lost so far`}`;
      const next = 'check the collector, and tracing.endpoint in the configuration; messages are not affected';
      yield { level: 'warning', text, next, about };
    }
    if (isLimited) {
      const text = `node ${name} reports at most ${perSecond} spans per second, and has left out ${omitted}`;
      const next = 'set a higher tracing.perSecond, or record fewer traces in your applications';
      yield { level: 'note', text, next, about };
    }
  }
}

const MENDED: Readonly<Record<Finding['kind'], string>> = {
  unconsumed: 'start its consumers',
  'never-matches': 'replace the binding by one with the right key or headers',
  'dead-letters-nowhere': 'declare what is missing, or change where the queue sends its dead letters',
  'ignored-argument': 'if you need an effect, set it in a policy',
  cycle: 'remove one binding or dead-letter exchange of the cycle',
};

function* ofTopology({ findings }: Facts): Generator<Problem> {
  for (const { vhost, kind, text, about } of findings.slice(0, FINDINGS_LISTED_MAX)) {
    const level = kind === 'ignored-argument' ? 'note' : 'warning';
    yield { level, text, next: MENDED[kind], about: { ...about, vhost }, kind };
  }
  const more = findings.length - FINDINGS_LISTED_MAX;
  if (more <= 0) return;
  const next = 'see the topology of each virtual host';
  const isHarmless = findings.slice(FINDINGS_LISTED_MAX).every(({ kind }) => kind === 'ignored-argument');
  yield { level: isHarmless ? 'note' : 'warning', text: `${more} more problems in the topology`, next };
}

/** Causes come before their effects, but lost work matters more than its causes. */
const PROBLEMS: readonly ((facts: Facts) => Iterable<Problem>)[] = [
  ofFailedJobs,
  ofLostMajority,
  ofNodes,
  ofZones,
  ofSharedMachine,
  ofStandbys,
  ofLostShards,
  ofShards,
  ofConfigurations,
  ofLogins,
  ofTracing,
  ofTopology,
  ofQueuesAndClients,
  ofTrends,
  ofHistories,
  ofMove,
  ofRestore,
  ofSchedules,
];
