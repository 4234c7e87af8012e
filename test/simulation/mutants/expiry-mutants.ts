import type { Mutant } from './mutant.ts';

/** Messages and queues that end by themselves: too early, too late, or not the same on every replica. */
export const EXPIRY_MUTANTS: readonly Mutant[] = [
  {
    name: 'expiry-by-process-time',
    breaks: 'what has expired is decided by the process that applies the entry, not by shard time (R21, R28)',
    file: 'src/queue/state/message-list.ts',
    find: 'return chunk.storage!.times?.[chunk.slotOf(position)] ?? NEVER;',
    replace:
      'const counted = globalThis as { looked?: number };\n    counted.looked = (counted.looked ?? 0) + 1;\n' +
      '    return (chunk.storage!.times?.[chunk.slotOf(position)] ?? NEVER) + (counted.looked % 50 === 0 ? 5 : 0);',
    runsMax: 200,
  },
  {
    name: 'ttl-forgotten-in-checkpoint',
    breaks: 'after a restart or a snapshot messages wait for ever (R14)',
    file: 'src/queue/pages/reference-chunks.ts',
    find: 'if ((flagged & TIMED) !== 0) storage.timeColumn()[i] = from.f64();',
    replace: 'if ((flagged & TIMED) !== 0) from.f64();',
    runsMax: 200,
  },
  {
    name: 'expired-handed-out',
    breaks: 'a message whose time was over when it came back is handed out again',
    file: 'src/queue/rules/delivering/checkout.ts',
    find: 'const isReady = hasReady(state, queue);',
    replace: 'const isReady = queue.messages.ready > 0;',
    runsMax: 200,
  },
  {
    name: 'rest-cut-short-by-checkpoint',
    breaks: 'a message that is delayed is handed out too early after a restart',
    file: 'src/queue/pages/reference-chunks.ts',
    find: 'if (hasDue(state, messageGroup)) storage.stateTimeColumn()[i] = from.f64();',
    replace: 'if (hasDue(state, messageGroup)) storage.stateTimeColumn()[i] = from.f64() - 20;',
    runsMax: 300,
  },
  {
    name: 'used-queue-expires',
    breaks: 'a queue expires though it has a consumer',
    file: 'src/queue/rules/next-deadline.ts',
    find: 'return expiresMs === undefined || consumerCount > 0 || firstLeased !== undefined ? NEVER : usedMs + expiresMs;',
    replace:
      'return expiresMs === undefined || consumerCount > 1 || firstLeased !== undefined ? NEVER : usedMs + expiresMs;',
    runsMax: 200,
  },
];
