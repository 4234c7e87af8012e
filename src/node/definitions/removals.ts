/**
 * The users and permissions that the cluster has removed for a definitions file. Each node finds the same loss in its own file at its own
 * next start, and by then an operator may have made the user again. So the first node records the removal, and the others remove nothing.
 * The record ends when a file has the entry again.
 *
 * The records are one global parameter, which every release stores. They are hashes, so their size does not depend on the names.
 */
import { itemName } from '../../admin/definitions/definitions.ts';
import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import { parseJson } from '../../broker/policies/json-value.ts';
import { REMOVED_ACCESS } from '../../broker/policies/parameter-records.ts';
import { brokerErrorText } from '../../broker/port/broker-error.ts';
import type { Logger } from '../../lib/logger.ts';
import { hashOfJson } from './definitions-file.ts';
import type { Access } from './removed-access.ts';

/** So many records fit into a parameter. Beyond it, the oldest are forgotten. */
const RECORDS_MAX = 1_000;

export type RemovalsGateway = Pick<ClusterGateway, 'parameters' | 'changeParameter'>;

/** Pairs of what was removed, and the node that removed it. The oldest comes first. */
type Records = Map<string, string>;

const shortHash = (text: string): string => hashOfJson(text).slice(0, 12);
const keyOf = (access: Access): string => shortHash(itemName(access));

export class Removals {
  readonly #gateway: RemovalsGateway;
  readonly #node: string;
  readonly #logger: Logger;

  constructor(gateway: RemovalsGateway, nodeName: string, logger: Logger) {
    this.#gateway = gateway;
    this.#node = shortHash(nodeName);
    this.#logger = logger;
  }

  /** Returns those that no node has removed yet. */
  dueAmong(lost: readonly Access[]): Access[] {
    const records = this.#read();
    return lost.filter(access => !records.has(keyOf(access)));
  }

  add(removed: readonly Access[]): Promise<void> {
    return this.#change(records => {
      for (const access of removed) records.getOrInsert(keyOf(access), this.#node);
    });
  }

  /**
   * Ends the records of entries that have come back. An unchanged entry may be of a file from before the removal, unless this node has made
   * the removal itself. Such a node finds no change after it has lost its disk, or has run 1.1.0 in between.
   */
  end({ changed, all }: Readonly<Record<'changed' | 'all', readonly Access[]>>): Promise<void> {
    return this.#change(records => {
      if (records.size === 0) return;
      for (const key of changed.map(keyOf)) records.delete(key);
      for (const key of all.map(keyOf)) if (records.get(key) === this.#node) records.delete(key);
    });
  }

  #read(): Records {
    const stored = parseJson(this.#gateway.parameters.get(REMOVED_ACCESS)?.value ?? '[]');
    // Through a node of 1.1.0, the parameter can be set to any JSON.
    const pairs = Array.isArray(stored) ? stored.filter(one => Array.isArray(one)) : [];
    return new Map(pairs.map(([key, node]) => [String(key), String(node)]));
  }

  async #change(change: (records: Records) => void): Promise<void> {
    const records = this.#read();
    const { size } = records;
    change(records);
    if (records.size === size) return;
    const value = JSON.stringify([...records].slice(-RECORDS_MAX));
    const stored = await this.#gateway.changeParameter({ kind: 'set-parameter', ...REMOVED_ACCESS, value });
    if (!stored.ok)
      this.#logger.error(
        {},
        `cannot record which users the definitions have removed: ${brokerErrorText(stored.error)}`,
      );
  }
}
