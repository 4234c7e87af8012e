import { useState } from 'preact/hooks';
import type { Path } from '../../../../src/http-api/paths.ts';
import { api } from '../../lib/api.ts';
import type { QueueRow } from '../../lib/counts.ts';
import { EVERY_MS, useRepeated } from '../../lib/polled.ts';
import { complain } from '../../parts/notices.tsx';
import { type ListQuery, pagePath, type ServerRows } from '../../parts/server-rows.ts';
import type { Selection } from '../../parts/table.tsx';

export type QueueName = Pick<QueueRow, 'vhost' | 'name'>;
export const keyOf = ({ vhost, name }: QueueName): string => (vhost === '/' ? name : `${vhost} ${name}`);

const id = ({ vhost, name }: QueueName): string => JSON.stringify([vhost, name]);

/** The maximum size of a page, and of a selection. */
const PAGE_ROWS = 500;
const SELECTED_MAX = 10_000;

export interface QueueSelection extends Selection<QueueRow> {
  readonly size: number;
  readonly queues: readonly QueueName[];
  readonly clear: () => void;
}

interface Selected {
  /** The list with its filter. */
  readonly list: string;
  readonly queues: ReadonlyMap<string, QueueName>;
}
const NONE: Selected['queues'] = new Map();

/** The selected queues. All matching queues can be selected, also those on other pages. */
export function useQueueSelection(
  path: Path<'queues' | 'queues/:vhost'>,
  filter: Pick<ListQuery, 'name' | 'where'>,
  rows: ServerRows<QueueRow>,
): QueueSelection {
  const list = JSON.stringify([path, filter]);
  const [selected, setSelected] = useState<Selected>({ list, queues: NONE });
  // After a change of the filter, the selected queues could be hidden, so the selection ends.
  const chosen = selected.list === list ? selected.queues : NONE;
  const setChosen = (queues: Selected['queues']): void => setSelected({ list, queues });
  /** The list of which all queues are being selected, until the node has sent their names. */
  const [choosing, setChoosing] = useState<string | undefined>();
  const isComplete = rows.count !== undefined && rows.count > 0 && chosen.size >= Math.min(rows.count, SELECTED_MAX);
  const isAll = isComplete || choosing === list;
  /** The names of the matching queues, a page at a time. */
  async function* fitting(signal?: AbortSignal): AsyncGenerator<readonly QueueName[]> {
    const query = { ...filter, columns: 'vhost,name', order: { sort: 'name', isReverse: false } };
    for (let page = 1, pages = 1; page <= pages; page++) {
      const answer = await api('GET', pagePath(path, query, page, PAGE_ROWS), undefined, signal);
      pages = answer.page_count;
      yield answer.items;
    }
  }
  const selectAll = async (): Promise<void> => {
    const found = new Map<string, QueueName>();
    for await (const queues of fitting()) {
      for (const queue of queues) found.set(id(queue), queue);
      if (found.size >= SELECTED_MAX) break;
    }
    setChosen(found);
  };
  /** Removes queues that no longer match, because the user cannot see them. */
  const dropOthers = async (signal: AbortSignal): Promise<void> => {
    const missing = new Set(chosen.keys());
    if (missing.size === 0) return;
    for await (const queues of fitting(signal)) {
      for (const queue of queues) missing.delete(id(queue));
      if (missing.size === 0) return;
    }
    const drop = (queues: Selected['queues']) => new Map([...queues].filter(([key]) => !missing.has(key)));
    setSelected(now => (now.list === list ? { list, queues: drop(now.queues) } : now));
  };
  useRepeated(signal => dropOthers(signal).catch(() => {}), EVERY_MS, list);
  return {
    size: chosen.size,
    queues: [...chosen.values()],
    clear: () => setChosen(NONE),
    has: row => chosen.has(id(row)),
    toggle: ({ vhost, name: queue }) => {
      const next = new Map(chosen);
      if (!next.delete(id({ vhost, name: queue }))) next.set(id({ vhost, name: queue }), { vhost, name: queue });
      setChosen(next);
    },
    isAll,
    toggleAll: () => {
      if (isAll) setChosen(NONE);
      else {
        setChoosing(list);
        selectAll()
          .catch(complain)
          .finally(() => setChoosing(undefined));
      }
    },
  };
}
