import type { AccessControl } from '../../broker/access/access-control.ts';
import { ACCESS_RECORDS } from '../../broker/access/access-records.ts';
import { parameterLayout } from '../../broker/policies/parameter-records.ts';
import type { Parameters } from '../../broker/policies/parameters.ts';
import type {
  BindingRecord,
  ExchangeRecord,
  QueueRecord,
  TopologyChange,
} from '../../broker/records/topology-records.ts';
import type { Topology } from '../../broker/topology/topology.ts';
import { assert } from '../../lib/assert.ts';
import { ByteReader, type ByteWriter } from '../../lib/bytes.ts';
import { type NodeId, nodeId, queueId } from '../../lib/ids.ts';
import { knownVersion, VERSIONS } from '../../lib/versions.ts';
import { PageTracker, StatePage } from '../../queue/pages/checkpoint-pages.ts';
import type { CheckpointCut, CheckpointScope, Page, PageKey } from '../../raft/checkpoint.ts';
import { KnownRequests } from './known-requests.ts';
import { MemberList } from './member-list.ts';
import { exchangeLayout, readBinding, readQueue, writeBinding, writeQueue } from './record-codec.ts';
import { ShardMap } from './shard-map.ts';
import { NO_SWITCHOVERS, type Switchovers, switchoversLayout } from './switchovers.ts';

/** The contents of a page of group 0's state. Stored, so numbers must never change. */
const MetadataPageKind = {
  cluster: 1,
  members: 2,
  shards: 3,
  vhosts: 4,
  exchanges: 5,
  queues: 6,
  bindings: 7,
  /** The requests of one node; the page's number is the node's id. */
  requests: 8,
  /** Users, vhosts and permissions whose keys have the same hash bucket; the page's number is the bucket. */
  access: 9,
  /** Parameters whose keys have the same hash bucket; the page's number is the bucket. */
  parameters: 10,
} as const;
type Kind = (typeof MetadataPageKind)[keyof typeof MetadataPageKind];

/** The number of exchanges, queues or bindings on one page, by id, so that a declaration changes one page of its kind. */
const RECORDS_PER_PAGE = 64;

export interface MetadataState {
  /** The version of the cluster's machines: see `VERSIONS`. */
  version: number;
  /** Empty until the cluster is formed. */
  clusterId: string;
  switchovers: Switchovers;
  readonly members: MemberList;
  readonly shards: ShardMap;
  readonly topology: Topology;
  readonly access: AccessControl;
  readonly parameters: Parameters;
  readonly requests: KnownRequests;
}

export const emptyState = (topology: Topology, access: AccessControl, parameters: Parameters): MetadataState => ({
  version: VERSIONS.first,
  clusterId: '',
  switchovers: NO_SWITCHOVERS,
  members: new MemberList(),
  shards: new ShardMap(),
  topology,
  access,
  parameters,
  requests: new KnownRequests(),
});

class EncodedPage extends StatePage {
  readonly pageKey: PageKey;
  readonly #encode: (out: ByteWriter) => void;

  constructor(kind: Kind, number: number, encode: (out: ByteWriter) => void) {
    super();
    this.pageKey = { space: 0, kind, number };
    this.#encode = encode;
  }

  encode(out: ByteWriter): void {
    this.#encode(out);
  }
}

/** A page of records, and the number of records that still exist. */
interface RecordPage {
  readonly page: StatePage;
  count: number;
}

type RecordKind = 'exchanges' | 'queues' | 'bindings';

/**
 * Divides the state of group 0 into pages, and remembers which of them changed (R14). Callers announce each change before they make it. A
 * page of records exists from its first id until all its ids were assigned and all its records are gone.
 */
export class MetadataPages {
  readonly #state: MetadataState;
  readonly #tracker = new PageTracker();
  readonly #single: ReadonlyMap<Kind, StatePage>;
  readonly #requests = new Map<NodeId, StatePage>();
  readonly #access = new Map<number, StatePage>();
  readonly #parameters = new Map<number, StatePage>();
  readonly #records: Readonly<Record<RecordKind, Map<number, RecordPage>>> = {
    exchanges: new Map(),
    queues: new Map(),
    bindings: new Map(),
  };

  constructor(state: MetadataState) {
    this.#state = state;
    const single = (kind: Kind, encode: (out: ByteWriter) => void): [Kind, StatePage] => [
      kind,
      new EncodedPage(kind, 0, encode),
    ];
    this.#single = new Map([
      single(MetadataPageKind.cluster, out => this.#encodeCluster(out)),
      single(MetadataPageKind.members, out => state.members.encode(out)),
      single(MetadataPageKind.shards, out => state.shards.encode(out)),
      single(MetadataPageKind.vhosts, out => encodeVhosts(out, state)),
    ]);
  }

  /** Called instead of `restore` for an empty state, which has no checkpoint yet. */
  begin(): void {
    for (const page of this.#single.values()) this.#tracker.touch(page);
  }

  cut(scope: CheckpointScope): CheckpointCut {
    return this.#tracker.open(scope, () => this.#allPages());
  }

  /** Called before the cluster's id, the members or the shard map change. */
  beforeClusterChange(kind: 'cluster' | 'members' | 'shards'): void {
    this.#tracker.touch(this.#single.get(MetadataPageKind[kind])!);
  }

  beforeSessionChange(node: NodeId): void {
    this.#tracker.touch(this.#sessionPage(node));
  }

  beforeAccessChange(bucket: number): void {
    this.#tracker.touch(this.#accessPage(bucket));
  }

  beforeParameterChange(bucket: number): void {
    this.#tracker.touch(this.#parameterPage(bucket));
  }

  beforePolicyChange(): void {
    this.#tracker.touch(this.#single.get(MetadataPageKind.vhosts)!);
  }

  beforeTopologyChange(change: TopologyChange): void {
    switch (change.kind) {
      case 'vhost-declared':
      case 'vhost-removed':
        this.#tracker.touch(this.#single.get(MetadataPageKind.vhosts)!);
        break;
      case 'exchange-declared':
        this.#beforeAdded('exchanges', change.exchange.id);
        break;
      case 'exchange-removed':
        this.#beforeRemoved('exchanges', change.exchange.id, this.#state.topology.counters.nextExchange);
        break;
      case 'queue-declared':
        this.#beforeAdded('queues', change.queue.id);
        break;
      case 'queue-changed':
        // New partitions need ids, and the counters are on the page of the cluster.
        this.beforeClusterChange('cluster');
        this.#tracker.touch(this.#recordPage('queues', Math.floor(change.queue.id / RECORDS_PER_PAGE)).page);
        break;
      case 'queue-removed':
        this.#beforeRemoved('queues', change.queue.id, this.#state.topology.counters.nextQueue);
        break;
      case 'bound':
        this.#beforeAdded('bindings', change.binding.id);
        break;
      case 'unbound':
        this.#beforeRemoved('bindings', change.binding.id, this.#state.topology.counters.nextBinding);
        break;
    }
  }

  /** Fills the empty state from the pages of one checkpoint, in any order. */
  restore(pages: readonly Page[]): void {
    const { topology, members, shards, requests, parameters } = this.#state;
    const readers = new Map<number, ByteReader>();
    const records: { exchanges: ExchangeRecord[]; queues: QueueRecord[]; bindings: BindingRecord[] } = {
      exchanges: [],
      queues: [],
      bindings: [],
    };
    const present = pages.filter(page => page.bytes !== undefined);
    for (const { key, bytes } of present.sort((a, b) => a.key.number - b.key.number)) {
      const reader = new ByteReader(bytes!);
      if (key.kind === MetadataPageKind.exchanges)
        this.#readRecords(key, reader, records.exchanges, exchangeLayout.read);
      else if (key.kind === MetadataPageKind.queues) this.#readRecords(key, reader, records.queues, readQueue);
      else if (key.kind === MetadataPageKind.bindings) this.#readRecords(key, reader, records.bindings, readBinding);
      else if (key.kind === MetadataPageKind.access) this.#readAccess(key, reader);
      else if (key.kind === MetadataPageKind.parameters) this.#readParameters(key, reader);
      else if (key.kind === MetadataPageKind.requests) requests.restore(this.#restoredRequests(key), reader);
      else readers.set(key.kind, reader);
    }
    const single = (kind: Kind): ByteReader => {
      const reader = readers.get(kind);
      assert(reader !== undefined, () => `a checkpoint of group 0 without its page of kind ${kind}`);
      this.#tracker.restored(this.#single.get(kind)!);
      return reader;
    };
    members.restore(single(MetadataPageKind.members));
    shards.restore(single(MetadataPageKind.shards));
    const vhosts = single(MetadataPageKind.vhosts);
    const counters = this.#readCluster(single(MetadataPageKind.cluster));
    const vhostNames = Array.from({ length: vhosts.u32() }, () => vhosts.string());
    readRevisions(vhosts, parameters);
    topology.restore({ vhosts: vhostNames, ...records, counters });
  }

  #encodeCluster(out: ByteWriter): void {
    const { nextExchange, nextQueue, nextBinding } = this.#state.topology.counters;
    out.u16(this.#state.version);
    out.string(this.#state.clusterId);
    out.u48(nextQueue);
    out.u48(nextExchange);
    out.u48(nextBinding);
    // Earlier releases know no switchovers.
    const { switchovers } = this.#state;
    if (switchovers.current !== undefined || switchovers.revoked.length > 0) switchoversLayout.write(out, switchovers);
  }

  #readCluster(reader: ByteReader): Topology['counters'] {
    this.#state.version = knownVersion(reader.u16());
    this.#state.clusterId = reader.string();
    const counters = { nextQueue: queueId(reader.u48()), nextExchange: reader.u48(), nextBinding: reader.u48() };
    if (reader.remaining > 0) this.#state.switchovers = switchoversLayout.read(reader);
    return counters;
  }

  *#allPages(): Iterable<StatePage> {
    yield* this.#single.values();
    yield* this.#requests.values();
    yield* this.#access.values();
    yield* this.#parameters.values();
    for (const pages of Object.values(this.#records)) for (const { page } of pages.values()) yield page;
  }

  #beforeAdded(kind: RecordKind, id: number): void {
    // The counters are on the page of the cluster.
    this.beforeClusterChange('cluster');
    const record = this.#recordPage(kind, Math.floor(id / RECORDS_PER_PAGE));
    this.#tracker.touch(record.page);
    record.count++;
  }

  #beforeRemoved(kind: RecordKind, id: number, nextId: number): void {
    const number = Math.floor(id / RECORDS_PER_PAGE);
    const record = this.#recordPage(kind, number);
    this.#tracker.touch(record.page);
    record.count--;
    if (record.count > 0 || nextId < (number + 1) * RECORDS_PER_PAGE) return;
    this.#tracker.remove(record.page);
    this.#records[kind].delete(number);
  }

  #recordPage(kind: RecordKind, number: number): RecordPage {
    return this.#records[kind].getOrInsertComputed(number, () => {
      assert(number < 2 ** 32, () => `too many ${kind} were declared`);
      const encode = (out: ByteWriter) => this.#encodeRecords(kind, number, out);
      return { page: new EncodedPage(MetadataPageKind[kind], number, encode), count: 0 };
    });
  }

  #encodeRecords(kind: RecordKind, number: number, out: ByteWriter): void {
    const { topology } = this.#state;
    for (let id = number * RECORDS_PER_PAGE; id < (number + 1) * RECORDS_PER_PAGE; id++) {
      if (kind === 'exchanges') writeIfPresent(out, topology.exchangeById(id), exchangeLayout.write);
      else if (kind === 'queues') {
        const queue = topology.queueById(queueId(id));
        if (queue?.partOf === undefined) writeIfPresent(out, queue, writeQueue);
      } else writeIfPresent(out, topology.bindingById(id), writeBinding);
    }
  }

  #readRecords<T>(key: PageKey, reader: ByteReader, into: T[], read: (reader: ByteReader) => T): void {
    const kind = KIND_NAMES[key.kind as keyof typeof KIND_NAMES];
    const record = this.#recordPage(kind, key.number);
    this.#tracker.restored(record.page);
    while (reader.remaining > 0) {
      into.push(read(reader));
      record.count++;
    }
  }

  #restoredRequests(key: PageKey): NodeId {
    const node = nodeId(key.number);
    this.#tracker.restored(this.#sessionPage(node));
    return node;
  }

  #readAccess(key: PageKey, reader: ByteReader): void {
    this.#tracker.restored(this.#accessPage(key.number));
    while (reader.remaining > 0) this.#state.access.restore(ACCESS_RECORDS.read(reader));
  }

  #accessPage(bucket: number): StatePage {
    const encode = (out: ByteWriter): void => {
      for (const record of this.#state.access.inBucket(bucket)) ACCESS_RECORDS.write(out, record);
    };
    return this.#access.getOrInsertComputed(bucket, () => new EncodedPage(MetadataPageKind.access, bucket, encode));
  }

  #readParameters(key: PageKey, reader: ByteReader): void {
    this.#tracker.restored(this.#parameterPage(key.number));
    while (reader.remaining > 0) this.#state.parameters.restore(parameterLayout.read(reader));
  }

  #parameterPage(bucket: number): StatePage {
    const encode = (out: ByteWriter): void => {
      for (const parameter of this.#state.parameters.inBucket(bucket)) parameterLayout.write(out, parameter);
    };
    return this.#parameters.getOrInsertComputed(
      bucket,
      () => new EncodedPage(MetadataPageKind.parameters, bucket, encode),
    );
  }

  #sessionPage(node: NodeId): StatePage {
    const encode = (out: ByteWriter): void => this.#state.requests.encode(out, node);
    return this.#requests.getOrInsertComputed(node, () => new EncodedPage(MetadataPageKind.requests, node, encode));
  }
}

const KIND_NAMES = {
  [MetadataPageKind.exchanges]: 'exchanges',
  [MetadataPageKind.queues]: 'queues',
  [MetadataPageKind.bindings]: 'bindings',
} as const satisfies Record<number, RecordKind>;

/** Stands for the revision of a vhost, which is never stored as 0, if the name and the revision of a job queue follow. */
const OF_JOB_QUEUE = 0;

function readRevisions(from: ByteReader, parameters: Parameters): void {
  while (from.remaining > 0) {
    const [vhost, revision] = [from.string(), from.u48()];
    if (revision === OF_JOB_QUEUE) parameters.restoreRevision({ vhost, name: from.string() }, from.u48());
    else parameters.restoreRevision({ vhost }, revision);
  }
}

/** Writes the names of all vhosts, then the revisions of vhosts and job queues, each after the name of its vhost. */
function encodeVhosts(out: ByteWriter, { topology, parameters }: MetadataState): void {
  const vhosts = topology.vhosts();
  out.u32(vhosts.length);
  for (const vhost of vhosts) out.string(vhost);
  for (const vhost of vhosts) {
    for (const [name, own] of parameters.jobRevisionsIn(vhost)) {
      out.string(vhost);
      out.u48(OF_JOB_QUEUE);
      out.string(name);
      out.u48(own);
    }
    const revision = parameters.revisionOf({ vhost });
    if (revision === 0) continue;
    out.string(vhost);
    out.u48(revision);
  }
}

function writeIfPresent<T>(out: ByteWriter, record: T | undefined, write: (out: ByteWriter, record: T) => void): void {
  if (record !== undefined) write(out, record);
}
