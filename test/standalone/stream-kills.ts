import { parseArgs } from 'node:util';
import { SeededRandom } from '../../src/lib/random.ts';
import { Code, Key } from '../../src/protocols/stream/spec.ts';
import { data, entry, type Received, type Start, StreamClient } from '../harness/clients/stream-client.ts';
import { atLeast, type Criterion, none, note, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { streamPortOf, withStreamPort } from '../harness/nodes/stream-ports.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { delay, eventually } from '../harness/waiting.ts';

/**
 * A named publisher and a group of two readers use the stream protocol while nodes are killed, one at a time. The publisher repeats all that
 * is not confirmed, so only the stream can prevent doubles. A third client asks for the offset of the group all the time.
 *
 *   npm run long -- stream-kills [--kills 20] [--seed N]
 */
const { values } = parseArgs({
  args: process.argv.slice(2),
  options: { kills: { type: 'string', default: '20' }, seed: { type: 'string', default: '1' } },
});
const KILLS = Number(values.kills);
const random = new SeededRandom(Number(values.seed));
const STREAM = 'kills';
const GROUP = 'readers';
const TICK_MS = 20;
const PER_TICK = 10;
const UNCONFIRMED_MAX = 2_000;
const WAIT = { timeoutMs: 180_000 };

/** The message with offset N has the publishing id and the body N + 1. */
const isMisplaced = ({ offset, body }: Received): boolean => body !== String(offset + 1);

class Load {
  /** All ids up to this one are confirmed. */
  confirmed = 0;
  sent = 0;
  repeated = 0;
  /** The highest offset that a reader has received, and the highest one that QueryOffset has returned. */
  read = -1;
  queried = -1;
  activations = 0;
  readonly faults = { errors: 0, misplaced: 0, skipped: 0, setBack: 0 };
  isPublishing = true;
  isOver = false;
  readonly #cluster: ServerCluster;

  constructor(cluster: ServerCluster) {
    this.#cluster = cluster;
  }

  /** Runs the work with a client of a random node, and again when its connection has ended. */
  async keep(work: (client: StreamClient) => Promise<void>): Promise<void> {
    while (!this.isOver) {
      const node = this.#cluster.nodes[random.integer(0, 2)]!;
      const client = await StreamClient.open(streamPortOf(node)).catch(() => undefined);
      if (client !== undefined) await work(client);
      client?.socket.destroy();
      await delay(100);
    }
  }

  async #whileOpen({ socket }: StreamClient, step: () => unknown): Promise<void> {
    while (!this.isOver && !socket.destroyed) {
      await step();
      await delay(TICK_MS);
    }
  }

  async publish(client: StreamClient): Promise<void> {
    if ((await client.declare(0, STREAM, 'publisher')) !== Code.ok) return;
    this.repeated += this.sent - this.confirmed;
    let last = this.confirmed;
    await this.#whileOpen(client, () => {
      for (const id of client.confirmed.splice(0)) if (id === this.confirmed + 1) this.confirmed = id;
      this.faults.errors += client.errors.splice(0).length;
      if (this.isPublishing && this.sent - this.confirmed < UNCONFIRMED_MAX) this.sent += PER_TICK;
      const ids = Array.from({ length: this.sent - last }, (_, i) => last + 1 + i);
      last = this.sent;
      if (ids.length > 0)
        client.publish(
          0,
          ids.map(id => entry(id, data(String(id)))),
        );
    });
  }

  async #query(client: StreamClient): Promise<number | undefined> {
    const before = this.queried;
    const { code, value } = await client.query(Key.queryOffset, STREAM, GROUP);
    if (code !== Code.ok && code !== Code.noOffset) return undefined;
    const offset = code === Code.ok ? value : -1;
    if (offset < before) this.faults.setBack++;
    this.queried = Math.max(this.queried, offset);
    return offset;
  }

  ask(client: StreamClient): Promise<void> {
    return this.#whileOpen(client, () => this.#query(client));
  }

  async consume(client: StreamClient): Promise<void> {
    const take = (chunk: readonly Received[]): void => {
      this.faults.misplaced += chunk.filter(isMisplaced).length;
      if (chunk[0]!.offset > this.read + 1) this.faults.skipped++;
      this.read = Math.max(this.read, chunk.at(-1)!.offset);
      client.store(STREAM, GROUP, chunk.at(-1)!.offset);
      client.credit(0, 1);
    };
    const update = async (): Promise<Start> => {
      this.activations++;
      const stored = await this.#query(client);
      if (stored === undefined) client.socket.destroy();
      return (stored ?? 0) + 1;
    };
    const properties = { 'single-active-consumer': 'true', name: GROUP };
    if ((await client.subscribe(0, STREAM, { take, update }, { credit: 10, properties })) !== Code.ok) return;
    await this.#whileOpen(client, () => {});
  }
}

await runAcceptance(`${KILLS} kills under the stream protocol, seed ${values.seed}`, async () => {
  const cluster = await ServerCluster.start({ configuration: withStreamPort });
  const load = new Load(cluster);
  try {
    return await kill(cluster, load);
  } finally {
    load.isOver = true;
    await cluster.stop();
  }
});

async function kill(cluster: ServerCluster, load: Load): Promise<Criterion[]> {
  const open = (): Promise<StreamClient> => StreamClient.open(streamPortOf(cluster.nodes[0]!));
  await (await open()).create(STREAM);
  void load.keep(client => load.publish(client));
  void load.keep(client => load.ask(client));
  for (const _ of [1, 2]) void load.keep(client => load.consume(client));
  const goesOn = (): Promise<unknown> => {
    const { sent } = load;
    return eventually('the group to store a later offset', () => load.queried > sent, WAIT);
  };
  for (let round = 1; round <= KILLS; round++) {
    await goesOn();
    const { name } = cluster.nodes[random.integer(0, 2)]!;
    await cluster.stopNode(name);
    // Half of the nodes return before their lease has ended.
    if (random.next() < 0.5) await goesOn();
    await cluster.revive(name);
    await cluster.serving(name, WAIT.timeoutMs);
    progress(`${round}: ${name} was killed; ${load.confirmed} messages are confirmed`);
  }
  load.isPublishing = false;
  await eventually(
    'the last confirm and offset',
    () => load.confirmed === load.sent && load.queried >= load.sent - 1,
    WAIT,
  );

  // The group must not count the message that marks the end.
  const { misplaced } = load.faults;
  const [client, stored] = [await open(), [] as Received[]];
  await client.subscribe(0, STREAM, { take: chunk => stored.push(...chunk) }, { credit: 65_535 });
  await client.declare(0, STREAM);
  client.publish(0, [entry(1, data('end'))]);
  await eventually('the whole stream', () => stored.at(-1)?.body === 'end', WAIT);
  stored.pop();
  return [
    atLeast('confirmed messages', load.confirmed, 1),
    note('messages that the publisher has repeated', load.repeated),
    note('activations of a reader', load.activations),
    none('messages more or fewer in the stream than confirmed', Math.abs(stored.length - load.confirmed)),
    none('messages at another offset than their id says', stored.filter(isMisplaced).length + misplaced),
    none('publishes with an error', load.faults.errors),
    none('gaps in the messages of the group', load.faults.skipped),
    none('offsets below one that QueryOffset had returned', load.faults.setBack),
  ];
}
