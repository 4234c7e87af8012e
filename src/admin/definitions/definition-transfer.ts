import { declareQueue } from '../../broker/gateway/declare-queue.ts';
import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import type { Result } from '../../broker/port/broker.ts';
import { invalid } from '../../broker/port/broker-error.ts';
import { isObject } from '../../broker/records/json-arguments.ts';
import type { ImportResult } from '../../http-api/settings.ts';
import { attempt } from '../../lib/attempt.ts';
import { parseLongJson } from '../../lib/exact-json.ts';
import { boundedJson } from '../../lib/relaxed-json.ts';
import { GROUPS_PER_TURN } from '../lists/access-rows.ts';
import { jobQueueWarnings } from '../parameters/job-queue-warnings.ts';
import type { SettingsChange } from '../parameters/policy-change.ts';
import { inSafeOrder, type OrderDependencies } from '../parameters/policy-order.ts';
import { settingsIn } from './changed-settings.ts';
import { unchanging } from './check.ts';
import { exportDefinitions } from './export.ts';
import { DefinitionsImporter, type ImportDependencies } from './import.ts';
import { parseDefinitions } from './parser.ts';
import { IMPORT_LENGTH_MAX, POLICIES_FOLLOW } from './parts.ts';

/** Characters in one piece of an export, which takes a few milliseconds (R10). */
const PIECE_LENGTH = 64 * 1024;
/** Finds the sections that can contain policies or job settings, so that parts with thousands of queues are parsed only once. */
const WITH_POLICIES = /"(parameters|additive_policies|policies|settings)":/;

/** Undefined if the text is not valid JSON. */
const parseDocument = (text: string): unknown => attempt(() => parseLongJson(text));

interface DefinitionTransferDependencies
  extends Pick<ImportDependencies, 'administration' | 'parameters'>,
    Pick<OrderDependencies, 'clock'> {
  readonly gateway: ImportDependencies['gateway'] &
    Pick<
      ClusterGateway,
      'access' | 'declareQueue' | 'defaultQueueType' | 'home' | 'parameters' | 'settings' | 'topology'
    >;
  /** Lets other work of the event loop run. */
  readonly nextTurn: () => Promise<void>;
  readonly clusterName: string;
  /** The version of Warren on this node. */
  readonly version: string;
}

/** Exports and imports definitions in parts. */
export class DefinitionTransfer {
  readonly #deps: DefinitionTransferDependencies;

  constructor(deps: DefinitionTransferDependencies) {
    this.#deps = deps;
  }

  /** Exports definitions of one vhost or of the cluster, in pieces. */
  async *export(vhost: string | undefined, clusterId?: string): AsyncGenerator<string> {
    const { gateway, nextTurn, clusterName, version } = this.#deps;
    const { access, topology, parameters, defaultQueueType } = gateway;
    const source = { access, topology, parameters, defaultQueueType, clusterName, version, clusterId };
    let text = '';
    let groups = 0;
    for (const piece of exportDefinitions(source, vhost)) {
      text += piece;
      if (piece === '') groups++;
      if (text.length < PIECE_LENGTH && groups < GROUPS_PER_TURN) continue;
      if (text !== '') yield text;
      text = '';
      groups = 0;
      await nextTurn();
    }
    yield text;
  }

  /** Begins an import whose documents arrive in parts. */
  newImport(): DefinitionsImporter {
    return new DefinitionsImporter(this.#importDependencies());
  }

  /** Begins an import that only returns its results, and changes nothing. */
  newCheck(): DefinitionsImporter {
    return new DefinitionsImporter(unchanging(this.#importDependencies()));
  }

  #importDependencies(): ImportDependencies {
    const { administration, gateway, parameters } = this.#deps;
    return {
      administration,
      parameters,
      gateway,
      declareQueue: request => declareQueue(gateway, request),
      jobQueueWarnings: queue => jobQueueWarnings(gateway, queue),
      inSafeOrder: policies => inSafeOrder(this.#deps, policies),
    };
  }

  /** Returns the policies and job settings in the parts of a document. An invalid part has none. */
  async settingsIn(texts: readonly string[], vhost: string | undefined): Promise<SettingsChange[]> {
    const found: SettingsChange[] = [];
    for (const text of texts) {
      if (text.length > IMPORT_LENGTH_MAX || !WITH_POLICIES.test(text)) continue;
      const parsed = parseDefinitions(parseDocument(text), { vhost });
      if (parsed.ok) found.push(...settingsIn(parsed.value));
      await this.#deps.nextTurn();
    }
    return found;
  }

  /** Imports a document or a part of it. All errors in it are found before anything is changed. */
  async import(
    text: string,
    vhost: string | undefined,
    importer = this.newImport(),
  ): Promise<Result<readonly ImportResult[]>> {
    if (text.length > IMPORT_LENGTH_MAX) {
      const told = `a part has ${text.length} characters; it can have at most ${IMPORT_LENGTH_MAX}`;
      return invalid(told);
    }
    const bounded = boundedJson(text);
    if (!bounded.ok) return invalid(bounded.error);
    const document = parseDocument(text);
    if (document === undefined) return invalid('the definitions are not valid JSON');
    const parsed = parseDefinitions(document, { vhost });
    if (!parsed.ok) return invalid(parsed.error.join('; '));
    const results = await importer.import(parsed.value, isObject(document) && document[POLICIES_FOLLOW] === true);
    // If all entries exist, the import never waits, so other work must run here.
    await this.#deps.nextTurn();
    return { ok: true, value: results };
  }
}
