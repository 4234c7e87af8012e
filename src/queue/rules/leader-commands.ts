import { assert } from '../../lib/assert.ts';
import type { Incarnation, NodeId } from '../../lib/ids.ts';
import type { Command, CommandOf } from '../commands/command-table.ts';
import type { ShardState } from '../state/shard-state.ts';
import { dropUpload } from './arriving/enqueue.ts';
import { refuseIds } from './arriving/refused-ids.ts';
import { deliveredLate } from './delivering/pace.ts';
import { raiseVersion } from './earlier/raise-version.ts';
import { deadLettersDone, setDeadLettersAside } from './leaving/dead-letters.ts';
import { dropLost } from './leaving/lost-bodies.ts';
import { changeSettings } from './managing/change-settings.ts';
import { keepQueues, pruneTombstones } from './managing/deletion.ts';
import { deleteQueueIf } from './managing/queue-commands.ts';
import { depart, departed, endPartition } from './moving/moving.ts';
import { useQueuesLater } from './next-deadline.ts';
import { addBundle, openBundle, prepareBundles } from './remembering/bundling.ts';
import { dropRecords } from './remembering/drop-records.ts';
import { cutHistories } from './remembering/history.ts';
import { endLeases, restartLeases } from './settling/leases.ts';
import { closeSession, closeWithoutFailure } from './settling/settlement.ts';

/** Executes a command that only the shard's leader proposes. It has no client session, and its results are in the effects. `end`: the position after it. */
export function applyLeaderCommand(state: ShardState, command: Command, end: number): void {
  switch (command.kind) {
    case 'fence':
      fence(state, command.node, command.incarnation);
      return;
    case 'keep-queues-of':
      for (const session of state.sessions.all()) if (session.node === command.node) keepQueues(state, session);
      return;
    case 'use-queues':
      useQueuesLater(state);
      return;
    case 'restart-leases':
      restartLeases(state);
      return;
    case 'restart-session':
      restartSession(state, command);
      return;
    case 'continue':
      return;
    case 'check':
      check(state, command);
      return;
    case 'name-removed':
      nameRemoved(state, command);
      return;
    case 'set-version':
      raiseVersion(state, command.version);
      return;
    case 'letters-done':
      deadLettersDone(state, command);
      return;
    case 'letters-aside':
      setDeadLettersAside(state, command);
      return;
    case 'delivered-late':
      deliveredLate(state, command);
      return;
    case 'depart':
    case 'divide':
      depart(state, command);
      return;
    case 'departed':
      departed(state, command);
      return;
    case 'end-part':
    case 'drop-part':
      endPartition(state, command);
      return;
    case 'cut-histories':
      cutHistories(state, command);
      return;
    case 'prepare-bundles':
      prepareBundles(state, command);
      return;
    case 'bundle':
      addBundle(state, command, end);
      return;
    case 'open-bundle':
      openBundle(state, command);
      return;
    case 'drop-records':
      dropRecords(state, command);
      return;
    case 'refuse-ids':
      refuseIds(state, command);
      return;
    case 'drop-lost':
      endLeases(state, command.queue);
      dropLost(state, command);
      return;
    case 'ensure-queue': {
      const queue = state.queues.get(command.queue);
      if (queue !== undefined) changeSettings(state, queue, command.config);
      return;
    }
    case 'delete-queue':
      deleteQueueIf(state, command);
      return;
    default:
      assert(false, () => `command ${command.kind} from a leader`);
  }
}

function fence(state: ShardState, node: NodeId, incarnation: Incarnation): void {
  state.sessions.fence(node, incarnation);
  const ended = state.sessions
    .all()
    .filter(session => session.node === node && session.incarnation <= incarnation && !session.isEnded);
  for (const session of ended) {
    session.isEnded = true;
    session.outcomes = [];
    for (const upload of [...session.uploads.keys()]) dropUpload(state, session, upload);
    closeSession(state, session);
  }
  pruneTombstones(state);
}

/** Has no effect if it is repeated. */
function restartSession(state: ShardState, { node, incarnation, through }: CommandOf<'restart-session'>): void {
  const { sessions } = state;
  if (sessions.isFenced(node, incarnation)) return;
  const session = sessions.find(node, incarnation) ?? sessions.open(node, incarnation);
  if (session.lastSequence >= through) return;
  session.lastSequence = through;
  session.outcomes = [];
  for (const upload of [...session.uploads.keys()]) dropUpload(state, session, upload);
  for (const consumer of [...session.consumers.values()]) if (!consumer.isLeaving) closeWithoutFailure(state, consumer);
}

function check(state: ShardState, { index, hash }: CommandOf<'check'>): void {
  const own = state.hash.sampleOf(index);
  if (own && own.hash !== hash) state.effects.divergence = { index, leaderHash: hash, ownHash: own.hash };
}

function nameRemoved(state: ShardState, { queue, topologyIndex }: CommandOf<'name-removed'>): void {
  state.tracker.touch(state.tombstones);
  state.tombstones.nameRemoved(queue, topologyIndex);
  pruneTombstones(state);
}
