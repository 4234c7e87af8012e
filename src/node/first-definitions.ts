import { existsSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { Definition } from '../admin/definitions/definitions.ts';
import { parseDefinitions } from '../admin/definitions/parser.ts';
import { definitionParts } from '../admin/definitions/parts.ts';
import type { Management } from '../admin/management.ts';
import { GUEST } from '../broker/access/initial-access.ts';
import type { ClusterGateway } from '../broker/gateway/gateway.ts';
import { claim } from '../broker/internal/claim.ts';
import { AWAITED_DEFINITIONS } from '../broker/policies/parameter-records.ts';
import type { InternalBroker } from '../broker/port/broker.ts';
import type { Logger } from '../lib/logger.ts';
import type { Config } from './config/config.ts';
import { parseJsonInput } from './config/json-input.ts';
import { readTextFile } from './config/text-input.ts';

interface ReadDefinitions {
  readonly document: Readonly<Record<string, unknown>>;
  readonly definitions: readonly Definition[];
}

export interface FirstDefinitionsDependencies {
  readonly broker: InternalBroker;
  readonly logger: Logger;
  /** Undefined while the node has no place in the cluster. The same applies to `management`. */
  readonly gateway: () => Pick<ClusterGateway, 'parameters' | 'changeParameter'> | undefined;
  readonly management: () => Management | undefined;
}

const CLAIM = 'reader-of-first-definitions';
const FINE = ['created', 'updated', 'existed', 'ignored'];

/** Imports the first definitions of a new cluster, once and on one node. */
export class FirstDefinitions {
  readonly #config: Pick<Config, 'definitionsFile' | 'defaultPassword'>;
  readonly #deps: FirstDefinitionsDependencies;
  #isReading = false;

  constructor(config: Pick<Config, 'definitionsFile' | 'defaultPassword'>, deps: FirstDefinitionsDependencies) {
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
      const read = readFirstDefinitions(this.#config.definitionsFile);
      if (typeof read === 'string') logger.error({}, read);
      else await this.#take(read);
    } finally {
      holder.close();
    }
  }

  async #take({ document, definitions }: ReadDefinitions): Promise<void> {
    const { logger } = this.#deps;
    const [gateway, management] = [this.#deps.gateway(), this.#deps.management()];
    if (gateway === undefined || management === undefined) return;
    const importer = management.definitions.newImport();
    for (const part of definitionParts(document)) {
      const imported = await management.definitions.import(part, undefined, importer);
      if (!imported.ok) return;
      for (const { item, outcome, detail } of imported.value) {
        if (!FINE.includes(outcome)) logger.warn({}, `${outcome} in definitionsFile: ${item}: ${detail}`);
      }
    }
    // The author of the file consents to the shovels and links in it.
    for (const definition of definitions) {
      if (definition.kind !== 'parameter') continue;
      const resumed = await management.parameters.resume(definition, { isAdministrator: true });
      if (resumed?.ok === false) {
        logger.warn({}, `${definition.component} '${definition.name}' in definitionsFile is not valid`);
      }
    }
    const users = definitions.flatMap(definition => (definition.kind === 'user' ? definition.user : []));
    // As in RabbitMQ, a file with users replaces the default user, whose password is public.
    if (users.length > 0 && !users.includes(GUEST) && this.#config.defaultPassword === '') {
      await management.administration.deleteUser(GUEST);
    }
    const cleared = await gateway.changeParameter({ kind: 'clear-parameter', ...AWAITED_DEFINITIONS });
    if (cleared.ok)
      logger.info({}, `imported ${definitions.length} definitions from definitionsFile into the new cluster`);
  }
}

/** Returns the definitions in the file, or in all files of the directory in the order of their names. Returns an error text for a wrong one. */
export function readFirstDefinitions(path: string): ReadDefinitions | string {
  const read: Record<string, unknown>[] = [];
  for (const file of filesOf(path)) {
    const input = parseJsonInput(readTextFile(file));
    if ('fault' in input) return `"definitionsFile" ${file} ${input.fault}`;
    const parsed = parseDefinitions(input.value, { vhost: undefined });
    if (!parsed.ok) return `"definitionsFile" ${file}: ${parsed.problems.join('; ')}`;
    read.push(input.value as Record<string, unknown>);
  }
  const sections = new Set(read.flatMap(Object.keys));
  const document = Object.fromEntries([...sections].map(section => [section, together(read, section)]));
  const parsed = parseDefinitions(document, { vhost: undefined });
  if (!parsed.ok) return `"definitionsFile" ${path}: ${parsed.problems.join('; ')}`;
  return { document, definitions: parsed.definitions };
}

/** Hidden files are left out: Kubernetes mounts some. */
function filesOf(path: string): readonly string[] {
  if (!existsSync(path) || !statSync(path).isDirectory()) return [path];
  const names = readdirSync(path).filter(name => !name.startsWith('.'));
  return names
    .sort()
    .map(name => join(path, name))
    .filter(file => statSync(file).isFile());
}

/** Joins the lists of a section. Other values, such as the version, come from the last file. */
function together(documents: readonly Readonly<Record<string, unknown>>[], section: string): unknown {
  const given = documents.filter(document => Object.hasOwn(document, section)).map(document => document[section]);
  return given.every(Array.isArray) ? given.flat() : given.at(-1);
}
