import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import { create, fromBinary, toBinary } from '@bufbuild/protobuf';
import {
  type Challenge,
  type HandshakeMessage,
  HandshakeMessageSchema,
  type Hello,
  HelloSchema,
} from '../../gen/node_pb.ts';
import { assert } from '../../lib/assert.ts';
import { attempt } from '../../lib/attempt.ts';
import { incarnation, nodeId } from '../../lib/ids.ts';
import { VERSIONS } from '../../lib/versions.ts';
import { CLUSTER_STATE_BYTES_MAX, type LinkDecision, type NodeIdentity } from './transport.ts';

/** The versions of the envelope format that this release supports. */
export const PROTOCOL_MIN = 1;
export const PROTOCOL_MAX = 1;

const NONCE_BYTES = 32;
type Step = HandshakeMessage['step'];
type Role = 'caller' | 'called';

export interface HandshakeOptions {
  readonly secret: string;
  /** Two nodes link if they have one secret in common. Empty or undefined for none. */
  readonly secondSecret?: string | undefined;
  readonly identity: NodeIdentity;
  readonly decide: (peer: NodeIdentity) => LinkDecision;
}

/** The result of one side. `token` identifies the future link; only the two nodes can compute it. */
export type HandshakeOutcome =
  | { readonly done: 'agreed'; readonly peer: NodeIdentity; readonly token: string; readonly openLanes: boolean }
  | {
      readonly done: 'refused';
      readonly peer: string | undefined;
      readonly reason: string;
      /** A peer that has proved the secret says that this node must never use its data directory again. */
      readonly isFinal: boolean;
    };

export interface HandshakeProgress {
  readonly reply: Uint8Array | undefined;
  readonly outcome: HandshakeOutcome | undefined;
}

/**
 * The calling side. Challenge and response cover both hellos: the secret is never sent, and each side must prove that it has the
 * secret before it learns the other's decision. The called node proves each of its secrets, and the caller answers with a common one.
 *
 *     caller                               called
 *       hello(nonce)              ->
 *                                 <-       challenge(hello(nonce), proof)
 *       proof                     ->
 *                                 <-       verdict
 */
export class CallerHandshake {
  readonly #options: HandshakeOptions;
  readonly #expectedName: string;
  readonly #address: string;
  readonly #ownHello: Uint8Array;
  #agreed: { readonly peer: NodeIdentity; readonly token: string } | undefined;
  /** The name that the called node has given itself. Undefined: it has given none. */
  calledName: string | undefined;

  /** @param expectedName the configured name of the node at `address`. */
  constructor(options: HandshakeOptions, expectedName: string, address: string) {
    this.#options = options;
    this.#expectedName = expectedName;
    this.#address = address;
    this.#ownHello = encodeHello(options.identity);
  }

  start(): Uint8Array {
    return encodeStep({ case: 'hello', value: this.#ownHello });
  }

  receive(message: Uint8Array): HandshakeProgress {
    const step = decodeStep(message);
    if (step?.case === 'refusal') {
      this.calledName ??= step.value.nodeName || undefined;
      const isFinal = step.value.final && this.#agreed !== undefined;
      return fromPeer(this.#expectedName, step.value.reason, isFinal);
    }
    if (step?.case === 'challenge' && this.#agreed === undefined) {
      return this.#onChallenge(step.value);
    }
    if (step?.case === 'verdict' && this.#agreed !== undefined) {
      return {
        reply: undefined,
        outcome: { done: 'agreed', ...this.#agreed, openLanes: step.value.openLanes },
      };
    }
    return refuse(this.#expectedName, NOT_UNDERSTOOD);
  }

  #onChallenge({ hello: helloBytes, proof, secondProof }: Challenge): HandshakeProgress {
    const { identity } = this.#options;
    const hello = decodeHello(helloBytes);
    if (hello === undefined) return refuse(this.#expectedName, NOT_UNDERSTOOD);
    this.calledName = hello.nodeName;
    const misfit = findMismatch(identity, hello, this.#address);
    if (misfit !== undefined) return refuse(this.#expectedName, misfit);
    if (hello.nodeName !== this.#expectedName) {
      return refuse(
        this.#expectedName,
        `the node at ${this.#address} is named '${hello.nodeName}', not '${this.#expectedName}'`,
      );
    }
    const transcript = transcriptOf(this.#ownHello, helloBytes);
    const secret = provedSecret(this.#options, 'called', transcript, [proof, secondProof]);
    if (secret === undefined) return refuse(hello.nodeName, SECRET_DIFFERS);
    const peer = toIdentity(hello);
    const decision = decideOn(peer, this.#options);
    if (!decision.accept) return refuse(hello.nodeName, decision.reason, decision.isFinal);
    this.#agreed = { peer, token: tokenOf(secret, transcript) };
    return {
      reply: encodeStep({
        case: 'proof',
        value: { $typeName: 'warren.node.v1.Proof', proof: prove(secret, 'caller', transcript) },
      }),
      outcome: undefined,
    };
  }
}

/** Returns a reason to refuse a caller that has proved nothing yet. It then learns only the name of this node. */
type EarlyRefusal = (claimed: NodeIdentity) => string | undefined;

/** The called side; see `CallerHandshake`. */
export class CalledHandshake {
  readonly #options: HandshakeOptions;
  readonly #callerAddress: string;
  #hello: Hello | undefined;
  #transcript: Uint8Array | undefined;
  readonly #earlyRefusal: EarlyRefusal | undefined;

  constructor(options: HandshakeOptions, callerAddress: string, earlyRefusal?: EarlyRefusal) {
    this.#earlyRefusal = earlyRefusal;
    this.#options = options;
    this.#callerAddress = callerAddress;
  }

  receive(message: Uint8Array): HandshakeProgress {
    const step = decodeStep(message);
    if (step?.case === 'refusal') return fromPeer(this.#callerName(), step.value.reason);
    if (step?.case === 'hello' && this.#hello === undefined) return this.#onHello(step.value);
    if (step?.case === 'proof' && this.#transcript !== undefined) return this.#onProof(step.value.proof);
    return refuse(this.#callerName(), NOT_UNDERSTOOD);
  }

  #onHello(helloBytes: Uint8Array): HandshakeProgress {
    const { secret, secondSecret, identity } = this.#options;
    const hello = decodeHello(helloBytes);
    if (hello === undefined) return refuse(undefined, NOT_UNDERSTOOD);
    this.#hello = hello;
    const misfit = this.#earlyRefusal?.(toIdentity(hello)) ?? findMismatch(identity, hello, this.#callerAddress);
    if (misfit !== undefined) return refuse(hello.nodeName, misfit, false, identity.nodeName);
    const ownHello = encodeHello(identity);
    this.#transcript = transcriptOf(helloBytes, ownHello);
    return {
      reply: encodeStep({
        case: 'challenge',
        value: {
          $typeName: 'warren.node.v1.Challenge',
          hello: ownHello,
          proof: prove(secret, 'called', this.#transcript),
          secondProof: secondSecret ? prove(secondSecret, 'called', this.#transcript) : new Uint8Array(0),
        },
      }),
      outcome: undefined,
    };
  }

  #onProof(proof: Uint8Array): HandshakeProgress {
    const { identity } = this.#options;
    const hello = this.#hello;
    const transcript = this.#transcript;
    assert(hello !== undefined && transcript !== undefined, 'proof before hello');
    const secret = provedSecret(this.#options, 'caller', transcript, [proof]);
    if (secret === undefined) return refuse(hello.nodeName, SECRET_DIFFERS);
    const peer = toIdentity(hello);
    const decision = decideOn(peer, this.#options);
    if (!decision.accept) return refuse(hello.nodeName, decision.reason, decision.isFinal);
    const openLanes = peer.nodeName < identity.nodeName;
    return {
      reply: encodeStep({ case: 'verdict', value: { $typeName: 'warren.node.v1.Verdict', openLanes } }),
      outcome: { done: 'agreed', peer, token: tokenOf(secret, transcript), openLanes },
    };
  }

  #callerName(): string | undefined {
    return this.#hello?.nodeName;
  }
}

const NOT_UNDERSTOOD = 'the handshake was not understood';
export const SECRET_DIFFERS = 'the shared secret differs';

/** Explains why two nodes cannot belong to one cluster; undefined if they can. */
function findMismatch(own: NodeIdentity, peer: Hello, address: string): string | undefined {
  if (peer.protocolMin > PROTOCOL_MAX || peer.protocolMax < PROTOCOL_MIN) {
    return (
      `node '${peer.nodeName}' speaks node protocol ${peer.protocolMin} to ${peer.protocolMax}, ` +
      `node '${own.nodeName}' ${PROTOCOL_MIN} to ${PROTOCOL_MAX}`
    );
  }
  if (peer.clusterName !== own.clusterName) {
    return `node '${peer.nodeName}' belongs to cluster '${peer.clusterName}', node '${own.nodeName}' to '${own.clusterName}'`;
  }
  if (peer.nodeName === own.nodeName) {
    return peer.directoryId === own.directoryId
      ? `the address ${address} leads node '${own.nodeName}' to itself`
      : `two nodes are named '${own.nodeName}': data directories ${own.directoryId} and ${peer.directoryId}; rename one`;
  }
  return undefined;
}

/** The cluster layer decides first: a node of another cluster may have been recovered from this one. */
export function decideOn(
  peer: NodeIdentity,
  { identity: own, decide }: Pick<HandshakeOptions, 'identity' | 'decide'>,
): LinkDecision {
  const decision = decide(peer);
  const isOfOther = peer.clusterId !== undefined && own.clusterId !== undefined && peer.clusterId !== own.clusterId;
  if (!decision.accept || decision.isTheirs || !isOfOther) return decision;
  const reason =
    `node '${peer.nodeName}' belongs to another cluster named '${own.clusterName}' ` +
    `(id ${peer.clusterId}, node '${own.nodeName}' has ${own.clusterId})`;
  return { accept: false, reason };
}

function refuse(peer: string | undefined, reason: string, isFinal = false, nodeName = ''): HandshakeProgress {
  const value = { $typeName: 'warren.node.v1.Refusal', reason, final: isFinal, nodeName } as const;
  const reply = encodeStep({ case: 'refusal', value });
  return { reply, outcome: { done: 'refused', peer, reason, isFinal: false } };
}

function fromPeer(peer: string | undefined, reason: string, isFinal = false): HandshakeProgress {
  const told = isFinal ? reason : `refused by the other node: ${reason}`;
  const outcome = { done: 'refused', peer, reason: told, isFinal } as const;
  return { reply: undefined, outcome };
}

function encodeStep(step: Step): Uint8Array {
  return toBinary(HandshakeMessageSchema, create(HandshakeMessageSchema, { step }));
}

const decodeStep = (message: Uint8Array): Step | undefined =>
  attempt(() => fromBinary(HandshakeMessageSchema, message).step);

const decodeHello = (bytes: Uint8Array): Hello | undefined => attempt(() => fromBinary(HelloSchema, bytes));

/** Encodes an identity without a nonce, for two nodes that prove nothing to each other: the node between them has checked both. */
export const encodeIdentity = (identity: NodeIdentity): Uint8Array => encodeHello(identity, new Uint8Array(0));

/** Returns undefined if the bytes are not an identity. */
export function decodeIdentity(bytes: Uint8Array): NodeIdentity | undefined {
  const hello = decodeHello(bytes);
  return hello && toIdentity(hello);
}

function encodeHello(identity: NodeIdentity, nonce: Uint8Array = randomBytes(NONCE_BYTES)): Uint8Array {
  assert(
    identity.clusterState.length <= CLUSTER_STATE_BYTES_MAX,
    () => `cluster state of ${identity.clusterState.length} bytes; at most ${CLUSTER_STATE_BYTES_MAX}`,
  );
  const hello = create(HelloSchema, {
    protocolMin: PROTOCOL_MIN,
    protocolMax: PROTOCOL_MAX,
    clusterName: identity.clusterName,
    clusterId: identity.clusterId ?? '',
    nodeName: identity.nodeName,
    directoryId: identity.directoryId,
    nodeId: identity.nodeId ?? 0,
    incarnation: identity.incarnation ?? 0,
    directoryEmpty: identity.isDirectoryEmpty,
    address: identity.address,
    clusterState: identity.clusterState,
    newestVersion: identity.newestVersion,
    wallMs: BigInt(Math.max(0, Math.round(identity.wallMs))),
    standby: identity.isStandby === true,
    nonce,
  });
  return toBinary(HelloSchema, hello);
}

function toIdentity(hello: Hello): NodeIdentity {
  return {
    nodeName: hello.nodeName,
    directoryId: hello.directoryId,
    clusterName: hello.clusterName,
    clusterId: hello.clusterId === '' ? undefined : hello.clusterId,
    nodeId: hello.nodeId === 0 ? undefined : nodeId(hello.nodeId),
    incarnation: hello.incarnation === 0 ? undefined : incarnation(hello.incarnation),
    isDirectoryEmpty: hello.directoryEmpty,
    address: hello.address,
    newestVersion: hello.newestVersion || VERSIONS.first,
    wallMs: Number(hello.wallMs),
    ...(hello.standby && { isStandby: true }),
    clusterState: new Uint8Array(hello.clusterState),
  };
}

/** The bytes of both hellos as they were sent. Each contains a nonce, so a proof is valid for one handshake only. */
function transcriptOf(callerHello: Uint8Array, calledHello: Uint8Array): Uint8Array {
  const lengths = new Uint8Array(4);
  new DataView(lengths.buffer).setUint32(0, callerHello.length);
  return Buffer.concat([lengths, callerHello, calledHello]);
}

/** Returns the first secret of this node for which the other node has sent a proof. */
function provedSecret(
  { secret, secondSecret }: HandshakeOptions,
  role: Role,
  transcript: Uint8Array,
  proofs: readonly Uint8Array[],
): string | undefined {
  const secrets = secondSecret ? [secret, secondSecret] : [secret];
  return secrets.find(own => proofs.some(proof => isEqual(prove(own, role, transcript), proof)));
}

function prove(secret: string, role: Role, transcript: Uint8Array): Uint8Array {
  return createHmac('sha256', secret).update(`warren ${role}\0`).update(transcript).digest();
}

function tokenOf(secret: string, transcript: Uint8Array): string {
  return createHmac('sha256', secret).update('warren link\0').update(transcript).digest('hex');
}

function isEqual(expected: Uint8Array, actual: Uint8Array): boolean {
  return expected.length === actual.length && timingSafeEqual(expected, actual);
}
