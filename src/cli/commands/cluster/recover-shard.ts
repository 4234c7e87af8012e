import { DEPENDENTS, type ShardRecovery } from '../../../broker/operators/shard-recovery.ts';
import { withAdmin } from '../../lib/admin-client.ts';
import { wholeNumber } from '../../lib/arguments.ts';
import { complain, EXIT_OK, print, printLines } from '../../lib/command.ts';

/** `warren cluster recover --shard`, which asks a running node. */
export async function recoverShard(flags: ReadonlyMap<string, string>, isForReal: boolean): Promise<number> {
  const shard = wholeNumber('shard', flags.get('shard')!, 1, 2 ** 31 - 1);
  if (flags.has('config') || flags.has('instance'))
    return complain('--shard asks the running cluster: name a node with --address, not with --config or --instance');
  return withAdmin(flags, async client => {
    const recovery = await client.api('POST', 'warren/recover-shard', { shard, accept_loss: isForReal });
    if (flags.has('json')) print(`${JSON.stringify({ ...recovery, isDone: isForReal })}\n`);
    else printLines(isForReal ? done(recovery) : warning(recovery));
    return EXIT_OK;
  });
}

const source = ({ node, lastEntry }: ShardRecovery): string =>
  lastEntry === null
    ? `empty on ${node}, because no replica has survived`
    : `from the replica on ${node}, whose last entry has term ${lastEntry.term} and index ${lastEntry.index}`;

const listed = (title: string, objects: ShardRecovery['queues']): string[] =>
  objects.length === 0 ? [] : [title, ...objects.map(({ vhost, name }) => `    ${name} in ${vhost}`)];

const dependentLines = ({ dependents, hasAuditTrail, standbys }: ShardRecovery): string[] => [
  ...(hasAuditTrail ? ['It has the audit trail.'] : []),
  ...(standbys.length > 0
    ? [`It holds up the recovery points of standbys, for all queues: ${standbys.join(', ')}.`]
    : []),
  ...Object.entries(DEPENDENTS).flatMap(([kind, { text }]) =>
    listed(
      `It holds up ${text}:`,
      dependents.filter(one => one.kind === kind),
    ),
  ),
];

const moveLines = ({ movedQueues }: ShardRecovery): string[] =>
  listed(
    'A move of these queues may be lost. If they then refuse publishes or cannot move, see docs/reference/recovery.md:',
    movedQueues,
  );

function warning(recovery: ShardRecovery): string[] {
  const { shard, lastEntry, absent, damaged, queues } = recovery;
  return [
    `Shard ${shard} has lost its majority. It can continue ${source(recovery)}.`,
    ...(queues.length === 0 ? ['It has no queues.'] : listed('Its queues:', queues)),
    ...dependentLines(recovery),
    ...moveLines(recovery),
    'Confirmed data that may be lost:',
    ...(lastEntry === null
      ? ['  - all messages of these queues, and the delayed messages in this shard.']
      : [
          '  - messages that only the other replicas have stored.',
          '  - acknowledgements of that time: their messages are delivered again.',
        ]),
    ...(absent.length === 0
      ? []
      : [`The replicas on ${absent.join(', ')} are missing. If their disks are intact, start these nodes instead.`]),
    ...(damaged.length === 0
      ? []
      : [
          `The replicas on ${damaged.join(', ')} are damaged. Without --shard, this command shows what is left on a disk.`,
        ]),
    'All other copies of the shard are replaced, also on standbys and on nodes that return later.',
    'Consumers of these queues are cancelled, and waiting publishes are refused. Other shards are not affected.',
    'Nothing was changed. To continue, add --accept-loss.',
  ];
}

const done = (recovery: ShardRecovery): string[] => [
  `Shard ${recovery.shard} continues ${source(recovery)}.`,
  'The cluster now copies it to other nodes; warren status shows its replicas.',
  ...moveLines(recovery),
];
