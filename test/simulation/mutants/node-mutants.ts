import type { Mutant } from './mutant.ts';

/** Rules of whole nodes, broken on purpose. `test/standalone/simulate-nodes.ts` must notice each of them. */
export const NODE_MUTANTS: readonly Mutant[] = [
  {
    name: 'expired-lease-keeps-consumers',
    breaks: 'the incarnation of a silent node is never ended, and its consumers keep their messages (R24)',
    file: 'src/cluster/metadata/metadata-leader-role.ts',
    find: 'if (this.#deps.propose(encodeRequest({ id: undefined, command }))) this.#expiring.add(key);',
    replace: 'if (encodeRequest({ id: undefined, command }).length > 0) this.#expiring.add(key);',
    runsMax: 12,
  },
  {
    name: 'apply-reads-topology',
    breaks: 'a replica ignores entries whose senders know more of the topology than it does itself (R21)',
    file: 'src/cluster/node-session/replicas.ts',
    find: 'if (loaded) store.journal.checkpointed(group, loaded.index);',
    // Byte 43 begins the lower 32 bits of the first batch's topology index (`entry-codec.ts`).
    replace: `if (loaded) store.journal.checkpointed(group, loaded.index);
    const apply = machine.apply.bind(machine);
    const known = () => this.metadata.machine.applied;
    machine.apply = (meta, payload) => {
      const isAhead = payload.length > 51 && new DataView(payload.buffer, payload.byteOffset).getUint32(43) > known();
      return apply(meta, isAhead ? new Uint8Array(0) : payload);
    };`,
    runsMax: 12,
  },
  {
    name: 'answered-before-applied',
    breaks: 'a change is answered though a node that may route has not applied it (R2)',
    file: 'src/cluster/metadata/lease-table.ts',
    find: 'if (lease.routingUntilMs > nowMs && lease.applied < through) through = lease.applied;',
    replace: '',
    runsMax: 12,
  },
  {
    name: 'settle-dropped-on-leader-change',
    breaks: 'an acknowledgement that comes while no leader is known is not kept (R25)',
    file: 'src/cluster/shard/shard-client.ts',
    find: 'this.request(out => writeSettle(out, how, consumer, ranges, terms)',
    replace: "if (this.#state === 'attached') this.request(out => writeSettle(out, how, consumer, ranges, terms)",
    runsMax: 12,
  },
  {
    name: 'preferred-leader-taken-for-the-leader',
    breaks: 'a node without a replica of a shard talks to its preferred leader even if another one leads (R25)',
    file: 'src/cluster/peers/leader-directory.ts',
    find: 'const heard = gossip.leaderOf(group);\n      return heard && this.#remote(heard.node, group, heard.term);',
    replace:
      'const preferred = replicas().metadata.machine.shards.get(home.group)?.preferredLeader;\n      return preferred === undefined || gossip === undefined ? undefined : peers.shardLeader(preferred, group, 0);',
    runsMax: 20,
  },
  {
    name: 'lost-node-keeps-its-vote',
    breaks: 'a node that is gone for good keeps its vote in group 0, and the next one to fail stops the cluster (R9)',
    file: 'src/cluster/membership/voter-controller.ts',
    find: "absences.of(node, nowMs) === 'gone'",
    replace: 'absences.of(node, nowMs) === undefined && !all.includes(node)',
    runsMax: 20,
  },
  {
    name: 'replicas-share-a-zone',
    breaks: 'shards stay where they are, though their replicas could be in more zones (R32)',
    file: 'src/cluster/placement/next-move.ts',
    find: 'spreadReplicas(settled, placement) ??',
    replace: '',
    runsMax: 20,
  },
  {
    name: 'voters-share-a-zone',
    breaks: 'the members that vote in group 0 are chosen without a look at their zones (R32)',
    file: 'src/cluster/membership/voters.ts',
    find: 'return ascending(spreadOverZones(voters, others.filter(isReady), state));',
    replace: 'return ascending(voters);',
    runsMax: 20,
  },
  {
    name: 'no-shards-for-new-nodes',
    breaks: 'a cluster that has grown keeps the shards that it began with, and new nodes lead nothing (R5)',
    file: 'src/cluster/placement/placement-controller.ts',
    find: 'newShard(placement, this.#options.shardsPerNode) ?? nextMove(placement)',
    replace: 'nextMove(placement)',
    runsMax: 40,
  },
  {
    name: 'delays-move-to-new-shards',
    breaks: 'a delayed message that is published again after the cluster has grown waits in a new shard, too (R23)',
    file: 'src/cluster/metadata/shard-map.ts',
    find: '(this.#youngerExchanges.get(group) ?? 0) > exchange',
    replace: '(this.#youngerExchanges.get(group) ?? 0) > Infinity',
    runsMax: 40,
  },
  {
    name: 'new-part-comes-too-early',
    breaks: 'consumers of a queue that has moved get new messages before those that it has left behind (R33)',
    file: 'src/broker/session/credit/closing-partitions.ts',
    find: 'if (one.seen === received) void this.#leave(one);',
    replace: 'this.#turn(one, one.closing, one.open);',
    runsMax: 12,
  },
  {
    name: 'held-group-forgotten',
    breaks: 'a queue that has moved delivers messages of a group that has earlier ones in the old shard (R33)',
    file: 'src/queue/rules/moving/held-message-groups.ts',
    find: 'grouped.heldGroups = known.length < lists.length ? undefined : new Set(known.flat());',
    replace: 'grouped.heldGroups = known.length < lists.length ? undefined : new Set();',
    runsMax: 12,
  },
  {
    name: 'repeat-enters-another-part',
    breaks: 'a message that comes again enters another partition of its queue, which does not know it (R34)',
    file: 'src/broker/session/publishing/targets.ts',
    find: 'if (producerSequence !== undefined) {',
    replace: 'if (producerSequence !== undefined && producerSequence.number < 0) {',
    runsMax: 12,
  },
  {
    name: 'group-in-two-parts',
    breaks: 'a partition delivers messages of a group that has earlier ones in another partition (R34)',
    file: 'src/cluster/queue-moves/partition-handover.ts',
    find: 'const left = view.groups(partition.id, group => partitionOfGroup(group, wanted) === place);',
    replace: 'const left = view.groups(partition.id, () => false);',
    runsMax: 12,
  },
  {
    name: 'group-waits-for-ended-part',
    breaks: 'a group waits for another partition, which has none of its messages any more (R34)',
    file: 'src/cluster/queue-moves/partition-handover.ts',
    find: 'if (hasChanged) await',
    replace: 'if (hasChanged && left.groups?.length !== 0) await',
    runsMax: 20,
  },
  {
    name: 'part-without-consumer',
    breaks: 'consumers do not come to new partitions of their queue (R34)',
    file: 'src/broker/session/consuming/client-consumer.ts',
    find: 'if (partition.isNew) void this.#join(partition);',
    replace: 'if (partition.isNew && partition.queue.partOf === undefined) void this.#join(partition);',
    runsMax: 12,
  },
];

/** `test/standalone/simulate-redrives.ts` must notice these. */
export const REDRIVE_MUTANTS: readonly Mutant[] = [
  {
    name: 'mark-names-no-part',
    breaks: 'messages at equal places of two shards pass for one when a task moves them (R31)',
    file: 'src/services/redrive/redrive.ts',
    find: 'new PositionSequences(task.id, of, shard)',
    replace: 'new PositionSequences(task.id, of)',
    runsMax: 4,
  },
];

/** `test/standalone/simulate-limits.ts` must notice these. */
export const LIMIT_MUTANTS: readonly Mutant[] = [
  {
    name: 'permit-of-earlier-term-counts',
    breaks: 'a shard accepts permits of a node that no longer keeps the limits (R36)',
    file: 'src/queue/rules/delivering/permits.ts',
    find: 'if (term < state.permitTerm) {',
    replace: 'if (term < 0) {',
    runsMax: 20,
  },
  {
    name: 'new-keeper-forgets-running-jobs',
    breaks: 'a new controller of the limits hears nothing of jobs that are with workers (R36)',
    file: 'src/cluster/shard/limit-reporter.ts',
    find: 'const queues = this.#machine.browser.limitedQueues();',
    replace: 'const queues = this.#machine.browser.limitedQueues().slice(0, 0);',
    runsMax: 20,
  },
];

/** `test/standalone/simulate-disasters.ts` must notice these. */
export const DISASTER_MUTANTS: readonly Mutant[] = [
  {
    name: 'leaders-apply-behind-the-moment',
    breaks: 'leaders name their last entries, but go on applying later ones (R35)',
    file: 'src/cluster/standby/held-leaders.ts',
    find: 'driver.hold(driver.raft.lastId.index, { withProposals: driver.group === METADATA_GROUP });',
    replace: 'driver.hold(Number.POSITIVE_INFINITY);',
    runsMax: 60,
  },
  {
    name: 'switchover-only-in-memory',
    breaks: 'only the preparation of a switchover holds clients, so the primary confirms again (R35)',
    file: 'src/cluster/standby/handed-clients.ts',
    find: 'if (this.#deps.switchovers().current !== undefined) return true;',
    replace: '',
    also: [
      {
        file: 'src/broker/service/broker-service.ts',
        find: "void connection.dismiss(text, 'handed-over').then(() => connection.close());",
        replace: 'void [connection, text];',
      },
    ],
    runsMax: 30,
  },
  {
    name: 'later-shards-stay',
    breaks: 'a return to an earlier time keeps the shards that were created later (R35)',
    file: 'src/cluster/recovery/sole-survivor.ts',
    find: 'if (!named.includes(group)) await discard(group, store);',
    replace: 'if (!named.includes(group) && group < 0) await discard(group, store);',
    runsMax: 12,
  },
];

/** `test/standalone/simulate-moves.ts` must notice these. */
export const MOVE_MUTANTS: readonly Mutant[] = [
  {
    name: 'consumers-stay-behind',
    breaks: 'consumers of a queue that has moved wait in its old shard (R33)',
    file: 'src/broker/session/consuming/client-consumer.ts',
    find: 'if (!this.#isTaking) return;\n    if (!this.#syncPartitions()) {',
    replace: 'if (this.handle !== undefined) return;\n    if (!this.#syncPartitions()) {',
    runsMax: 12,
  },
  {
    name: 'queue-moves-past-publishes',
    breaks: 'a queue leaves its shard while nodes have publishes to it under way (R33)',
    file: 'src/queue/rules/moving/moving.ts',
    find: "return hasAllCommands(state, sessions) ? undefined : 'publishes';",
    replace: "return !hasAllCommands(state, sessions) && sessions.length < 0 ? 'publishes' : undefined;",
    runsMax: 100,
  },
  {
    name: 'checkpoint-forgets-old-part',
    breaks: 'after a restart, a shard takes the messages that a queue has left there for the whole queue (R33)',
    file: 'src/queue/state/departures.ts',
    find: 'this.sealed.size === 0 ? undefined : this.sealed',
    replace: 'this.sealed.size >= 0 ? undefined : this.sealed',
    runsMax: 100,
  },
  {
    name: 'parts-hide-former-shard',
    breaks: 'nodes cannot read the record of a queue that got partitions while it moved (R33, R34)',
    file: 'src/cluster/metadata/record-codec.ts',
    find: 'const moved = (flags & Flag.parted) === 0 ? queue',
    replace: 'const moved = (flags & Flag.parted) === 0 || (flags & Flag.divided) !== 0 ? queue',
    runsMax: 100,
  },
  {
    name: 'held-publish-names-its-part',
    breaks: 'a node that was cut off confirms publishes to partitions that are gone (R34)',
    file: 'src/cluster/shard/held-publishes.ts',
    find: 'queues: queues.map(this.#wholeOf)',
    replace: 'queues',
    runsMax: 100,
  },
  {
    name: 'shards-wait-for-each-other',
    breaks: 'a queue that returns to its former shard is being moved for ever (R33)',
    file: 'src/cluster/metadata/queue-mover.ts',
    find: '(record.moves ?? 0) > move || !isInFormerShard(record)',
    replace: '(record.moves ?? 0) > move',
    runsMax: 100,
  },
  {
    name: 'former-shard-forgets-messages',
    breaks: 'the shard that a queue has left ends its partition while it still has messages (R33)',
    file: 'src/cluster/metadata/queue-mover.ts',
    find: "if (left === 'messages' || (left",
    replace: 'if ((left',
    runsMax: 20,
  },
  {
    name: 'part-leaves-with-messages',
    breaks: 'a queue loses a partition that still has messages (R34)',
    file: 'src/cluster/queue-moves/partition-changes.ts',
    find: "if (!isLast && states.some(state => state!.left !== undefined)) return 'messages';",
    replace: '',
    runsMax: 100,
  },
  {
    name: 'moved-queue-forgets-ids',
    breaks: 'a queue that has moved does not know the ids of earlier messages (R33)',
    file: 'src/queue/rules/moving/moving.ts',
    find: 'ids: allIds(state, queue.id, MOVED_STATE_BYTES_MAX / ID_BYTES),',
    replace: 'ids: allIds(state, queue.id, MOVED_STATE_BYTES_MAX / ID_BYTES).slice(0, 0),',
    runsMax: 20,
  },
  {
    name: 'late-command-brings-queue-back',
    breaks: 'a late command creates a queue again in the shard that it has left (R33)',
    file: 'src/queue/rules/managing/queue-commands.ts',
    find: "if (departures.has(command.queue)) return { kind: 'moving' };",
    replace: '',
    runsMax: 100,
  },
  {
    name: 'held-publishes-not-sent',
    breaks: 'publishes that a node has held during a move or a change of partitions are never sent (R33, R34)',
    file: 'src/cluster/node-session/queue-holds.ts',
    find: 'for (const publish of publishes) this.#forward(publish);',
    replace: 'for (const publish of publishes.slice(1)) this.#forward(publish);',
    runsMax: 20,
  },
  {
    name: 'end-of-part-not-told',
    breaks: 'a shard does not hear that the one that the queue has left has no more messages (R33)',
    file: 'src/cluster/metadata/queue-mover.ts',
    find: 'if (left === undefined || told?.text !== text) {',
    replace: 'if (left !== undefined && told?.text !== text) {',
    runsMax: 20,
  },
];
