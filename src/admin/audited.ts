import type { Actor } from '../broker/audit/audit-trail.ts';
import { accessNotes, auditBindings, auditChanges } from '../broker/audit/change-notes.ts';
import { type Asked, type AskLeader, LEADER_QUERIES } from '../broker/operators/leader-queries.ts';
import { VHOST_SETTINGS } from '../broker/policies/vhost-settings.ts';
import { queueNameOfHistory } from '../broker/topology/history-queues.ts';
import { auditedWork } from './cluster-work.ts';
import type { ManagementDependencies } from './management.ts';
import { NOT_SHOWN } from './parameters/parameter-administration.ts';

type Gateway = ManagementDependencies['gateway'];

/** Returns the dependencies of management for one operator. Changes, and messages that are read, leave events in the operator's name. */
export function auditedDependencies(deps: ManagementDependencies, by: Actor): ManagementDependencies {
  return {
    ...deps,
    by,
    gateway: auditedGateway(deps.gateway, by),
    administration: deps.administration.noting(accessNotes(by)),
    openSession: vhost => deps.openSession(vhost, by),
    queries: { ...deps.queries, ask: auditedAsk(deps.queries.ask, by) },
    work: auditedWork(deps, by),
  };
}

/** Writes an event for each queue whose messages are shown with their bodies. */
const auditedAsk =
  (ask: AskLeader, by: Actor): AskLeader =>
  async (name, of, request) => {
    const response = await ask(name, of, request);
    if (LEADER_QUERIES[name].shows(request as never) !== 'bodies') return response;
    const { rows = [] } = (response ?? {}) as { readonly rows?: readonly { readonly source?: Asked }[] };
    const read = new Map<string, { readonly vhost: string; readonly object: string; messages: number }>();
    for (const { source = of } of rows) {
      const { vhost = '', name: queue = '' } = source;
      const create = () => ({ vhost, object: queueNameOfHistory(queue) ?? queue, messages: 0 });
      read.getOrInsertComputed(JSON.stringify([vhost, queue]), create).messages++;
    }
    for (const event of read.values()) by.did({ event: 'messages.read', ...event });
    return response;
  };

/** Whether the cluster stores its own work in this component. Operators change this work by requests with events of their own. */
const isOwn = (component: string): boolean => NOT_SHOWN.has(component) && component !== VHOST_SETTINGS;

const auditedGateway = (gateway: Gateway, by: Actor): Gateway => ({
  get self() {
    return gateway.self;
  },
  get version() {
    return gateway.version;
  },
  get isEnded() {
    return gateway.isEnded;
  },
  access: gateway.access,
  topology: gateway.topology,
  parameters: gateway.parameters,
  settings: gateway.settings,
  defaultQueueType: gateway.defaultQueueType,
  router: gateway.router,
  unpermittedPublishers: gateway.unpermittedPublishers,
  seenBreaks: gateway.seenBreaks,
  home: home => gateway.home(home),
  changed: () => gateway.changed(),
  nextConsumerId: () => gateway.nextConsumerId(),
  mayRoute: () => gateway.mayRoute(),
  whenRouting: work => gateway.whenRouting(work),
  aheadMs: home => gateway.aheadMs(home),
  changeParameter: command => gateway.changeParameter(command, isOwn(command.component) ? undefined : auditChanges(by)),
  declareExchange: request => gateway.declareExchange(request, auditChanges(by)),
  declareQueue: request => gateway.declareQueue(request, auditChanges(by)),
  bind: request => gateway.bind(request, auditBindings(by, request, gateway.topology)),
});
