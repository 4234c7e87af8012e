import type { Management } from '../../admin/management.ts';
import { GUEST } from '../../broker/access/initial-access.ts';
import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import { claim } from '../../broker/internal/claim.ts';
import { AWAITED_DEFINITIONS } from '../../broker/policies/parameter-records.ts';
import type { InternalBroker } from '../../broker/port/broker.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Config } from '../config/config.ts';
import { type DefinitionsSettings, type FileEntry, readDefinitionsFile } from './definitions-file.ts';
import { importEntries, isImported } from './entry-import.ts';

export interface FirstDefinitionsDependencies {
  readonly broker: InternalBroker;
  readonly logger: Logger;
  readonly nextTurn: () => Promise<void>;
  /** Undefined while the node has no place in the cluster. The same applies to `management`. */
  readonly gateway: () => Pick<ClusterGateway, 'parameters' | 'changeParameter'> | undefined;
  readonly management: () => Management | undefined;
}

type Settings = DefinitionsSettings & Pick<Config, 'defaultPassword'>;

const CLAIM = 'reader-of-first-definitions';

/** Imports the first definitions of a new cluster, once and on one node. */
export class FirstDefinitions {
  readonly #config: Settings;
  readonly #deps: FirstDefinitionsDependencies;
  #isReading = false;

  constructor(config: Settings, deps: FirstDefinitionsDependencies) {
    this.#config = config;
    this.#deps = deps;
  }

  /** Whether the cluster still waits for its first definitions, and must not serve clients. */
  get areAwaited(): boolean {
    return this.#deps.gateway()?.parameters.get(AWAITED_DEFINITIONS) !== undefined;
  }

  /** Must be called again until the definitions exist, because another node may be reading them, or may have stopped while reading. */
  read(): void {
    if (this.#isReading || this.#config.definitionsFile === '') return;
    this.#isReading = true;
    void this.#read().finally(() => {
      this.#isReading = false;
    });
  }

  async #read(): Promise<void> {
    const { broker, logger } = this.#deps;
    const holder = await claim(broker, { vhost: AWAITED_DEFINITIONS.vhost! }, CLAIM);
    if (holder === undefined) return;
    try {
      if (!this.areAwaited) return;
      const read = readDefinitionsFile(this.#config);
      if (read.ok) await this.#take(read.value.entries);
      else logger.error({}, read.error);
    } finally {
      holder.close();
    }
  }

  async #take(entries: readonly FileEntry[]): Promise<void> {
    const { logger, nextTurn } = this.#deps;
    const [gateway, management] = [this.#deps.gateway(), this.#deps.management()];
    if (gateway === undefined || management === undefined) return;
    for (const result of (await importEntries(entries, { management, nextTurn, logger })).values()) {
      const { item, outcome, detail } = result;
      if (!isImported(result)) logger.warn({}, `${outcome} in definitionsFile: ${item}: ${detail}`);
    }
    const users = entries.flatMap(({ definition }) => (definition.kind === 'user' ? definition.user : []));
    // As in RabbitMQ, a file with users replaces the default user, whose password is public.
    if (users.length > 0 && !users.includes(GUEST) && ['', GUEST].includes(this.#config.defaultPassword)) {
      const deleted = await management.administration.deleteUser(GUEST);
      if (!deleted.ok && management.administration.view.user(GUEST) !== undefined) return;
    }
    const cleared = await gateway.changeParameter({ kind: 'clear-parameter', ...AWAITED_DEFINITIONS });
    if (cleared.ok) logger.info({}, `imported ${entries.length} definitions from definitionsFile into the new cluster`);
  }
}
