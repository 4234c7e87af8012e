import type { AccessCommand } from '../../broker/access/access-commands.ts';
import { AccessControl } from '../../broker/access/access-control.ts';
import { NO_USER_LIMITS, NO_VHOST_LIMITS } from '../../broker/access/access-records.ts';
import { checkQueueLimit } from '../../broker/access/queue-limit.ts';
import type { Result } from '../../broker/port/broker.ts';
import { EVENT_EXCHANGE } from '../../broker/port/names.ts';
import type { QueueHome } from '../../broker/records/topology-records.ts';
import { Topology } from '../../broker/topology/topology.ts';
import { failed } from '../../lib/result.ts';
import { VERSIONS } from '../../lib/versions.ts';
import { EMPTY_TABLE } from '../../message/field-table.ts';
import { refusalBeforeUpgrade } from '../parameters/later-parameters.ts';
import { warningsOn } from '../parameters/parameter-warnings.ts';
import type { ImportDependencies } from './import.ts';

const answer = (result: Result<unknown>): Promise<Result<void>> =>
  Promise.resolve(result.ok ? { ok: true, value: undefined } : result);

/**
 * Returns dependencies for a trial import. It only changes copies of the mentioned objects, by the rules of the cluster, so the results are
 * those of a real import.
 */
export function unchanging({
  administration,
  parameters,
  gateway,
  inSafeOrder,
}: ImportDependencies): ImportDependencies {
  const { self, version, topology } = gateway;
  const { view } = administration;
  const access = new AccessControl({ beforeAccessChange: () => {} });
  const copy = new Topology({ beforeChange: () => {} }, { alternateExchange: () => undefined });
  const home: Result<QueueHome> = { ok: true, value: { kind: 'volatile', ...self } };

  const copyVhost = (vhost: string): void => {
    const record = access.vhost(vhost) === undefined ? view.vhost(vhost) : undefined;
    if (record === undefined || record.isLeaving) return;
    access.put(record);
    copy.declareVhost(vhost);
  };
  const copyUser = (user: string): void => {
    const record = access.user(user) === undefined ? view.user(user) : undefined;
    if (record !== undefined) access.put(record);
  };
  const copyExchange = (vhost: string, name: string): void => {
    const record = copy.exchange(vhost, name) === undefined ? topology.exchange(vhost, name)?.record : undefined;
    // The record may have arguments of an earlier release that are refused today.
    if (record !== undefined) copy.declareExchange(record, name === EVENT_EXCHANGE ? version : VERSIONS.liveSettings);
  };
  const copyQueue = (vhost: string, name: string): void => {
    const record = copy.queue(vhost, name) === undefined ? topology.queue(vhost, name) : undefined;
    if (record === undefined) return;
    const { exclusiveOwner: owner = { ...self, connection: 0 } } = record;
    const exclusive = record.exclusiveOwner !== undefined;
    copy.declareQueue({ ...record, exclusive, owner, serverNamed: true, arguments: EMPTY_TABLE }, () => home);
  };
  const change = (
    command: Exclude<AccessCommand, { readonly kind: 'continue-vhost-removal' }>,
  ): Promise<Result<void>> => {
    if ('vhost' in command) copyVhost(command.vhost);
    if ('user' in command) copyUser(command.user);
    const result = access.apply(command);
    if (result.ok && command.kind === 'put-vhost') copy.declareVhost(command.vhost);
    return answer(result);
  };

  const seen: ImportDependencies['gateway']['topology'] = {
    exchange: (vhost, name) => topology.exchange(vhost, name) ?? copy.exchange(vhost, name),
    queue: (vhost, name) => topology.queue(vhost, name) ?? copy.queue(vhost, name),
    queueCountIn: vhost => topology.queueCountIn(vhost) + copy.queueCountIn(vhost),
    exemptQueueCountIn: vhost => topology.exemptQueueCountIn(vhost),
    isBound: binding => topology.isBound(binding) || copy.isBound(binding),
  };

  return {
    // These warnings depend on the policies and settings that only a real import stores.
    jobQueueWarnings: () => [],
    inSafeOrder,
    administration: {
      view: {
        user: user => access.user(user) ?? view.user(user),
        vhost: vhost => access.vhost(vhost) ?? view.vhost(vhost),
        permission: (user, vhost) => access.permission(user, vhost) ?? view.permission(user, vhost),
        topicPermission: (user, vhost, exchange) =>
          access.topicPermission(user, vhost, exchange) ?? view.topicPermission(user, vhost, exchange),
      },
      hasPassword: (user, password) => administration.hasPassword(user, password),
      putVhost: vhost => change({ kind: 'put-vhost', ...vhost }),
      setVhostLimits: (vhost, limits) =>
        change({ kind: 'set-vhost-limits', vhost, limits: { ...NO_VHOST_LIMITS, ...limits } }),
      putUser: ({ user, tags }) => change({ kind: 'put-user', user, mustBeNew: false, password: undefined, tags }),
      setUserLimits: (user, limits) =>
        change({ kind: 'set-user-limits', user, limits: { ...NO_USER_LIMITS, ...limits } }),
      setPermissions: permission => change({ kind: 'set-permissions', ...permission }),
      setTopicPermissions: permission => change({ kind: 'set-topic-permissions', ...permission }),
    },
    parameters: {
      get: key => parameters.get(key),
      put: async parameter => {
        const later = refusalBeforeUpgrade(parameter, version);
        if (later !== undefined) return later;
        const { vhost } = parameter;
        if (vhost !== undefined) copyVhost(vhost);
        const isMissing = vhost !== undefined && access.vhost(vhost) === undefined;
        return isMissing ? failed({ code: 'no-vhost', vhost }) : { ok: true, value: warningsOn(parameter) };
      },
    },
    gateway: {
      self,
      version,
      topology: seen,
      declareExchange: request => {
        copyVhost(request.vhost);
        return answer(copy.declareExchange(request, version));
      },
      bind: request => {
        const { vhost, source, destination } = request;
        copyVhost(vhost);
        copyExchange(vhost, source);
        if (destination.kind === 'queue') copyQueue(vhost, destination.name);
        else copyExchange(vhost, destination.name);
        return answer(copy.bind(request, version));
      },
    },
    declareQueue: async request => {
      copyVhost(request.vhost);
      const tooMany = checkQueueLimit({ access, topology: seen }, request, version);
      if (tooMany !== undefined) return failed(tooMany);
      const declared = copy.declareQueue(request, () => home, version);
      return declared.ok ? { ok: true, value: { created: declared.value.created } } : declared;
    },
  };
}
