import { GUARANTEE, only, program, type Row, tests } from './row.ts';

/** Rows with many messages, queues or connections. The short forms use small numbers, and do not judge speed. */
export const LOAD: readonly Row[] = [
  {
    name: 'backlog',
    shows: '1,000,000 messages without a consumer: memory, restart of all nodes, order',
    paths: `src/queue/pages src/queue/state/message-list.ts src/queue/state/ready-list.ts src/storage
      src/replication/replica`,
    short: [program('backlog --messages 20000')],
    full: [program('backlog')],
  },
  {
    name: 'restart-memory',
    shows:
      '10,000,000 waiting messages, in a queue and in a stream: a node needs at most 1.2 times as much memory during and after a restart as before',
    paths: `src/storage/journal/journal-replay.ts src/storage/journal/group-log.ts src/queue/pages
      src/storage/checkpoints src/node/store src/replication/replica`,
    short: [tests('serial', 'restart-memory'), program('restart-memory --messages 30000 --types quorum')],
    full: [tests('serial', 'restart-memory'), program('restart-memory')],
  },
  {
    name: 'records',
    shows:
      '10,000,000 jobs with states, results and a history on nodes with 512 MiB: no publisher waits, the memory stays level, and a killed node returns',
    paths: `src/node/health/memory-alarm.ts src/cluster/node-session/record-capacity.ts src/queue/views/memory-view.ts
      src/queue/rules/remembering`,
    short: [program('records --jobs 10000')],
    full: [program('records')],
  },
  {
    name: 'day-of-ids',
    shows:
      'a node with 2 GiB keeps the 21,600,000 ids of a day at 250 jobs per second, and restarts with them; an id takes at most 32 bytes, and ten times as many make a job no slower',
    paths: `src/queue/state/id-window.ts src/queue/pages/id-page.ts src/queue/pages/id-table.ts
      src/queue/rules/arriving src/cluster/node-session/record-capacity.ts src/cluster/node-session/id-capacity.ts`,
    short: [program('day-of-ids --ids 300000 --jobs 10000'), tests('serial', 'full-of-ids')],
    full: [program('day-of-ids'), tests('serial', 'full-of-ids')],
  },
  {
    name: 'records-upgrade',
    shows: 'three nodes of the previous release that are full of records are upgraded, get a new disk, and lose none',
    paths: GUARANTEE,
    short: [program('records-upgrade --jobs 160000 --budget-mib 16')],
    full: [program('records-upgrade')],
  },
  {
    name: 'limits',
    shows:
      'a node with 2 GiB at each count that the manual allows for a cluster, a queue or a connection: the status, the metrics and a restart work, and one more meets the limit',
    paths:
      'src/broker/access/access-control.ts src/broker/policies/parameters.ts src/admin/parameters src/admin/diagnostics src/service-definitions/schedule src/queue/commands/limits.ts src/protocols/*/limits.ts',
    short: [program('limits --kinds policies')],
    full: [program('limits'), program('limits --kinds schedules --mib 512')],
  },
  {
    name: 'capacity',
    shows:
      'the memory of a node is within a quarter of what the manual predicts, for finished jobs, a backlog and a stream',
    paths: 'docs/operate/capacity.md src/queue/pages src/queue/views/memory-view.ts',
    short: [program('capacity --messages 16000')],
    full: [program('capacity')],
  },
  {
    name: 'excessive-input',
    shows:
      'each listener gets oversized, deep and highly compressed input, 30 at once, with and without a login: the node stays within 512 MiB, and confirms other publishes',
    paths: `src/protocols/socket src/protocols/grpc src/protocols/http/requests src/protocols/mqtt/packets
      src/protocols/stream src/lib/relaxed-json.ts`,
    short: [program('excessive-input --at-once 2 --only deep')],
    full: [program('excessive-input')],
  },
  {
    name: 'fill-history',
    shows:
      'a leader with 1 GiB fills an empty replica of a history of 20,000,000 messages, each in a log entry of its own; it needs 12 GB of disk space',
    paths: `src/queue/*/history* src/replication/replica/snapshot-* src/replication/replica/*-bodies.ts
      src/queue/state/stream-list.ts`,
    short: [program('fill-history --messages 20000')],
    full: [program('fill-history')],
  },
  {
    name: 'expiry-storm',
    shows:
      '1,000,000 messages that expire at the same moment and become dead letters: memory, and the effect on other clients',
    paths: 'src/queue/*/expiry* src/queue/state/deadlines.ts src/cluster/shard/dead* src/queue/*/dead-letter*',
    short: [program('expiry-storm --messages 5000')],
    full: [program('expiry-storm')],
  },
  {
    name: 'delay-storm',
    shows: '1,000,000 delayed messages, 5,000 due in a second: memory, and how late each one is',
    paths: `src/broker/topology/delay-queues.ts src/queue/*/de*ed-messages.ts src/queue/pages/time-heap.ts
      src/message/delay-header.ts`,
    short: [program('delay-storm --messages 5000 --per-second 1000 --published-per-second 1000')],
    full: [program('delay-storm')],
  },
  {
    name: 'resting-storm',
    shows:
      '1,000,000 messages are delayed in one queue: other messages are as fast as before, even when 100,000 are due at once',
    paths: 'src/queue/*/delayed-* src/queue/*/retry-pause.ts src/queue/pages/time-heap.ts',
    short: [program('resting-storm --messages 2000')],
    full: [program('resting-storm')],
  },
  {
    name: 'growth',
    shows:
      'the memory of a node after equal portions of work that leaves nothing behind, such as queues, clients and virtual hosts that come and go: none of it grows with each portion',
    paths: `src/broker/service src/broker/session src/broker/topology src/cluster/metadata src/protocols
      src/admin/lists src/lib`,
    short: [program('growth --only message --portions 2')],
    full: [program('growth')],
  },
  {
    name: 'many-connections',
    shows: '2,000 connections with 10,000 channels on one node: memory, idle cost, fair shares',
    paths: 'src/protocols/socket src/protocols/amqp src/broker/session src/node/listeners',
    short: [program('many-connections --connections 100 --seconds 3')],
    full: [program('many-connections')],
  },
  {
    name: 'many-queues',
    shows: '5,000 queues: declaring, idling, the first publish and a failover after it',
    paths: `src/broker/topology src/broker/gateway src/broker/session/declaring src/cluster/metadata
      src/cluster/placement`,
    short: [program('many-queues --queues 200 --idle-minutes 0.05')],
    full: [program('many-queues --idle-minutes 10')],
  },
  {
    name: 'policies',
    shows:
      'a policy applies to a live queue over the loss of its leader; how soon it applies to 5,000 queues, and whether it blocks an event loop',
    paths: `src/broker/policies src/admin/parameters/policy-* src/cluster/queue-moves/policy-rounds.ts
      src/cluster/shard/settings-updates.ts src/queue/*/change-settings.ts`,
    short: [tests('serial', 'policies')],
    full: [tests('serial', 'policies'), program('policies')],
  },
  {
    name: 'polling',
    shows: 'the cost of monitoring tools that request everything every few seconds',
    paths: 'src/admin/lists src/admin/collect src/admin/rows src/protocols/http src/protocols/monitor',
    short: [program('polling --queues 100 --every 2 --seconds 5')],
    full: [program('polling')],
  },
  {
    name: 'shovels',
    shows:
      'shovels of a killed node go on elsewhere; shovels between a cluster and RabbitMQ, in both directions, run by either',
    needs: 'rabbitmq-server',
    paths: `src/services/shovel* src/services/pump src/services/ends src/services/dial src/service-definitions/shovel
      src/services/singleton src/admin/parameters/shovel-*`,
    short: [tests('serial', 'shovels'), program('shovels --messages 500')],
    full: [tests('serial', 'shovels'), program('shovels')],
  },
  {
    name: 'idle-shovels',
    shows:
      'the cost of 200 shovels without messages, half of them without a connection to the other end; `--bridges` tests those of a migration',
    paths: `src/services/shovel* src/services/pump src/services/ends src/services/dial src/service-definitions/shovel
      src/services/bridge`,
    short: [program('idle-shovels --shovels 20 --seconds 5')],
    full: [program('idle-shovels'), program('idle-shovels --bridges')],
  },
  {
    name: 'push',
    shows:
      'messages that become HTTP calls: the throughput of a node, a dead endpoint among 100, nodes that die, and the receivers in `examples/webhooks`',
    needs: 'php-cli ruby ruby-webrick',
    paths: 'src/services/webhooks src/service-definitions/shovel/webhook-* examples/webhooks',
    short: [program('push --seed $SEED --part kills --messages 1000'), program('push --part receivers')],
    full: [program('push --seed $SEED')],
  },
  {
    name: 'push-customers',
    shows:
      '1,000 HTTP endpoints, of which 100 hang, are dead, answer 429 or 500, or have slow names: the latency of the others, and no loss while nodes die; needs `unshare` of Linux',
    needs: 'iproute2',
    paths: 'src/services/webhooks',
    short: [program('push-customers --seed $SEED --part kills --seconds 10')],
    full: [program('push-customers --seed $SEED')],
  },
  {
    name: 'federation',
    shows:
      "exchanges and queues federated between a cluster and RabbitMQ (Debian's `rabbitmq-server`), in both directions, in a virtual host of their own, while the link between them fails",
    needs: 'rabbitmq-server',
    paths: `src/services/federation src/service-definitions/federation src/services/ends src/services/pump
      src/admin/parameters/federation-* src/admin/parameters/upstream-*`,
    short: [program('federation --messages 500')],
    full: [program('federation')],
  },
  {
    name: 'federated-clusters',
    shows:
      'three clusters, each federated with both others, while the links between them fail and a node is killed: no message is lost, and at most one prefetch arrives twice',
    paths: 'src/services/federation src/service-definitions/federation src/services/ends src/services/pump',
    short: [program('federated-clusters --messages 500')],
    full: [program('federated-clusters')],
  },
  {
    name: 'idle-upstreams',
    shows: 'the cost of 300 upstreams of an exchange without messages, half of them unreachable',
    paths: `src/services/federation src/service-definitions/federation src/services/ends src/services/pump
      src/services/dial`,
    short: [program('idle-upstreams --upstreams 20 --nodes 1 --seconds 5')],
    full: [program('idle-upstreams')],
  },
  {
    name: 'migration-mistakes',
    shows: 'a migration loses nothing at a length limit, and refuses the wrong broker',
    paths: 'src/cli/migration src/cli/commands/migrate.ts src/services',
    short: [tests('serial', 'migration-limits migration-names')],
  },
  {
    name: 'migration',
    shows:
      '100,000 messages move from RabbitMQ and back with their clients, while nodes fail and the old host name is pointed to the new cluster; `--with warren` moves between two clusters',
    needs: 'rabbitmq-server',
    paths: `src/cli/migration src/cli/commands/migrate.ts src/services/bridge src/services/shovel* src/services/pump
      src/services/ends src/services/dial src/service-definitions/shovel docs/operate/migration.md
      src/admin/definitions src/service-definitions/consent`,
    short: [program('migration --messages 2000 --queues 4')],
    full: [program('migration'), program('migration --with warren')],
  },
  {
    name: 'celery-migration',
    shows: 'Celery moves from RabbitMQ as the manual says: countdowns end on time, and revoked tasks do not run',
    needs: 'root micromamba',
    paths: 'src/cli/migration src/cli/commands/migrate.ts src/services/bridge docs/operate/migration.md',
    short: [program('celery-migration --install')],
  },
  {
    name: 'mqtt',
    shows: 'the cost of an idle MQTT client, and the throughput of QoS 1',
    paths: 'src/protocols/mqtt src/broker/internal/mqtt-queues.ts',
    short: [program('mqtt --connections 100 --messages 1000')],
    full: [program('mqtt')],
  },
  {
    name: 'large-messages',
    shows:
      'messages of 1 to 60 MiB from 50 publishers in all protocols, for a node with 512 MiB: whether each is confirmed or refused with the limit, small messages go on, and the node keeps within its memory',
    paths: `src/protocols/socket src/protocols/websocket src/protocols/amqp/content-* src/protocols
      src/node/health/large-garbage.ts src/node/health/memory-alarm.ts`,
    short: [program('large-messages --publishers 5')],
    full: [program('large-messages')],
  },
  {
    name: 'largest-message',
    shows: 'a message of the largest size passes each way through the cluster',
    paths: `src/queue/pages/large-messages.ts src/replication/transport src/cluster/shard src/storage/journal
      src/services/pump src/protocols/grpc src/grpc-wire`,
    short: [only('that were rejected', tests('serial', 'largest-message'))],
    full: [tests('serial', 'largest-message')],
  },
  {
    name: 'deaf-consumer',
    shows: 'a consumer that does not read its socket does not slow down other clients',
    paths: `src/broker/session/credit src/protocols/socket/output-buffer.ts src/cluster/shard/delivery-pipeline.ts
      src/protocols/amqp/channel-consumers.ts`,
    short: [program('deaf-consumer --messages 10000')],
    full: [program('deaf-consumer')],
  },
  {
    name: 'blocked-pool',
    shows: "messages are confirmed while every thread of libuv's pool is blocked",
    paths: 'src/storage/journal/disk-* src/storage/journal/thread-mailbox.ts src/replication/transport',
    short: [program('blocked-pool')],
  },
];
