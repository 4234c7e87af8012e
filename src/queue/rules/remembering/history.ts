import { reached } from '../../../lib/reached.ts';
import type { CommandOf } from '../../commands/command-table.ts';
import { HISTORY_PREFIX, historyId } from '../../commands/histories.ts';
import type { Retention } from '../../commands/queue-config.ts';
import { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { purge } from '../leaving/drop-reference.ts';
import { dropBundled, giveUpReady } from '../leaving/give-up.ts';
import { stopConsumer } from '../managing/deletion.ts';
import { scheduleDeadline } from '../next-deadline.ts';
import { entryOf } from './history-copies.ts';

/** Begins, changes or ends the history of a queue, according to its settings. */
export function changeHistory(state: ShardState, queue: QueueState): void {
  const { config, history } = queue;
  if (config.history !== undefined) keepHistory(state, queue, config.history);
  else if (history !== undefined) endHistory(state, queue, history);
}

function keepHistory(state: ShardState, queue: QueueState, stream: Retention): void {
  const { vhost, name } = queue.config;
  const id = historyId(queue.id);
  const plain = { autoDelete: false, exclusive: false, singleActive: false };
  const config = { vhost, name: `${HISTORY_PREFIX}${name}`, ...plain, stream };
  const history = state.histories.get(id) ?? new QueueState(id, config);
  state.tracker.touch(history);
  state.histories.set(id, history);
  queue.history = history;
  history.configure(config);
  scheduleDeadline(state, history);
}

/** Notifies the readers. Messages that they hold stay until they settle them. */
function endHistory(state: ShardState, queue: QueueState, history: QueueState): void {
  reached('shard.history-ended');
  queue.history = undefined;
  for (const reader of history.consumers?.values() ?? []) {
    if (!reader.isConsuming) continue;
    stopConsumer(state, reader);
    reader.state = 'dismissed';
    state.effects.consumersCancelled.push(reader.address);
  }
  purge(state, history);
}

/** Histories are cut in the order of their ids, so every replica drops the same messages. */
export function cutHistories(state: ShardState, { through }: CommandOf<'cut-histories'>): void {
  for (const history of historiesIn(state)) {
    const { messages } = history;
    while (messages.ready > 0 && entryOf(messages, messages.head) <= through) {
      if (state.expiriesLeft === 0) return;
      state.expiriesLeft--;
      reached('shard.history-cut');
      cutOldest(state, history);
    }
  }
}

/** Drops the oldest message of a history before its time. A bundle is dropped as a whole, because a part of it would free nothing. */
export function cutOldest(state: ShardState, history: QueueState): void {
  if (history.messages.bundled > 0) dropBundled(state, history, 'firstRow');
  else if (!giveUpReady(state, history, history.messages.firstReady, 'expired')) state.counters.expired++;
}

/** Histories in the order of their ids, without the results of messages. */
export const historiesIn = ({ histories: all }: ShardState): QueueState[] =>
  [...all.values()].filter(({ isStream }) => isStream).sort((a, b) => a.id - b.id);
