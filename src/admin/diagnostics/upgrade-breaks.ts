/**
 * Finds the stored queues, schedules and shovels that behave differently once the upgrade from 1.1.0 is finished. The settings of each queue
 * are computed for both versions and compared, so the rules for policies and defaults are not repeated here.
 */
import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import { QueueSettings } from '../../broker/gateway/queue-settings.ts';
import { listText, type Problem } from '../../broker/operators/problem.ts';
import type { Parameter } from '../../broker/policies/parameter-records.ts';
import type { Clock } from '../../lib/clock.ts';
import { VERSIONS } from '../../lib/versions.ts';
import { hasJobIds, type QueueConfig } from '../../queue/commands/queue-config.ts';
import { SCHEDULE, scheduleOf } from '../../service-definitions/schedule/definition.ts';
import { zoneFault } from '../../service-definitions/schedule/due-times.ts';
import { SHOVEL } from '../../service-definitions/shovel/consent.ts';
import { definitionIn, ownQueueOf } from '../../service-definitions/shovel/own-queue.ts';
import { turnsOf } from '../lists/loop-share.ts';
import { routeOfRun } from '../parameters/schedule-administration.ts';

type Gateway = Pick<ClusterGateway, 'version' | 'topology' | 'settings' | 'parameters' | 'router'>;

interface UpgradeBreakDependencies {
  readonly gateway: Gateway;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly nextTurn: () => Promise<void>;
}

interface Break<Affected> extends Pick<Problem, 'next'> {
  readonly of: 'queue' | 'schedule' | 'shovel';
  /** What happens to these objects when the upgrade is finished. */
  readonly text: string;
  affects(object: Affected, gateway: Gateway): boolean;
}

/** The settings of a queue before and after the upgrade is finished. */
interface Change {
  readonly before: QueueConfig;
  readonly after: QueueConfig;
}

const LIMITS: readonly ((config: QueueConfig) => number | undefined)[] = [
  ({ messageTtlMs }) => messageTtlMs,
  ({ expiresMs }) => expiresMs,
  ({ deliveryLimit }) => deliveryLimit,
  ({ length }) => length?.maxMessages,
  ({ length }) => length?.maxBytes,
];

const QUEUE_BREAKS: readonly Break<Change>[] = [
  {
    of: 'queue',
    affects: ({ after: { vhost, failedTarget } }, { topology }) =>
      failedTarget !== undefined && topology.queue(vhost, failedTarget.routingKey!) === undefined,
    text: 'a message at its delivery limit is no longer dropped, and waits until the queue NAME.failed exists',
    next: 'declare NAME.failed for each, or set dead-letter-strategy to at-most-once in a policy',
  },
  {
    of: 'queue',
    affects: ({ before, after }) =>
      before.length?.overflow === 'drop-head' && after.length?.overflow === 'reject-publish',
    text: 'the length limit refuses new jobs, and no longer drops the oldest',
    next: 'let publishers handle the refusal, or set overflow to drop-head in a policy',
  },
  {
    of: 'queue',
    affects: ({ before, after }) => LIMITS.some(limit => limit(before) !== limit(after)),
    text: 'a policy that matches a job queue no longer removes these failed jobs',
    next: "to limit them, set keepFailed in the job queue, or a policy with a pattern such as '\\.failed$'",
  },
  {
    of: 'queue',
    affects: ({ after }) => after.circuitBreaker !== undefined && after.deliveryLimit === 0,
    text: 'the circuit breaker no longer repeats a job with a single attempt that fails during an outage',
    next: 'to have such jobs repeated, allow a second attempt',
  },
];

const PARAMETER_BREAKS: readonly Break<Parameter>[] = [
  {
    of: 'schedule',
    affects: (parameter, { router, settings }) => {
      const parsed = parameter.component === SCHEDULE ? scheduleOf(parameter) : undefined;
      if (!parsed?.ok || parsed.value.properties.messageId === undefined) return false;
      return routeOfRun(router, parameter, parsed.value).some(queue => hasJobIds(settings.of(queue)));
    },
    text: 'the message id becomes the key of each run, and a run is skipped while the one before is in the queue',
    next: 'let handlers read it from job.key or the header x-warren-key; if runs may overlap, remove the message id',
  },
  {
    of: 'schedule',
    affects: parameter => {
      const parsed = parameter.component === SCHEDULE ? scheduleOf(parameter) : undefined;
      return parsed?.ok === true && zoneFault(parsed.value.zone) !== undefined;
    },
    text: 'a program that sets it again is refused, because its time zone is unknown',
    next: 'remove the zone, which has no effect on an interval',
  },
  {
    of: 'shovel',
    affects: ({ vhost = '', name, component, value }) => {
      const shovel = component === SHOVEL ? definitionIn(value) : undefined;
      if (shovel === undefined || ownQueueOf({ vhost, name }, shovel) === undefined) return false;
      return shovel.source.addresses.some(({ kind }) => kind !== 'local');
    },
    text: 'a durable queue on the other broker collects messages while the shovel is paused',
    next: 'let the user in src-uri configure, write and read the queue shovel-NAME-… there, and monitor its length',
  },
];

/** Returns a warning for each break and virtual host, because users may see the objects of some virtual hosts only. */
export async function upgradeBreaks(deps: UpgradeBreakDependencies): Promise<Problem[]> {
  const { gateway } = deps;
  if (gateway.version >= VERSIONS.v2_0_0) return [];
  const finished = finishedSettings(gateway);
  const turns = turnsOf(deps);
  const found = new Map<Break<never>, Map<string, string[]>>();
  const check = <Affected>(breaks: readonly Break<Affected>[], object: Affected, vhost: string, name: string): void => {
    for (const one of breaks) {
      if (one.affects(object, gateway)) found.getOrInsert(one, new Map()).getOrInsert(vhost, []).push(name);
    }
  };
  for (const vhost of gateway.topology.vhosts()) {
    for (const queue of gateway.topology.queues(vhost)) {
      if (turns.isOver) await turns.pause();
      check(QUEUE_BREAKS, { before: gateway.settings.of(queue), after: finished.of(queue) }, vhost, queue.name);
    }
  }
  for (const parameter of gateway.parameters.list()) {
    if (turns.isOver) await turns.pause();
    if (parameter.vhost !== undefined) check(PARAMETER_BREAKS, parameter, parameter.vhost, parameter.name);
  }
  return [...found].flatMap(([{ of, text, next }, byVhost]) =>
    Array.from(byVhost, ([vhost, names]): Problem => {
      const about = { kind: of, vhost, name: names[0]! };
      const whole = `${listText(of, names, vhost)}: when the upgrade is finished, ${text}`;
      return { level: 'warning', text: whole, next, about };
    }),
  );
}

const finishedSettings = ({ parameters, topology }: Gateway): QueueSettings =>
  new QueueSettings(
    {
      version: 0,
      clusterVersion: VERSIONS.v2_0_0,
      revisionOf: () => 0,
      hasPolicies: vhost => parameters.hasPolicies(vhost),
      policiesOf: vhost => parameters.policiesOf(vhost),
      get: key => parameters.get(key),
      list: () => parameters.list(),
      jobSettings: queue => parameters.jobSettings(queue),
    },
    undefined,
    () => topology,
  );
