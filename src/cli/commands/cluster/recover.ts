import { METADATA_GROUP } from '../../../lib/ids.ts';
import { type DiskRecovery, recoverCluster } from '../../../node/store/recover.ts';
import { CONNECTION_FLAGS } from '../../lib/admin-client.ts';
import type { FlagSpec } from '../../lib/arguments.ts';
import { type Command, complain, EXIT_OK, print, printLines } from '../../lib/command.ts';
import { CONFIG_FLAGS } from '../../lib/configuration.ts';
import { JSON_FLAG } from '../../lib/list-command.ts';
import { type Column, textTable } from '../../lib/table.ts';
import { beginOffline, COPY_IS_PAUSED, checkCopy } from './offline.ts';
import { recoverShard } from './recover-shard.ts';

const ACCEPT_LOSS = 'accept-loss';
const AS_COPY = 'as-copy';
const FLAGS: readonly FlagSpec[] = [
  ...CONFIG_FLAGS,
  { name: ACCEPT_LOSS, help: 'recover; without this option, nothing is changed' },
  { name: 'shard', value: 'NUMBER', help: 'recover only this shard, while the cluster runs' },
  { name: AS_COPY, help: 'turn a copy of the data directory into a separate node, while the cluster continues' },
  JSON_FLAG,
  ...CONNECTION_FLAGS,
];
const QUEUES_NAMED_MAX = 20;

const ENTRY_COLUMNS: readonly Column<DiskRecovery['lastEntries'][number]>[] = [
  { name: 'shard', value: ({ group }) => (group === METADATA_GROUP ? 'queues, users' : group) },
  { name: 'term', value: ({ term }) => term },
  { name: 'index', value: ({ index }) => index },
  { name: 'time', value: ({ timeMs }) => timeMs && new Date(timeMs).toISOString() },
];

export const RECOVER_COMMAND: Command = {
  name: 'cluster recover',
  help: 'Recover one shard or the whole cluster after the loss of a majority',
  details:
    'The command shows what may be lost, and changes nothing without --accept-loss. With --shard, it asks the running cluster, and the shard continues from its best replica. Without --shard, the whole cluster continues from one disk: run the command on the machine of a node while all nodes are stopped. It shows the last entry of each shard. Use the node with the newest entries. Then start this node, and the others with empty data directories.',
  flags: FLAGS,
  run: async ({ flags }) => {
    const [isForReal, asCopy] = [flags.has(ACCEPT_LOSS), flags.has(AS_COPY)];
    if (flags.has('shard') && asCopy) return complain(`--shard and --${AS_COPY} exclude each other`);
    if (flags.has('shard')) return recoverShard(flags, isForReal);
    const remote = CONNECTION_FLAGS.find(({ name, storedAs }) => flags.has(storedAs ?? name));
    if (remote !== undefined)
      return complain(`--${remote.name} needs --shard; without it, the command works on a disk`);
    if (asCopy) checkCopy(flags);
    const { config, logger } = beginOffline(flags);
    const recovered = await recoverCluster(config, { isForReal, asCopy }, logger);
    if (!recovered.ok) {
      return complain(recovered.error);
    }
    const recovery = recovered.value;
    if (flags.has('json')) print(`${JSON.stringify({ ...recovery, isDone: isForReal })}\n`);
    else printLines(isForReal ? (asCopy ? copied : done)(recovery) : warning(recovery, asCopy));
    return EXIT_OK;
  },
};

function warning(recovery: DiskRecovery, asCopy: boolean): string[] {
  const { node, clusterId, shards, doubtfulShards, absentShards, damagedShards, emptyQueues, othersRunning } = recovery;
  const { lostMessages, lostEntries } = recovery;
  const named = emptyQueues.slice(0, QUEUES_NAMED_MAX).map(queue => `    ${queue}`);
  const more = emptyQueues.length - named.length;
  return [
    `Cluster ${clusterId} can continue from the disk of ${node} alone. Its last entries:`,
    '',
    ...textTable(ENTRY_COLUMNS, recovery.lastEntries).split('\n'),
    '',
    'Another disk has more of a shard if its last entry has a higher term, or the same term and a higher index.',
    ...(othersRunning.length === 0
      ? []
      : [
          `When ${node} stopped, ${othersRunning.join(', ')} ran: run this command on ${othersRunning.length === 1 ? 'that node' : 'these nodes'} before you decide.`,
        ]),
    ...recovery.standbys.map(
      name =>
        `Standby ${name} has all shards, and may have more than this disk: before you decide, stop it and run warren cluster failover there, which shows the time of its data.`,
    ),
    'Confirmed data that may be lost:',
    '  - everything that only other nodes have stored: messages, queues, users, settings.',
    '  - acknowledgements of that time: their messages are delivered again.',
    ...(doubtfulShards === 0
      ? []
      : [
          `  - the last entries of ${doubtfulShards} logs, because they are damaged, or because this disk is an older copy.`,
        ]),
    ...(lostMessages + lostEntries === 0
      ? []
      : [
          `  - ${lostMessages} messages that cannot be read on this disk, and ${lostEntries} log entries, each with messages or acknowledgements of one moment.`,
          ...recovery.losses.map(loss => `    ${loss}`),
        ]),
    ...(absentShards === 0
      ? []
      : [
          `  - all messages of ${absentShards} of ${shards} shards that only other nodes store: ${emptyQueues.length} queues will be empty.`,
          ...named,
          ...(more > 0 ? [`    and ${more} more`] : []),
          '    Keep the disks that have these shards: docs/operate/recovery.md says how to get their messages.',
        ]),
    ...(damagedShards === 0
      ? []
      : [
          `  - ${damagedShards} of ${shards} shards that are damaged on this node: they are neither deleted nor available.`,
        ]),
    asCopy
      ? `The cluster is not affected. This directory can no longer be used by ${node}.`
      : 'The data directories of all other nodes can no longer be used.',
    `Nothing was changed. If another disk has newer entries, use that one. To continue from this one, add --${ACCEPT_LOSS}.`,
  ];
}

const copied = ({ node }: DiskRecovery): string[] => [`${node} is a copy of the cluster: start it.`, COPY_IS_PAUSED];

const done = ({ node }: DiskRecovery): string[] => [
  `The cluster can now continue from ${node}: start it, and then the other nodes with empty data directories.`,
  'warren cluster members --wait returns when all of them have their data.',
];
