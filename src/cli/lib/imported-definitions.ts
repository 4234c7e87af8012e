import { definitionParts } from '../../admin/definitions/parts.ts';
import { ImportResult_Outcome } from '../../gen/warren/v1/admin_pb.ts';
import type { ImportOutcome, ImportResult } from '../../http-api/settings.ts';
import type { AdminClient } from './admin-client.ts';

const WORDS: Readonly<Record<ImportResult_Outcome, ImportOutcome | 'unknown'>> = {
  [ImportResult_Outcome.UNSPECIFIED]: 'unknown',
  [ImportResult_Outcome.CREATED]: 'created',
  [ImportResult_Outcome.UPDATED]: 'updated',
  [ImportResult_Outcome.EXISTED]: 'existed',
  [ImportResult_Outcome.DIFFERS]: 'differs',
  [ImportResult_Outcome.UNSUPPORTED]: 'unsupported',
  [ImportResult_Outcome.IGNORED]: 'ignored',
  [ImportResult_Outcome.DANGLING]: 'dangling',
  [ImportResult_Outcome.FAILED]: 'failed',
};

/** The result of one entry. `unknown` is an outcome of a later release. */
export type ImportedEntry = Omit<ImportResult, 'outcome'> & { readonly outcome: ImportOutcome | 'unknown' };

/** Sends a definitions document in parts, for an import or a dry run. Returns the results of each part. */
export async function* sendDefinitions(
  client: AdminClient,
  method: 'importDefinitions' | 'checkDefinitions',
  document: object,
  vhost?: string,
): AsyncGenerator<readonly ImportedEntry[]> {
  const parts = Array.from(definitionParts(document as Readonly<Record<string, unknown>>), json =>
    vhost === undefined ? { json } : { json, vhost },
  );
  for await (const { results } of client.converse(method, parts)) {
    yield results.map(({ item, outcome, detail }) => ({ item, outcome: WORDS[outcome], detail }));
  }
}
