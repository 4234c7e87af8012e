import type { Mutant } from './mutant.ts';

/** Queues that break the order of a group, or go too fast. */
export const GROUP_MUTANTS: readonly Mutant[] = [
  {
    name: 'group-out-twice',
    breaks: 'of one group one message is out at a time',
    file: 'src/queue/rules/waiting/waiting.ts',
    find: '  return grouped.isHead(chunk, i) ?',
    replace: '  return grouped.isHead(chunk, i) || i % 5 === 4 ?',
    runsMax: 400,
  },
  {
    name: 'groups-forgotten-in-checkpoint',
    breaks: 'the order of a group holds over restarts and snapshots (R14)',
    file: 'src/queue/pages/reference-chunks.ts',
    find: 'if (messageGroup !== 0) storage.messageGroupColumns().messageGroups[i] = messageGroup;',
    replace: '',
    runsMax: 400,
  },
  {
    name: 'group-out-too-often',
    breaks: 'of one group no more messages are out at a time than its queue allows',
    file: 'src/queue/rules/waiting/message-group-turns.ts',
    find: '  if (!wasOut) turns.handedOut(turn, chunk.positionAt(i));',
    replace: '  if (!wasOut) turns.handedOut(turn, chunk.positionAt(i));\n  if (turn.out === 2) turn.out--;',
    runsMax: 400,
  },
  {
    name: 'barrier-passed-by',
    breaks: 'later messages of a group wait for one that waits for all earlier ones',
    file: 'src/queue/state/turn-list.ts',
    find: '    if (position < barrier && ',
    replace: '    if (',
    runsMax: 400,
  },
  {
    name: 'turns-forgotten-in-checkpoint',
    breaks: 'groups keep their turns over restarts and snapshots (R14)',
    file: 'src/queue/pages/reference-chunks.ts',
    find: 'storage.turnColumn()[i] = from.u48();',
    replace: 'storage.turnColumn()[i] = 0 * from.u48();',
    runsMax: 400,
  },
  {
    name: 'rate-of-each-leader',
    breaks: 'rates hold over changes of leaders',
    file: 'src/queue/state/pace.ts',
    find: '    this.nextMs = from.f64();',
    replace: '    this.nextMs = 0 * from.f64();',
    runsMax: 400,
  },
  {
    name: 'late-messages-not-counted',
    breaks: 'the rate of a queue counts from when a message has left',
    file: 'src/queue/rules/delivering/pace.ts',
    find: 'if (config.rate !== undefined) pace.nextMs += byMs;',
    replace: '',
    runsMax: 400,
  },
];
