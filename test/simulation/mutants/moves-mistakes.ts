import type { Patch } from '../bundle.ts';

const MOVER = 'src/cluster/metadata/queue-mover.ts';
const HOLDS = 'src/cluster/node-session/queue-holds.ts';
const FINISHES_EARLY: Patch = {
  file: MOVER,
  find: '    if (!isThere()) {\n',
  replace: '    if (isThere()) return driver.applied.index;\n    if (!isThere()) {\n',
};

/** Mistakes of moves that have once lost confirmed messages. */
export const MISTAKES: Readonly<Record<string, readonly Patch[]>> = {
  'a leader ends an old part before it has applied the move': [
    { file: MOVER, find: 'if (record !== undefined && (record.moves ?? 0) < move) return undefined;', replace: '' },
    // Otherwise, each node that may route has applied the move.
    FINISHES_EARLY,
  ],
  'a later leader finishes a move at once, and the next one releases its holds': [
    FINISHES_EARLY,
    { file: 'src/cluster/queue-moves/queue-moves.ts', find: '!machine.hasLeft(', replace: '!machine.isDeparting(' },
  ],
  'the queues of held publishes count as deleted when the incarnation ends': [
    { file: HOLDS, find: "route.length > 0 ? 'abandoned' : 'no-such-queue'", replace: "'no-such-queue'" },
  ],
  'a publish after the end of the incarnation counts as unroutable': [
    {
      file: 'src/broker/session/publishing/session-publisher.ts',
      find: 'if (this.#deps.gateway.isEnded) return NOT_SERVING;',
      replace: '',
    },
  ],
};
