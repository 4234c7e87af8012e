import type { DefinitionsImporter } from '../../../admin/definitions/import.ts';
import { DefinitionsReader, NOT_JSON } from '../../../admin/definitions/reader.ts';
import { withinShown } from '../../../admin/parameters/policy-preview.ts';
import type { ImportResult } from '../../../http-api/settings.ts';
import type { DefinitionsBody } from '../requests/body.ts';
import { orRefuse } from '../requests/broker-session.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, type HttpResponse, NO_CONTENT, ok, withWarnings } from '../requests/endpoint.ts';
import { badRequest, StrictRefusal } from '../requests/refusal.ts';
import { vhostOf } from '../requests/vhost-scope.ts';
import { lossesJson } from './policies.ts';

/** The maximum number of entries in an error or warning, because thousands may be wrong. */
const NAMED_MAX = 20;
const SKIPPED: readonly ImportResult['outcome'][] = ['unsupported', 'dangling', 'differs'];
/** The number of entries that were not imported. RabbitMQ's tools expect a response without a body. */
const SKIPPED_HEADER = 'x-skipped-entries';
/** Characters of an uploaded file that are parsed in one slice of the event loop. */
const PIECE_LENGTH = 64 * 1024;

const onlyVhost = (call: Call): string | undefined => (call.path.vhost === undefined ? undefined : vhostOf(call));

const exportDefinitions = action('administrator', async (call: Call) => {
  const pieces: Uint8Array[] = [];
  const { cluster } = await call.management.state();
  for await (const text of call.management.definitions.export(onlyVhost(call), cluster.id))
    pieces.push(Buffer.from(text));
  const file = call.query.download?.replace(/[^\w.-]/g, '_');
  const headers = file === undefined ? {} : { 'content-disposition': `attachment; filename=${file}` };
  return { status: 200, body: pieces, headers };
});

/** Reads the document of a request, and finds what its policies and settings would take away. */
async function readImport(call: Call) {
  const { definitions, policyPreviews } = call.management;
  const { documents, redirect } = await uploaded(call);
  if (!documents.ok) throw documents.error === NOT_JSON ? badRequest(NOT_JSON) : new StrictRefusal(documents.error);
  const [parts, vhost] = [[...documents.value], onlyVhost(call)];
  return {
    parts,
    vhost,
    redirect,
    losses: await policyPreviews.warningsOfImport(await definitions.settingsIn(parts, vhost)),
  };
}

/** Gives the parts to an importer, and returns the number of each outcome, and the results that have a detail. */
async function outcomesOf(
  { management }: Call,
  parts: readonly string[],
  vhost: string | undefined,
  importer: DefinitionsImporter,
) {
  const counts: Record<string, number> = {};
  const results: ImportResult[] = [];
  for (const document of parts) {
    for (const result of orRefuse(await management.definitions.import(document, vhost, importer))) {
      counts[result.outcome] = (counts[result.outcome] ?? 0) + 1;
      if (result.detail !== '') results.push(result);
    }
  }
  return { counts, results };
}

const dryRun = action('administrator', async (call: Call) => {
  const { parts, vhost, losses } = await readImport(call);
  return ok({
    ...(await outcomesOf(call, parts, vhost, call.management.definitions.newCheck())),
    ...lossesJson(losses),
  });
});

/**
 * Imports a document. Unsupported entries are skipped and logged, as RabbitMQ skips unknown ones. Tools expect a response without a body.
 * With `results`, the response lists the entries that have a warning, such as users whose password has changed.
 */
const importDefinitions = action('administrator', async (call: Call) => {
  const { management, logger } = call;
  const { parts, vhost, redirect, losses } = await readImport(call);
  const ofPolicies = orRefuse(withinShown(losses, call.query.shown));
  const importer = management.definitions.newImport();
  const { counts, results } = await outcomesOf(call, parts, vhost, importer);
  const named = (outcomes: typeof SKIPPED): string[] =>
    results
      .filter(({ outcome }) => outcomes.includes(outcome))
      .slice(0, NAMED_MAX)
      .map(({ item, detail }) => `${item}: ${detail}`);
  const [passedOver, failed] = [named(SKIPPED), named(['failed'])];
  if (passedOver.length > 0) logger.warn({ passedOver }, 'some definitions were not imported over HTTP');
  if (failed.length > 0) throw badRequest(failed.join('; '));
  const warnings = await deadLettersNowhere(call, vhost);
  if (warnings.length > 0) logger.warn({ warnings }, 'some queues have dead letters without a target queue');
  const warned = <Answer = never>(response: HttpResponse<Answer>) =>
    withWarnings(response, [...ofPolicies.warnings, ...importer.warnings]);
  if (call.query.results === 'true') {
    return warned(ok({ counts, results, warnings: [...ofPolicies.warnings, ...warnings] }));
  }
  if (redirect !== undefined) return warned({ status: 303, headers: { location: redirect } });
  const skipped = SKIPPED.reduce((sum, outcome) => sum + (counts[outcome] ?? 0), 0);
  return warned(skipped === 0 ? NO_CONTENT : { ...NO_CONTENT, headers: { [SKIPPED_HEADER]: String(skipped) } });
});

/** RabbitMQ drops dead letters that cannot be routed. Here they may stop their queue, which users of RabbitMQ do not expect. */
async function deadLettersNowhere({ management }: Call, vhost: string | undefined): Promise<string[]> {
  const found: string[] = [];
  for (const { vhost: each } of management.administration.view.vhosts()) {
    if (vhost !== undefined && each !== vhost) continue;
    const findings = await management.findings(each, 'dead-letters-nowhere');
    found.push(...findings.map(({ text }) => (each === '/' ? text : `vhost '${each}': ${text}`)));
    if (found.length >= NAMED_MAX) break;
  }
  return found.slice(0, NAMED_MAX);
}

/** Pages upload a document as a file in a form. `redirect` is the page of this node to show afterwards. */
async function uploaded({ body, share }: Call): Promise<DefinitionsBody & { readonly redirect?: string | undefined }> {
  const { documents, file, redirect } = body as Partial<DefinitionsBody & Record<'file' | 'redirect', unknown>>;
  if (typeof file !== 'string') return { documents: documents ?? new DefinitionsReader().end() };
  const reader = new DefinitionsReader();
  const slices = share.begin();
  for (let at = 0; at < file.length; at += PIECE_LENGTH) {
    reader.push(file.slice(at, at + PIECE_LENGTH));
    if (slices.isOver) await slices.pause();
  }
  const isHere = typeof redirect === 'string' && /^(\.\.?\/|#|\/(?![/\\]))[\x21-\x7e]*$/.test(redirect);
  return { documents: reader.end(), redirect: isHere ? redirect : undefined };
}

const definitions = {
  about:
    '`GET` exports the [definitions](operate/definitions.md) of the cluster or a virtual host, `POST` imports them',
  GET: exportDefinitions,
  POST: { ...importDefinitions, bodyKind: 'definitions' },
} as const;

const dryRuns = {
  about:
    '[Shows the results](reference/http-api.md#dry-runs) that an import would have, and the data that it would delete',
  POST: { ...dryRun, bodyKind: 'definitions' },
} as const;

export const DEFINITIONS = declared({
  '/warren/definitions/dry-run': dryRuns,
  '/warren/definitions/:vhost/dry-run': dryRuns,
  '/definitions': definitions,
  '/definitions/:vhost': definitions,
  '/all-configuration': definitions,
});
