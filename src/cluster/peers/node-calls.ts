import { parseJson } from '../../broker/policies/json-value.ts';
import type { QueueHome } from '../../broker/records/topology-records.ts';
import { ByteReader, ByteWriter, utf8Decode, utf8Encode } from '../../lib/bytes.ts';
import type { Clock } from '../../lib/clock.ts';
import type { NodeId } from '../../lib/ids.ts';
import type { Logger } from '../../lib/logger.ts';
import { FrameKind } from '../../replication/transport/frames.ts';
import type { Peers } from './peers.ts';

/** The maximum size of a call, and of each part of a response, far below the limit of a frame (R8). */
const PART_BYTES = 128 * 1024;
/** The maximum size of a response; larger ones are dropped. */
const TEXT_BYTES_MAX = 16 * 1024 * 1024;
/** The time for a node whose link lasts. The link to a node that is down or frozen ends sooner, and its calls with it. */
const RESPONSE_TIMEOUT_MS = 5_000;
/** The timeout of callers that keep clients or a stop waiting, and can go on without the response. */
export const SHORT_TIMEOUT_MS = 1_000;
/** The maximum number of pending calls to one node; further calls fail at once. */
const PENDING_MAX = 1_000;
/** The only call that a node handles for a standby. It changes nothing, and serves `warren status` there. */
const OF_STANDBYS = 'report';

/** Handles a call. The response must fit into a slice of the event loop (R10), and may be a promise. Undefined: this node cannot respond. */
export type NodeCallHandler = (argument: never) => unknown;

export interface NodeCallsDependencies {
  readonly self: NodeId;
  readonly peers: Pick<Peers, 'nodes' | 'send' | 'link'>;
  /** The node that leads the home of a queue, as far as this node knows it. */
  readonly leaderOf: (home: QueueHome) => NodeId | undefined;
  readonly clock: Pick<Clock, 'after'>;
  readonly logger: Logger;
}

interface Pending {
  readonly parts: Uint8Array[];
  readonly resolve: (response: unknown) => void;
}

/**
 * Requests to one certain node, mostly for operators, with JSON in both directions. Nothing is repeated; a call fails when the link ends,
 * or after its timeout.
 *
 * Frames: u32 call number, u8 whether this is the last part, then text. The text of a call is its name, a line feed, and JSON.
 */
export class NodeCalls {
  readonly #deps: NodeCallsDependencies;
  readonly #handlers = new Map<string, { readonly handle: NodeCallHandler; readonly since: number }>();
  readonly #pending = new Map<NodeId, Map<number, Pending>>();
  #lastCall = 0;

  constructor(deps: NodeCallsDependencies) {
    this.#deps = deps;
  }

  /** `since`: a version of the release that brought the call. Nodes of earlier releases are not asked, because they would log a warning. */
  handle<Argument>(name: string, handle: (argument: Argument) => unknown, since = 0): void {
    this.#handlers.set(name, { handle, since });
  }

  /** Returns undefined if there is no response, or the node cannot respond. A node can also call itself. */
  async call(node: NodeId, name: string, argument: unknown, timeoutMs = RESPONSE_TIMEOUT_MS): Promise<unknown> {
    if (node === this.#deps.self) return this.#handlers.get(name)?.handle(argument as never);
    const pending = this.#pending.getOrInsertComputed(node, () => new Map());
    if (this.isTooEarly(node, name) || pending.size >= PENDING_MAX) return undefined;
    const number = (this.#lastCall % 0xffff_ffff) + 1;
    this.#lastCall = number;
    return new Promise(resolve => {
      const done = (response: unknown): void => {
        cancel();
        pending.delete(number);
        resolve(response);
      };
      const cancel = this.#deps.clock.after(timeoutMs, () => done(undefined));
      pending.set(number, { parts: [], resolve: done });
      const text = utf8Encode(`${name}\n${JSON.stringify(argument)}`);
      if (text.length > PART_BYTES || !this.#send(node, FrameKind.call, number, text)) done(undefined);
    });
  }

  /** Called when the link to a node has ended. Calls and responses on it may be lost. */
  disconnected(node: NodeId): void {
    for (const { resolve } of this.#pending.get(node)?.values() ?? []) resolve(undefined);
    this.#pending.delete(node);
  }

  /** Whether the node is linked to this one, and runs a release that does not know the call. */
  isTooEarly(node: NodeId, name: string): boolean {
    const newestVersion = this.#deps.peers.link(node)?.peer.newestVersion;
    return newestVersion !== undefined && newestVersion < (this.#handlers.get(name)?.since ?? 0);
  }

  leaderOf(home: QueueHome): NodeId | undefined {
    return this.#deps.leaderOf(home);
  }

  /** Asks the leader of a queue, like `call`. */
  async leader<Response>(
    home: QueueHome,
    name: string,
    argument: unknown,
    timeoutMs = RESPONSE_TIMEOUT_MS,
  ): Promise<Response | undefined> {
    const node = this.leaderOf(home);
    return node === undefined
      ? undefined
      : ((await this.call(node, name, argument, timeoutMs)) as Response | undefined);
  }

  /** Asks these nodes, or this one and all that are linked to it, like `call`. */
  all<Response>(
    name: string,
    argument: unknown,
    nodes: Iterable<NodeId> = [this.#deps.self, ...this.#deps.peers.nodes()],
    timeoutMs = RESPONSE_TIMEOUT_MS,
  ): Promise<readonly { node: NodeId; response: Response | undefined }[]> {
    return Promise.all(
      Array.from(nodes, async node => ({
        node,
        response: (await this.call(node, name, argument, timeoutMs)) as Response | undefined,
      })),
    );
  }

  received(from: NodeId, kind: FrameKind, payload: Uint8Array): void {
    const reader = new ByteReader(payload);
    const number = reader.u32();
    const isLast = reader.u8() === 1;
    const part = reader.bytes(reader.remaining);
    if (kind === FrameKind.call) this.#onCall(from, number, part);
    else this.#onResponse(from, number, isLast, part);
  }

  #onCall(from: NodeId, number: number, text: Uint8Array): void {
    const [name, argument] = splitOnce(utf8Decode(text), '\n');
    const handle = this.#handlers.get(name)?.handle;
    const parsed = parseJson(argument);
    const isAllowed = name === OF_STANDBYS || this.#deps.peers.link(from)?.peer.isStandby !== true;
    const response = parsed !== undefined && isAllowed ? handle?.(parsed as never) : undefined;
    if (handle === undefined)
      this.#deps.logger.warn({ peer: from, call: name.slice(0, 40) }, 'unknown request from another node');
    if (!(response instanceof Promise)) {
      this.#respond(from, number, response);
      return;
    }
    response.then(
      value => this.#respond(from, number, value),
      (err: Error) => {
        this.#deps.logger.error({ err, peer: from, call: name }, 'a request from another node failed');
        this.#respond(from, number, undefined);
      },
    );
  }

  #respond(to: NodeId, number: number, response: unknown): void {
    this.#send(to, FrameKind.callAnswer, number, response === undefined ? EMPTY : utf8Encode(JSON.stringify(response)));
  }

  #onResponse(from: NodeId, number: number, isLast: boolean, part: Uint8Array): void {
    const pending = this.#pending.get(from)?.get(number);
    if (pending === undefined) return;
    pending.parts.push(part.slice());
    const bytes = pending.parts.reduce((sum, { length }) => sum + length, 0);
    if (bytes > TEXT_BYTES_MAX) pending.resolve(undefined);
    else if (isLast) pending.resolve(parseJson(utf8Decode(Buffer.concat(pending.parts))));
  }

  #send(node: NodeId, kind: FrameKind, number: number, text: Uint8Array): boolean {
    let isSent = true;
    for (let at = 0; at === 0 || at < text.length; at += PART_BYTES) {
      const part = text.subarray(at, at + PART_BYTES);
      const out = new ByteWriter(part.length + 8);
      out.u32(number);
      out.u8(at + PART_BYTES >= text.length ? 1 : 0);
      out.bytes(part);
      isSent = this.#deps.peers.send(node, 'clients', kind, 0, out.view()) && isSent;
    }
    return isSent;
  }
}

const EMPTY = new Uint8Array(0);

function splitOnce(text: string, separator: string): [string, string] {
  const at = text.indexOf(separator);
  return at === -1 ? [text, ''] : [text.slice(0, at), text.slice(at + 1)];
}
