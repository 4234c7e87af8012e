import { expect, it } from 'vitest';
import { SeededRandom } from '../../../src/lib/random.ts';
import { NEWEST_VERSION, OLDEST_VERSION } from '../../../src/lib/versions.ts';
import { table, text } from '../../harness/broker/metadata.ts';
import { TINY_BUNDLES } from '../../harness/cluster/tiny-bundles.ts';
import { seeds } from '../../harness/runs.ts';
import { withFewEntries } from './disasters.ts';
import { Faults } from './faults.ts';
import { SITE, untilFollowed } from './operator.ts';
import { type ShellClient, ShellCluster } from './shell-cluster.ts';
import { Auditor } from './workload/auditor.ts';
import { Slots } from './workload/slots.ts';
import { Worker, type WorkerContext } from './workload/worker.ts';

const FAULTS = 8;
const STEP_MS = 50;
const REQUEST = { consumer: 1, tag: '', autoAck: false, exclusive: false, arguments: new Map(), window: 8 };
const SOURCES = { events: 'events', jobs: 'amq.history.jobs' };

/** Publishes to a queue, and reads its stream or history. After a lost connection, it continues at the next offset. */
class Reader extends Worker {
  readonly queue: keyof typeof SOURCES;
  readonly bodies: string[] = [];
  readonly confirmed: string[] = [];
  readonly #name: string;
  readonly #sent = new Map<number | string, string>();
  #count = 0;
  #isConsuming = false;
  isPublishing = true;

  constructor(name: string, queue: keyof typeof SOURCES, context: WorkerContext) {
    super(context);
    this.#name = name;
    this.queue = queue;
  }

  protected override connected(client: ShellClient): void {
    this.#isConsuming = false;
    client.onDelivery = ({ body }) => this.bodies.push(body);
    client.onDecided = number => {
      if (this.client === client && client.confirmedNumbers.has(number)) this.confirmed.push(this.#sent.get(number)!);
    };
  }

  protected work(client: ShellClient): void {
    if (!this.#isConsuming) void this.#consume(client);
    for (const received of client.received.splice(0, this.random.integer(0, 10))) client.settle(received);
    if (!this.isPublishing || !client.connection.mayPublish || this.random.next() < 0.5) return;
    const body = `${this.#name} ${++this.#count}`;
    this.#sent.set(client.publish(this.queue, body), body);
  }

  async #consume(client: ShellClient): Promise<void> {
    this.#isConsuming = true;
    const start = { from: 'offset', offset: this.bodies.length } as const;
    if (!(await client.session.consume({ ...REQUEST, queue: SOURCES[this.queue], start })).ok) this.close(client);
  }
}

it.each(seeds(5))(
  'readers get each message once and in order during faults, an upgrade and bundling, and from a standby, with seed %i',
  async seed => {
    const random = new SeededRandom(seed);
    const finishUpgradeAfterMs = random.integer(1_000, 4_000);
    const cluster = await ShellCluster.formed({
      seed,
      version: OLDEST_VERSION,
      change: options => ({ ...withFewEntries(options), finishUpgradeAfterMs, bundles: TINY_BUNDLES }),
    });
    const { world } = cluster;
    const client = await cluster.client('node-0');
    await client.declare('events', { arguments: table({ 'x-queue-type': text('stream') }) });
    await client.declare('jobs', { arguments: table({ 'x-history-max-age': text('7D') }) });
    const context = { cluster, slots: new Slots(cluster), auditor: new Auditor(), random };
    const readers = (['events', 'events', 'jobs', 'jobs'] as const).map(
      (queue, i) => new Reader(`r${i}`, queue, context),
    );
    let isWorking = true;
    const work = (): void => {
      if (!isWorking) return;
      for (const reader of readers) reader.step();
      world.schedule(STEP_MS, work);
    };
    work();
    const faults = new Faults(cluster, context.slots, random.fork('faults'));
    await world.run(2_000);
    for (let i = 0; i < FAULTS; i++) {
      await world.run(random.integer(20, 2_000));
      faults.next();
    }
    faults.end(undefined);
    await cluster.allReady();
    await world.until('the upgrade is finished', () =>
      cluster.running().every(node => node.cluster?.nodeSession?.version === NEWEST_VERSION),
    );
    cluster.follow(SITE);
    await untilFollowed(cluster);
    for (const reader of readers) reader.isPublishing = false;
    for (const queue of Object.keys(SOURCES)) {
      const [one, other] = readers.filter(reader => reader.queue === queue) as [Reader, Reader];
      const hasAll = () => [...one.confirmed, ...other.confirmed].every(body => one.bodies.includes(body));
      await world.until(`all of ${queue} is read`, () => one.bodies.length === other.bodies.length && hasAll());
      expect(one.confirmed.length).toBeGreaterThan(10);
      expect(other.bodies).toEqual([...new Set(one.bodies)]);
      expect(one.bodies.filter(body => one.confirmed.includes(body))).toEqual(one.confirmed);
    }
    isWorking = false;
    await untilFollowed(cluster);
    const views = [...cluster.node(SITE).cluster!.replicas.shards()].flatMap(({ machine }) =>
      [...machine.largeStreams(0)].map(id => machine.streamView(id)!),
    );
    expect(views.filter(view => view.bundleAt(0)).length).toBeGreaterThanOrEqual(2);
    for (const name of [...cluster.names, SITE]) cluster.kill(name);
    await cluster.failOver(SITE);
    cluster.start(SITE);
    await cluster.allReady();
    for (const { queue, bodies } of [readers[0]!, readers[2]!]) {
      const late = await cluster.client(SITE);
      void late.session.consume({
        ...REQUEST,
        window: bodies.length,
        queue: SOURCES[queue],
        start: { from: 'first' },
      });
      await world.until(`all of ${queue} is read again`, () => late.received.length === bodies.length);
      expect(late.bodies).toEqual(bodies);
    }
  },
);
