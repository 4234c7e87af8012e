/**
 * The methods of `AdminService` other than `CallApi`. They are released, so they stay as they are; a new request is a route of the HTTP
 * API. The command line calls only those for which no route does the same: `test/unit/cli/one-api.test.ts` lists them, with the reasons.
 */

import { create, type MessageInitShape } from '@bufbuild/protobuf';
import { status } from '@grpc/grpc-js';
import { COMMAND_LISTS as LISTS } from '../../../admin/command-lists.ts';
import type { DefinitionsImporter } from '../../../admin/definitions/import.ts';
import { explainToken } from '../../../admin/diagnostics/login-help.ts';
import { idOf } from '../../../admin/diagnostics/topology-graph.ts';
import { notClosedText } from '../../../admin/lists/connection-id.ts';
import type { Management } from '../../../admin/management.ts';
import { delayedCursorText, parseDelayedCursor } from '../../../admin/messages/delays.ts';
import { ADMINISTRATOR } from '../../../admin/parameters/agreed-work.ts';
import type { DelayedPage } from '../../../admin/rows/delayed-messages.ts';
import type { MemberStanding } from '../../../broker/operators/member-row.ts';
import { jsonText } from '../../../broker/policies/json-value.ts';
import type { Result } from '../../../broker/port/broker.ts';
import { order } from '../../../broker/session/declaring/queue-orders.ts';
import {
  ChangeMemberRequest_Standing,
  ChangeShovelRequest_Change,
  type CheckDefinitionsRequest,
  CheckDefinitionsResponseSchema,
  type GetQueueSettingsRequest,
  type GetQueueSettingsResponseSchema,
  type GetTopologyRequest,
  type ImportDefinitionsRequest,
  ImportDefinitionsResponseSchema,
  ImportResult_Outcome,
  type ListFindingsRequest,
} from '../../../gen/warren/v1/admin_pb.ts';
import type { ImportOutcome } from '../../../http-api/settings.ts';
import { utf8Encode } from '../../../lib/bytes.ts';
import { failed, succeeded } from '../../../lib/result.ts';
import { fromFieldTable } from '../field-mapping.ts';
import { empty, removed } from '../queue-calls.ts';
import { callError, fromBrokerError, invalidArgument, RefusedCall } from '../status.ts';
import { changeAccess } from './access-calls.ts';
import { readDeadLetters, readMessages, storeMessages } from './backup-calls.ts';
import { type Calls, call, type Ended, MONITORING, mapped, type Streams, stream } from './call.ts';
import {
  browseMessages,
  countHistory,
  findMessages,
  listGroups,
  listHistory,
  startReplay,
  traceRoute,
} from './message-calls.ts';
import { changeParameter, listPolicies, parameterRow } from './parameter-calls.ts';
import {
  connectionRow,
  consumerRow,
  delayedRow,
  given,
  memberRow,
  permissionRow,
  queueRow,
  shovelRow,
  tokenRow,
  topicPermissionRow,
  userRow,
  vhostRow,
  withArguments,
} from './rows.ts';
import { listJobs, moveMessages, startClearing, startDeletion, startRedrive, stopJob } from './task-calls.ts';

const STANDINGS: ReadonlyMap<ChangeMemberRequest_Standing, MemberStanding> = new Map([
  [ChangeMemberRequest_Standing.STAYING, 'staying'],
  [ChangeMemberRequest_Standing.LEAVING, 'leaving'],
  [ChangeMemberRequest_Standing.REMOVED, 'removed'],
] as const);
const SHOVEL_CHANGES: ReadonlyMap<ChangeShovelRequest_Change, 'pause' | 'resume' | 'delete'> = new Map([
  [ChangeShovelRequest_Change.PAUSE, 'pause'],
  [ChangeShovelRequest_Change.RESUME, 'resume'],
  [ChangeShovelRequest_Change.DELETE, 'delete'],
] as const);

const delayedMessages = ({ rows, silentNode, next }: DelayedPage) => ({
  messages: rows.map(delayedRow),
  silentNodes: silentNode === undefined ? [] : [silentNode],
  nextPage: next === undefined ? '' : delayedCursorText(next),
});

/** The handlers of calls with one response. */
export const CALLS: Calls = {
  getQueueSettings: call('getQueueSettings', queueSettings, MONITORING),
  purgeQueue: call('purgeQueue', async (management, { vhost, name }) =>
    removed(await management.purgeQueue(vhost, name)),
  ),
  pauseQueue: call('pauseQueue', async (management, { vhost, name, paused }) =>
    empty(await management.orderQueue(vhost, name, order('pause', paused))),
  ),
  browseMessages: call('browseMessages', browseMessages),
  findMessages: call('findMessages', findMessages),
  listGroups: call('listGroups', listGroups),
  moveMessages: call('moveMessages', moveMessages),
  startRedrive: call('startRedrive', startRedrive),
  startDeletion: call('startDeletion', startDeletion),
  startClearing: call('startClearing', startClearing),
  listHistory: call('listHistory', listHistory),
  countHistory: call('countHistory', countHistory),
  startReplay: call('startReplay', startReplay),
  stopJob: call('stopJob', stopJob),
  traceRoute: call('traceRoute', async (management, request) => traceRoute(management, request), MONITORING),
  deleteQueue: call('deleteQueue', async (management, { vhost, name, ifUnused, ifEmpty }) =>
    removed(await management.deleteQueue({ vhost, name, ifUnused, ifEmpty })),
  ),
  changeAccess: call('changeAccess', async (management, request) => empty(await changeAccess(management, request))),
  changeParameter: call('changeParameter', async (management, request) => {
    const result = await changeParameter(management, request);
    return result.ok ? { ok: true, value: { remarks: [...result.value] } } : result;
  }),
  changeShovel: call('changeShovel', async ({ shovels }, { vhost, name, change }) => {
    const wanted = SHOVEL_CHANGES.get(change);
    if (wanted === undefined) return { ok: false, error: invalidArgument('change is missing') };
    return empty(await shovels[wanted]({ vhost, name }, ADMINISTRATOR));
  }),
  checkBroker: call('checkBroker', async ({ shovels }, { uri }) => {
    const checked = await shovels.checkBroker(uri);
    return checked.ok ? { ok: true, value: given({ problem: checked.value }) } : checked;
  }),
  closeConnection: call('closeConnection', async (management, { id, reason }) => {
    const outcome = await management.closeConnection(id, reason);
    if (outcome === 'closed') return { ok: true, value: {} };
    const text = notClosedText(id, outcome);
    if (outcome === 'malformed') return { ok: false, error: invalidArgument(text) };
    if (outcome === 'unknown') return { ok: false, error: callError(status.NOT_FOUND, 'NO_CONNECTION', text, { id }) };
    return { ok: false, error: callError(status.UNAVAILABLE, 'UNAVAILABLE', text, { id }) };
  }),
  listDelayedMessages: call('listDelayedMessages', async (management, { vhost, exchange, page }) => {
    const from = parseDelayedCursor(page);
    if (from === undefined && page !== '') return { ok: false, error: invalidArgument(`'${page}' is not a page`) };
    const listed = await management.delays.list(vhost, exchange, from);
    return listed.ok ? { ok: true, value: delayedMessages(listed.value) } : listed;
  }),
  cancelDelayedMessages: call('cancelDelayedMessages', async (management, { vhost, exchange, ids, all }) =>
    removed(await management.delays.cancel(vhost, exchange, all ? 'all' : ids)),
  ),
  getTopology: call('getTopology', getTopology, MONITORING),
  listFindings: call('listFindings', listFindings, MONITORING),
  explainToken: call('explainToken', async ({ logins }, { token }) => {
    const explained = await explainToken(logins, token);
    return explained.ok ? { ok: true, value: tokenRow(explained.value) } : explained;
  }),
  finishUpgrade: call('finishUpgrade', async management => {
    const finished = await management.work.finishUpgrade();
    return finished.ok ? { ok: true, value: { version: finished.value } } : finished;
  }),
  listMembers: call(
    'listMembers',
    async management => {
      const [members, { zoneLosses }] = await Promise.all([management.members(), management.state()]);
      const losses = zoneLosses.map(({ zone, shards }) => ({ zone, shards: [...shards] }));
      return { ok: true, value: { members: members.map(memberRow), zoneLosses: losses } };
    },
    MONITORING,
  ),
  changeMember: call('changeMember', async (management, { name, standing }) => {
    const wanted = STANDINGS.get(standing);
    if (wanted === undefined) return { ok: false, error: invalidArgument('standing is missing') };
    return empty(await management.work.changeMember({ name, standing: wanted }));
  }),
};

/** The handlers of calls with a stream of responses, such as lists and the export. */
export const STREAMS: Streams = {
  listJobs: stream('listJobs', MONITORING, listJobs),
  listUsers: stream('listUsers', [], management =>
    mapped(management.accessRecords('user'), page => ({ users: page.map(userRow) })),
  ),
  listVhosts: stream('listVhosts', MONITORING, management =>
    mapped(LISTS.vhosts(management), ({ rows }) => ({ vhosts: rows.map(vhostRow) })),
  ),
  listPermissions: stream('listPermissions', [], management =>
    mapped(management.accessRecords('permission'), page => ({ permissions: page.map(permissionRow) })),
  ),
  listTopicPermissions: stream('listTopicPermissions', [], management =>
    mapped(management.accessRecords('topic-permission'), page => ({ permissions: page.map(topicPermissionRow) })),
  ),
  listPolicies: stream('listPolicies', MONITORING, listPolicies),
  listParameters: stream('listParameters', [], (management, { vhost, global }) =>
    mapped(management.parameterRows(global ? 'cluster' : { vhost }), page => ({
      parameters: page.map(parameterRow),
    })),
  ),
  listShovels: stream('listShovels', MONITORING, (management, { vhost }, identity) =>
    mapped(LISTS.shovels(management, vhost, identity), ({ rows }) => ({ shovels: rows.map(shovelRow) })),
  ),
  listConnections: stream('listConnections', MONITORING, (management, { vhost }) =>
    mapped(LISTS.connections(management, vhost), ({ rows, ...page }) => ({
      connections: rows.map(connectionRow),
      ...page,
    })),
  ),
  listChannels: stream('listChannels', MONITORING, (management, { vhost }) =>
    mapped(LISTS.channels(management, vhost), ({ rows, ...page }) => ({ channels: rows, ...page })),
  ),
  listConsumers: stream('listConsumers', MONITORING, (management, { vhost }) =>
    mapped(LISTS.consumers(management, vhost), ({ rows, ...page }) => ({ consumers: rows.map(consumerRow), ...page })),
  ),
  listQueues: stream('listQueues', MONITORING, (management, { vhost }) =>
    mapped(management.queues(vhost), page => ({
      queues: page.map(row => queueRow(row, management.parameters.ofQueue(row.record))),
    })),
  ),
  listExchanges: stream('listExchanges', MONITORING, (management, { vhost }) =>
    mapped(LISTS.exchanges(management, vhost), ({ rows }) => ({ exchanges: rows.map(withArguments) })),
  ),
  listBindings: stream('listBindings', MONITORING, (management, { vhost }) =>
    mapped(LISTS.bindings(management, vhost), ({ rows }) => ({ bindings: rows.map(withArguments) })),
  ),
  readMessages: stream('readMessages', [], readMessages),
  readDeadLetters: stream('readDeadLetters', [], readDeadLetters),
  exportDefinitions: stream('exportDefinitions', [], (management, { vhost }) => {
    if (vhost !== undefined && !management.topology.hasVhost(vhost)) {
      throw new RefusedCall(fromBrokerError({ code: 'no-vhost', vhost }));
    }
    return mapped(management.definitions.export(vhost), text => ({ json: utf8Encode(text) }));
  }),
};

const OUTCOMES: Readonly<Record<ImportOutcome, ImportResult_Outcome>> = {
  created: ImportResult_Outcome.CREATED,
  updated: ImportResult_Outcome.UPDATED,
  existed: ImportResult_Outcome.EXISTED,
  differs: ImportResult_Outcome.DIFFERS,
  unsupported: ImportResult_Outcome.UNSUPPORTED,
  ignored: ImportResult_Outcome.IGNORED,
  dangling: ImportResult_Outcome.DANGLING,
  failed: ImportResult_Outcome.FAILED,
};

/** Imports one part of the definitions. */
async function importPart(
  management: Management,
  importer: DefinitionsImporter,
  { json, vhost }: ImportDefinitionsRequest | CheckDefinitionsRequest,
  schema: typeof ImportDefinitionsResponseSchema | typeof CheckDefinitionsResponseSchema,
): Promise<Ended> {
  const imported = await management.definitions.import(json, vhost, importer);
  if (!imported.ok) return { ok: false, error: fromBrokerError(imported.error) };
  const results = imported.value.map(({ item, outcome, detail }) => ({ item, outcome: OUTCOMES[outcome], detail }));
  return { ok: true, value: create(schema, { results }) };
}

/** The handlers of calls with streams in both directions. Each call creates its own handler, which answers one request after another. */
export const CONVERSATIONS = {
  importDefinitions: (management: Management) => {
    const importer = management.definitions.newImport();
    return (request: ImportDefinitionsRequest) =>
      importPart(management, importer, request, ImportDefinitionsResponseSchema);
  },
  checkDefinitions: (management: Management) => {
    const check = management.definitions.newCheck();
    return (request: CheckDefinitionsRequest) => importPart(management, check, request, CheckDefinitionsResponseSchema);
  },
  storeMessages,
};

async function getTopology(management: Management, { vhost, around, depth }: GetTopologyRequest) {
  const known = checkVhost(management, vhost);
  if (!known.ok) return known;
  const kind = around?.kind === 'exchange' ? 'exchange' : 'queue';
  const start = around && idOf(kind, around.name);
  const graph = await management.topologyGraph({ vhost, around: start, depth });
  if (graph === undefined) return failed({ code: `no-${kind}`, vhost, name: around!.name } as const);
  const nodes = graph.nodes.map(({ messages, ...node }) => ({
    ...node,
    ...(messages === undefined ? {} : { messages: BigInt(messages) }),
  }));
  return { ok: true as const, value: { nodes, edges: [...graph.edges], leftOut: graph.leftOut } };
}

async function listFindings(management: Management, { vhost, kind }: ListFindingsRequest) {
  const known = checkVhost(management, vhost);
  return known.ok ? { ok: true as const, value: { findings: await management.findings(vhost, kind) } } : known;
}

const checkVhost = ({ topology }: Management, vhost: string): Result<void> =>
  topology.hasVhost(vhost) ? { ok: true, value: undefined } : failed({ code: 'no-vhost', vhost });

async function queueSettings(
  management: Management,
  { vhost, name }: GetQueueSettingsRequest,
): Promise<Result<MessageInitShape<typeof GetQueueSettingsResponseSchema>>> {
  const { topology, parameters } = management;
  const queue = topology.queue(vhost, name);
  if (queue === undefined)
    return failed(topology.hasVhost(vhost) ? { code: 'no-queue', vhost, name } : { code: 'no-vhost', vhost });
  const { policy, operatorPolicy, definition } = parameters.ofQueue(queue);
  const { counts } = (await management.queueRows([queue]))(queue);
  const settings = parameters.settingsOf(queue, counts?.rateLimit);
  const policies = { ...(policy !== undefined && { policy }), ...(operatorPolicy !== undefined && { operatorPolicy }) };
  return succeeded({
    ...policies,
    policyDefinition: jsonText(definition),
    settings: fromFieldTable(new Map(settings.map(({ name: key, value }) => [key, value]))),
    sources: Object.fromEntries(settings.map(({ name: key, source }) => [key, source])),
  });
}
