import { GUARANTEE, only, program, type Row, tests, times } from './row.ts';

const SPRING_PAYDAY = 'payday --install --seed $SEED --workers spring --prefetch 250 --outage 60 --no-upgrade';

/** Rows in which real nodes, their disks or their network fail. */
export const FAULTS: readonly Row[] = [
  {
    name: 'kill',
    shows: 'rounds of `kill -9` under load, then of all nodes at once',
    paths: GUARANTEE,
    short: [program('kill --seed $SEED --rounds 3 --per-second 200')],
    full: [program('kill --seed $SEED --rounds 30'), times(1, tests('own-cluster', 'cluster'))],
    release: 'full',
  },
  {
    name: 'stream-kills',
    shows: 'a named publisher and a group of readers with the stream protocol, while nodes are killed',
    paths: 'src/protocols/stream src/queue/*/stream-names.ts src/message/named-publishers.ts src/broker/internal',
    short: [program('stream-kills --seed $SEED --kills 4')],
    full: [program('stream-kills --seed $SEED'), tests('serial', 'stream-switchover')],
    release: 'full',
  },
  {
    name: 'chaos',
    shows: 'crashes, stops, slow nodes, network partitions and lost packets, one after the other, under load',
    needs: 'root gcc nftables libfaketime vde-wirefilter vdeplug',
    paths: GUARANTEE,
    short: [program('chaos --seed $SEED --minutes 0.7 --per-second 50 --page node_modules/.cache/soak/chaos.html')],
    full: [
      program('chaos --seed $SEED --minutes 20 --faults all --parts 6 --page node_modules/.cache/soak/chaos.html'),
    ],
    release: 'full',
  },
  {
    name: 'short-chaos',
    shows: '`npm run chaos`: kills, a restart, a freeze and a network partition under load, with Node.js alone',
    paths: `${GUARANTEE} src/client`,
    short: [program('short-chaos --seed $SEED')],
  },
  {
    name: 'payday',
    shows:
      'after an upgrade, five kinds of worker with default settings make 250,000 payments in an hour, while a node fails each minute, and once all do: none is lost or paid twice',
    needs: 'root micromamba',
    paths: `${GUARANTEE} src/client src/protocols integrations/celery/src examples/spring examples/libraries/leased`,
    short: [program('payday --install --seed $SEED --minutes 5 --pool threads')],
    full: [program('payday --install --seed $SEED')],
    release: 'full',
  },
  {
    name: 'running-jobs',
    shows:
      '10,000 jobs pass 50 faults of one or all nodes; none is done without its work, or runs twice without a cause',
    paths: `${GUARANTEE} src/client src/protocols/grpc`,
    short: [program('running-jobs --seed $SEED --jobs 800 --faults 5')],
    full: [program('running-jobs --seed $SEED')],
  },
  {
    name: 'spring',
    shows:
      'the example for Spring: its tests, leases for each kind of listener, and a payday with its default prefetch, an outage of 60 s and no HTTP port: none is lost or runs twice',
    needs: 'root',
    paths: `examples/spring test/clients/spring src/protocols/amqp src/protocols/http/endpoints/renewals.ts
      src/queue/rules/settling/leases.ts`,
    short: [program('spring --install'), program(`${SPRING_PAYDAY} --minutes 3`)],
    full: [program('spring --install'), program(`${SPRING_PAYDAY} --minutes 20`)],
  },
  {
    name: 'planned-restarts',
    shows:
      '5,000 jobs of up to 20 s, of workers with and without leases and of webhooks, pass restarts of three nodes and of one; none runs twice or loses an attempt, and no queue is lost',
    paths: 'src/node src/broker/service src/broker/session src/protocols src/client src/services',
    short: [program('planned-restarts --seed $SEED --jobs 500 --rounds 1')],
    full: [program('planned-restarts --seed $SEED')],
  },
  {
    name: 'lost-workers',
    shows: 'how soon a job runs again after its worker is killed, killed with its node, or silent',
    paths: 'src/queue/rules/settling src/protocols/grpc src/message/job-lease.ts',
    short: [program('lost-workers')],
  },
  {
    name: 'drill',
    shows:
      '`warren drill` passes through kills, a freeze and a rolling restart, and fails after a purge or when the cluster stays down',
    paths: 'src/cli/perf src/cli/commands/drill.ts src/cli/commands/perf.ts src/client',
    short: [tests('serial', 'drill')],
  },
  {
    name: 'test-a-failover',
    shows: 'the test broker with three nodes, the sample test, and `warren dev --chaos`',
    paths: 'src/cli/testing src/cli/commands/testing.ts src/cli/server src/client docs/operate/test-a-failover.md',
    short: [tests('serial', 'test-a-failover')],
  },
  {
    name: 'stopped-leader',
    shows: 'a leader is stopped with `SIGSTOP`: another one is elected, and the old one causes no harm',
    paths: `src/raft src/replication/transport src/cluster/shard/shard-client.ts src/cluster/metadata/lease-*
      src/cluster/node-session`,
    short: [program('stopped-leader')],
  },
  {
    name: 'cut-link',
    shows: 'two nodes cannot reach each other: all clients are served, and `warren status` names the link',
    paths: 'src/cluster/peers src/cluster/node-links.ts src/replication/transport',
    short: [tests('serial', 'cut-link')],
  },
  {
    name: 'few-files',
    shows: 'nodes with a low limit of open files outlive clients that connect again and again',
    paths: 'src/node src/protocols/socket',
    short: [tests('serial', 'few-files')],
  },
  {
    name: 'starved',
    shows:
      'nodes with half and with a quarter of a CPU, as in containers, with 20 MB messages under load: no running node is treated as failed',
    paths: `src/replication/transport src/replication/replica/*-pace.ts src/cluster/metadata/lease-*
      src/cluster/node-session/node-lease.ts src/cluster/recovery/life-signs.ts src/lib/pulse.ts`,
    short: [tests('serial', 'starved')],
    full: [tests('serial', 'starved'), program('starved')],
  },
  {
    name: 'durability',
    shows: 'no message is confirmed before it is synced on two of three nodes, checked by their system calls',
    needs: 'strace',
    paths: GUARANTEE,
    short: [program('durability --messages 200')],
    full: [program('durability')],
    release: 'full',
  },
  {
    name: 'full-disk',
    shows: 'the file system of one node is full, then those of all nodes; with `--standby`, that of a standby',
    needs: 'root',
    paths: `src/storage/files/disk-space.ts src/storage/journal/journal-space.ts src/storage/journal
      src/node/health/alarms.ts src/replication/replica/journal-cleaner.ts src/storage/checkpoints/level-store.ts`,
    short: [program('torn-batch'), program('full-disk')],
    full: [program('torn-batch'), program('full-disk'), program('full-disk --standby')],
    release: 'full',
  },
  {
    name: 'taken-disk',
    shows: 'another process fills the disk of one node to the last byte, then the disks of all nodes',
    needs: 'root',
    paths: `src/storage/files src/storage/journal/journal-space.ts src/storage/journal/spare-files.ts
      src/storage/journal src/storage/checkpoints src/node/health/alarms.ts`,
    short: [program('taken-disk --backlog 8000')],
    full: [program('taken-disk')],
    release: 'full',
  },
  {
    name: 'damage',
    shows: 'journals of one or two nodes lose their end or a block: each shard that is whole on two disks serves',
    paths: `src/storage/journal/journal-recovery.ts src/storage/journal/journal-end.ts
      src/storage/journal/record-mender.ts src/storage/journal src/cluster/recovery src/raft/follower.ts`,
    short: [tests('serial', 'damage')],
  },
  {
    name: 'read-errors',
    shows: 'a node that cannot read its files exits and keeps them, and makes no incomplete backup',
    paths: `src/storage/files/read-bytes.ts src/storage/journal src/storage/checkpoints src/node/store
      src/cli/commands/backup.ts`,
    short: [tests('serial', 'read-errors')],
  },
  {
    name: 'snapshot',
    shows: 'a node that returns after the log has gone on is filled by a snapshot, also with damaged files',
    paths: `src/replication/replica/snapshot-* src/replication/replica src/storage/checkpoints
      src/storage/files/data-directory.ts`,
    short: [tests('serial', 'snapshot')],
  },
  {
    name: 'lost-disk',
    shows: 'disks are lost under load, one after the other or two at once',
    paths: `src/cluster/recovery/sole-survivor.ts src/cluster/recovery src/cluster/membership
      src/node/store/recover.ts src/cli/commands/cluster/recover.ts src/cli/commands/status.ts
      src/protocols/grpc/admin/status-call.ts src/admin/collect/cluster-status.ts`,
    short: [tests('serial', 'lost-disk')],
  },
  {
    name: 'lost-shard',
    shows: 'the shards that two lost disks of five have hit are recovered, and no queue loses a message',
    paths: `src/cluster/recovery/lost-shards.ts src/cluster/recovery src/cli/commands/cluster/recover-shard.ts
      src/broker/operators/shard-recovery.ts src/cli/commands/status.ts`,
    short: [tests('serial', 'lost-shard')],
  },
  {
    name: 'refill',
    shows: 'how fast 2 GiB are restored to a node with a lost disk under load, and how that affects publishers',
    paths: 'src/replication/replica/refill-pace.ts src/replication/replica/snapshot-* src/replication/replica',
    short: [program('refill --mebibytes 32 --per-second 100')],
    full: [program('refill')],
  },
  {
    name: 'zones',
    shows: 'all nodes of a zone are killed at once, with three zones and with two',
    paths: `src/cluster/membership/zone-* src/cluster/metadata/zones.ts src/cluster/placement
      src/node/config/zone-option.ts`,
    short: [tests('serial', 'zones')],
  },
  {
    name: 'members',
    shows: 'five nodes become three and five again under load; three become nine, and each leads its share',
    paths: `src/cluster/membership src/cluster/placement src/cluster/metadata/leaving.ts
      src/cluster/metadata/member-* src/cli/commands/cluster/remove.ts src/node/membership.ts`,
    short: [tests('serial', 'leaving')],
    full: [tests('serial', 'leaving growing')],
    release: 'full',
  },
  {
    name: 'rolling-restart',
    shows: 'nodes restart one after the other: clients notice no gap, and long jobs lose no attempt',
    paths: `src/cluster/membership/handover.ts src/cluster/membership/stop-turns.ts src/node/node.ts
      src/cli/server/run-server.ts src/broker/session/consuming src/queue/*/node-commands.ts`,
    short: [tests('serial', 'rolling-restart')],
    full: [tests('serial', 'rolling-restart jobs-over-restarts')],
  },
  {
    name: 'bad-starts',
    shows: 'a node that cannot start, or does not belong to the cluster of its peers, names the reason',
    paths: `src/node/config src/node/start-check.ts src/node/listeners src/node/node.ts src/cli/server
      src/storage/files src/cluster/membership/refusals.ts src/replication/transport/handshake.ts src/node`,
    short: [tests('serial', 'bad-starts')],
  },
  {
    name: 'silent-log-reader',
    shows: 'nodes continue while their logs are not read',
    paths: 'src/node/log src/lib/logger.ts',
    short: [tests('serial', 'silent-log-reader')],
  },
  {
    name: 'upgrade',
    shows:
      'an upgrade goes one node at a time under load, and back; a release that uses new behaviour too early is noticed',
    paths: `${GUARANTEE} src/cli/commands/cluster/finish-upgrade.ts`,
    short: [only('too early', tests('serial', 'upgrade'))],
    full: [tests('serial', 'upgrade stream-upgrade published-retries')],
    release: 'full',
  },
  {
    name: 'stored-data',
    shows: 'nodes open the data and the backups of earlier commits',
    paths: `${GUARANTEE} src/cli/commands/restore.ts src/cli/lib/backup-file.ts src/admin/messages/stored-messages.ts
      test/fixtures/data-directories`,
    short: [only('a backup', tests('serial', 'stored-data'))],
    full: [tests('serial', 'stored-data')],
    release: 'full',
  },
  {
    name: 'standby',
    shows:
      'a standby takes over under load, with and without a plan; how far it follows behind a slow link, and how it catches up',
    paths: `src/cluster/standby src/cluster/metadata/switchovers.ts src/node/store/failover.ts
      src/cli/commands/cluster/failover.ts src/cli/commands/cluster/standby.ts
      src/storage/checkpoints/recovery-point-store.ts`,
    short: [tests('serial', 'standby')],
    full: [tests('serial', 'standby'), program('standby')],
    release: 'full',
  },
  {
    name: 'failover-commands',
    shows: 'switchovers are interrupted, forced and cancelled, and no second cluster forms',
    paths: `src/cluster/standby src/cluster/metadata/switchovers.ts src/node/store/failover.ts
      src/cli/commands/cluster/failover.ts src/cli/commands/cluster/standby.ts src/admin/collect/switchover.ts
      src/cluster/metadata/formation.ts`,
    short: [only('switches nothing', tests('serial', 'failover-commands'))],
    full: [tests('serial', 'failover-commands')],
  },
  {
    name: 'outliving-workers',
    shows:
      'a worker with leases outlives 20 failovers, forced switchovers, recoveries and older disks each, and no job ends without a run of its own',
    paths: `src/cluster/standby src/cluster/recovery src/queue/rules/settling/leases.ts
      src/queue/rules/remembering/lease-holders.ts src/client/consuming`,
    short: [program('outliving-workers --rounds 1')],
    full: [program('outliving-workers')],
  },
  {
    name: 'work',
    shows:
      '`warren work`: 2,000 jobs of up to 20 s pass 20 kills, freezes and restarts of nodes and five deployments of their handler, each in one attempt; its speed and memory; the handlers of the manual',
    needs: 'php-cli',
    paths: 'src/cli/work src/client/consuming src/services/webhooks docs/use/http-workers.md',
    short: [program('work --jobs 300 --faults 3 --deployments 1 --quick-jobs 10000')],
    full: [program('work')],
  },
  {
    name: 'large-results',
    shows: '1,000 results of 1 MiB take less than 10 MiB of heap, and pass a failover, a backup and a restore',
    paths:
      'src/admin/messages src/admin/collect/result-pages.ts src/queue/rules/remembering src/protocols/grpc/jobs-stream.ts',
    short: [program('large-results --results 100')],
    full: [program('large-results')],
  },
  {
    name: 'grpc-samples',
    shows:
      'the samples for gRPC in Python and Go with the newest libraries: publishers in threads and forks, and a worker whose node is killed or hangs',
    needs: 'protobuf-compiler libprotobuf-dev',
    paths: 'examples/grpc docs/reference/grpc.md proto src/protocols/grpc',
    short: [program('grpc-samples')],
  },
  {
    name: 'standby-manual',
    shows: 'the commands of the manual work on a cluster with a standby',
    paths: `src/cluster/standby src/cluster/metadata/switchovers.ts src/node/store/failover.ts
      src/cli/commands/cluster/failover.ts src/cli/commands/cluster/standby.ts docs/operate/standby.md
      docs/operate/upgrade.md docs/operate/nodes.md`,
    short: [only('gets back one queue', tests('serial', 'standby-manual'))],
    full: [tests('serial', 'standby-manual')],
  },
  {
    name: 'standby-old-data',
    shows: 'a backup from the directory of a standby has one moment, and brings back a single queue',
    paths: `src/cluster/standby src/cluster/recovery/stopped-shard.ts src/node/store/stopped-cluster.ts
      src/cli/commands/backup-directory.ts src/cli/commands/restore-queue.ts src/cli/commands/cluster/recover.ts`,
    short: [tests('serial', 'standby-old-data')],
  },
  {
    name: 'disaster-day',
    shows:
      'the lines of the manual for failover, switchover, an earlier time and copies and for recovery, backup and restore are typed twice, as root, on four machines with the Debian package: no confirmed message is lost or doubled',
    needs: 'root mmdebstrap systemd-container iproute2 postgresql',
    paths: `src/cluster/standby src/cluster/metadata/switchovers.ts src/node/store/failover.ts
      src/cli/commands/cluster/failover.ts src/cli/commands/cluster/standby.ts src/cli/commands/backup.ts
      src/cli/commands/restore.ts src/cli/lib/backup-file.ts src/cli/commands/cluster src/node/store/recover.ts
      src/cli/commands/backup-directory.ts src/cli/commands/restore-queue.ts src/node/store/stopped-cluster.ts
      deploy/debian deploy/systemd docs/operate/standby.md docs/operate/recovery.md`,
    short: [program('disaster-day')],
  },
  {
    name: 'moves-mistakes',
    shows: 'builds with known mistakes of moves refuse publishes or stop a node, and lose no confirmed message',
    paths: `src/queue/*/moving.ts src/cluster/queue-moves src/cluster/metadata/queue-mover.ts
      src/cluster/node-session/queue-holds.ts`,
    short: [program('moves-mistakes')],
  },
  {
    name: 'killed-moves',
    shows: '2,000 moves and changes of partitions while nodes are killed: each ends after the last node is back',
    paths: `src/cluster/queue-moves src/cluster/metadata/queue-mover.ts src/cluster/node-session/queue-holds.ts
      src/queue/*/moving.ts src/queue/*/partition-changes.ts`,
    short: [program('killed-moves --seed $SEED --changes 30')],
    full: [program('killed-moves --seed $SEED')],
    release: 'full',
  },
  {
    name: 'shared-limits',
    shows:
      '50 workers take jobs of three queues that share a limit, while two leaders are killed: the limit holds, and is used',
    paths: `src/cluster/shared-limits src/cluster/shard/limit-reporter.ts src/queue/*/permits.ts
      src/admin/parameters/shared-limit-*`,
    short: [program('shared-limits --minutes 0.6')],
    full: [program('shared-limits')],
  },
  {
    name: 'stalled-services',
    shows:
      'an outbox, a federation link and webhooks while real nodes stall and are killed: every message arrives within a minute after each ten faults, and `warren status` reports no standstill',
    needs: 'root postgresql',
    paths: `src/services/outbox src/services/federation src/services/webhooks src/services/singleton
      src/services/pump src/services/ends src/admin/collect/due-* src/admin/collect/stall-watch.ts`,
    short: [program('stalled-services --seed $SEED --faults 3')],
    full: [program('stalled-services --seed $SEED')],
  },
  {
    name: 'night',
    shows:
      'three nodes and a standby run a shop with an outbox, Celery, a job queue, a webhook, schedules and backups, through an upgrade from the previous release and a stall, a kill or a restart in each minute: every order is accounted for, `warren status` ends clean, and memory and disk grow only by retention',
    needs: 'root postgresql',
    paths: 'src integrations/celery/src package-lock.json',
    short: [program('night --seed $SEED --minutes 2')],
    full: [program('night --seed $SEED')],
  },
];
