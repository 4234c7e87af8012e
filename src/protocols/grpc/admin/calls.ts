/** The methods of `AdminService` other than `CallApi`. They stream backups and definitions, or list queues and members. */

import { create } from '@bufbuild/protobuf';
import type { DefinitionsImporter } from '../../../admin/definitions/import.ts';
import type { Management } from '../../../admin/management.ts';
import {
  type CheckDefinitionsRequest,
  CheckDefinitionsResponseSchema,
  type ImportDefinitionsRequest,
  ImportDefinitionsResponseSchema,
  ImportResult_Outcome,
} from '../../../gen/warren/v1/admin_pb.ts';
import type { ImportOutcome } from '../../../http-api/settings.ts';
import { utf8Encode } from '../../../lib/bytes.ts';
import { fromBrokerError, RefusedCall } from '../status.ts';
import { readDeadLetters, readMessages, storeMessages } from './backup-calls.ts';
import { type Calls, call, type Ended, MONITORING, mapped, type Streams, stream } from './call.ts';
import { memberRow, queueRow } from './rows.ts';

/** The handlers of calls with one response. */
export const CALLS: Calls = {
  listMembers: call(
    'listMembers',
    async management => {
      const [members, { zoneLosses }] = await Promise.all([management.members(), management.state()]);
      const losses = zoneLosses.map(({ zone, shards }) => ({ zone, shards: [...shards] }));
      return { ok: true, value: { members: members.map(memberRow), zoneLosses: losses } };
    },
    MONITORING,
  ),
};

/** The handlers of calls with a stream of responses, such as lists and the export. */
export const STREAMS: Streams = {
  listQueues: stream('listQueues', MONITORING, (management, { vhost }) =>
    mapped(management.queues(vhost), page => ({
      queues: page.map(row => queueRow(row, management.parameters.ofQueue(row.record))),
    })),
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

/** The handlers of calls with streams in both directions. Each call creates its own handler, which serves one request after another. */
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
