import { beforeEach, describe, expect, it, vi } from 'vitest';
import { utf8Decode, utf8Encode } from '../../../../src/lib/bytes.ts';
import { SeededRandom } from '../../../../src/lib/random.ts';
import { FrameKind } from '../../../../src/replication/transport/frames.ts';
import { LinkController } from '../../../../src/replication/transport/link-controller.ts';
import type { Lane, NodeIdentity, PeerLink } from '../../../../src/replication/transport/transport.ts';
import { RecordingListener } from '../../../harness/cluster/recording-listener.ts';
import { expectToReach } from '../../../harness/expect-to-reach.ts';
import { ManualClock } from '../../../harness/manual-clock.ts';

const TICK_MS = 500;
const RAFT = FrameKind.raft;

interface Node {
  readonly name: string;
  readonly listener: RecordingListener;
  readonly controller: LinkController;
}

/** Frames arrive in the order in which they were sent, when the test says so, unless they are lost. */
class Wires {
  readonly clock = new ManualClock();
  readonly #waiting: (() => void)[] = [];
  /** Whether a frame gets through. */
  carries: (from: string, to: string, kind: number, lane: Lane) => boolean = () => true;

  node(name: string): Node {
    const listener = new RecordingListener(() => identityOf(name));
    const options = { nodeName: name, tickMs: TICK_MS, silentTicks: 3, missingTicks: 2, wholeTicks: 20 };
    const random = new SeededRandom(name.charCodeAt(0));
    return { name, listener, controller: new LinkController(options, { listener, clock: this.clock, random }) };
  }

  join(a: Node, b: Node): void {
    const ends = new Map<Node, PeerLink>();
    for (const [from, to] of [
      [a, b],
      [b, a],
    ] as const) {
      let isOpen = true;
      ends.set(from, {
        peer: identityOf(to.name),
        get isOpen() {
          return isOpen;
        },
        send: (lane, kind, group, payload, more = []) => {
          if (!isOpen || !this.carries(from.name, to.name, kind, lane)) return;
          const bytes = Uint8Array.from(Buffer.concat([payload, ...more]));
          this.#waiting.push(() => to.controller.received(ends.get(to)!, lane, kind, group, bytes));
        },
        queuedBytes: () => 0,
        end: () => {
          isOpen = false;
        },
      });
    }
    for (const [node, link] of ends) node.controller.connected(link);
    this.deliver();
  }

  deliver(): void {
    for (const arrive of this.#waiting) arrive();
    this.#waiting.length = 0;
  }

  run(ms: number): void {
    for (let passedMs = 0; passedMs < ms; passedMs += TICK_MS) {
      this.clock.advance(TICK_MS);
      this.deliver();
    }
  }
}

const identityOf = (nodeName: string): NodeIdentity => ({
  nodeName,
  directoryId: `of ${nodeName}`,
  clusterName: 'warren',
  clusterId: 'id',
  nodeId: undefined,
  incarnation: undefined,
  isDirectoryEmpty: false,
  newestVersion: 1,
  wallMs: 0,
  address: `${nodeName}:1`,
  clusterState: new Uint8Array(0),
});

/** The link to `peer` that the cluster layer of a node would use now. */
function linkOf(node: Node, peer: string): PeerLink | undefined {
  let link: PeerLink | undefined;
  for (const happening of node.listener.happenings) {
    if (happening.what === 'connected' && happening.link.peer.nodeName === peer) link = happening.link;
    if (happening.what === 'disconnected' && happening.link === link) link = undefined;
  }
  return link;
}

let wires: Wires;
let [a, b, c]: Node[] = [];

beforeEach(() => {
  wires = new Wires();
  [a, b, c] = ['a', 'b', 'c'].map(name => wires.node(name));
  wires.join(a!, b!);
  wires.join(a!, c!);
  wires.join(b!, c!);
});

const cut = (from: string, to: string): boolean => `${from}${to}` === 'ab' || `${from}${to}` === 'ba';

describe('links to nodes that a third one hears', () => {
  it.each([FrameKind.hears, FrameKind.relayed])('ends a link on which a frame of kind %i ends too early', kind => {
    const listener = new RecordingListener(() => identityOf('a'));
    const options = { nodeName: 'a', tickMs: TICK_MS, silentTicks: 3, missingTicks: 2, wholeTicks: 20 };
    const controller = new LinkController(options, { listener, clock: new ManualClock(), random: new SeededRandom(1) });
    const end = vi.fn();
    const link = { peer: identityOf('b'), isOpen: true, send: () => {}, queuedBytes: () => 0, end };
    controller.connected(link);
    controller.received(link, 'control', kind, 0, Uint8Array.of(0));
    expect(end).toHaveBeenCalledWith(`a frame of kind ${kind} ended too early`);
  });

  it('carry frames of each lane in order, of the size that they have', () => {
    wires.carries = (from, to) => !cut(from, to);
    wires.run(3_000);
    const link = linkOf(a!, 'b')!;
    expect([link.over, linkOf(b!, 'a')!.over]).toEqual(['c', 'c']);
    for (const lane of ['control', 'log', 'clients'] as const) {
      for (const text of ['one', 'two', '']) link.send(lane, RAFT, 7, utf8Encode(text), [utf8Encode('!')]);
    }
    expect(link.queuedBytes('log')).toBe(9);
    wires.deliver();
    for (const lane of ['control', 'log', 'clients'] as const) {
      const frames = b!.listener.frames(lane).filter(({ group }) => group === 7);
      expect(frames.map(({ kind, payload }) => [kind, utf8Decode(payload)])).toEqual([
        [RAFT, 'one!'],
        [RAFT, 'two!'],
        [RAFT, '!'],
      ]);
    }
    wires.run(TICK_MS);
    expect(link.queuedBytes('log')).toBe(0);
  });

  it('end when a frame was lost on the way, and are opened again', () => {
    expectToReach('links.silent', 'relay.linked', 'relay.gap');
    wires.carries = (from, to) => !cut(from, to);
    wires.run(3_000);
    const [first, other] = [linkOf(a!, 'b')!, linkOf(b!, 'a')!];
    wires.carries = (from, to, _, lane) => !cut(from, to) && !(from === 'c' && to === 'b' && lane === 'log');
    first.send('log', RAFT, 7, utf8Encode('lost'));
    wires.deliver();
    wires.carries = (from, to) => !cut(from, to);
    first.send('log', RAFT, 7, utf8Encode('behind it'));
    wires.deliver();
    wires.deliver();
    expect(b!.listener.frames('log')).toEqual([]);
    expect([first.isOpen, other.isOpen]).toEqual([false, false]);
    wires.run(2_000);
    expect([linkOf(a!, 'b')?.isOpen, linkOf(b!, 'a')?.isOpen]).toEqual([true, true]);
  });

  it('are given up when more is under way than the other end takes', () => {
    wires.carries = (from, to) => !cut(from, to);
    wires.run(3_000);
    const link = linkOf(a!, 'b')!;
    for (let i = 0; i < 3; i++) link.send('control', RAFT, 7, new Uint8Array(1024 * 1024));
    wires.run(TICK_MS);
    expect(link.isOpen).toBe(false);
  });

  it('are not opened to a node that no other one hears any more', () => {
    expectToReach('relay.not-carried');
    wires.carries = (from, to) => from !== 'b' && to !== 'b';
    wires.run(10_000);
    expect([linkOf(a!, 'b'), linkOf(c!, 'b'), linkOf(b!, 'a')]).toEqual([undefined, undefined, undefined]);
  });
});

it('a node that says other things, but is too busy to say whom it hears, is not taken for dead', () => {
  wires.run(1_000);
  const link = linkOf(a!, 'b')!;
  wires.carries = (from, to, kind) => from !== 'b' || to !== 'a' || kind !== FrameKind.hears;
  const hear = (lane: Lane): void => {
    for (let second = 0; second < 10; second++) {
      a!.controller.receivedAll(link, lane, 100);
      wires.run(1_000);
    }
  };
  hear('control');
  expect(link.isOpen).toBe(true);
  // Bulk may flow while the rest is stuck.
  hear('log');
  expect(link.isOpen).toBe(false);
});

it('a node of an earlier release, which never says whom it hears, is not taken for dead', () => {
  const old = wires.node('old');
  wires.carries = (from, _, kind) => from !== 'old' || kind !== FrameKind.hears;
  wires.join(a!, old);
  wires.run(60_000);
  expect(linkOf(a!, 'old')?.isOpen).toBe(true);
});

describe('a process at whose address nothing listens', () => {
  const gone = (node: Node): string[] => node.listener.all('process-gone').map(({ nodeName }) => nodeName);

  it('is gone when no node hears it, and only then', () => {
    a!.controller.disconnected(linkOf(a!, 'b')!, 'reset');
    a!.controller.processGone('b');
    wires.deliver();
    expect(gone(a!)).toEqual([]);
    c!.controller.disconnected(linkOf(c!, 'b')!, 'reset');
    wires.deliver();
    expect(gone(a!)).toEqual(['b']);
  });

  it('lives if it is linked again', () => {
    a!.controller.disconnected(linkOf(a!, 'b')!, 'reset');
    a!.controller.processGone('b');
    wires.join(a!, b!);
    c!.controller.disconnected(linkOf(c!, 'b')!, 'reset');
    wires.deliver();
    expect(gone(a!)).toEqual([]);
  });
});
