import { fromBinary, toBinary } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';
import { HandshakeMessageSchema } from '../../../../src/gen/node_pb.ts';
import {
  CalledHandshake,
  CallerHandshake,
  type HandshakeOptions,
} from '../../../../src/replication/transport/handshake.ts';

type Secrets = readonly [secret: string, secondSecret?: string];

const optionsOf = (nodeName: string, [secret, secondSecret = '']: Secrets): HandshakeOptions => ({
  secret,
  secondSecret,
  identity: {
    nodeName,
    directoryId: nodeName,
    clusterName: 'warren',
    clusterId: undefined,
    nodeId: undefined,
    incarnation: undefined,
    isDirectoryEmpty: false,
    clusterState: new Uint8Array(0),
    address: `${nodeName}:1`,
    newestVersion: 1,
    wallMs: 0,
  },
  decide: () => ({ accept: true }),
});

/** Whether both sides agree on the same token. `onTheWay` changes the messages for the caller. */
function links(own: Secrets, other: Secrets, onTheWay = (message: Uint8Array) => message): boolean {
  const caller = new CallerHandshake(optionsOf('a', own), 'b', 'b:1');
  const called = new CalledHandshake(optionsOf('b', other), 'a:1');
  const proved = caller.receive(onTheWay(called.receive(caller.start()).reply!));
  const verdict = called.receive(proved.reply!);
  if (verdict.outcome?.done !== 'agreed') {
    expect(verdict.outcome).toMatchObject({ reason: expect.stringContaining('the shared secret differs') });
    return false;
  }
  expect(caller.receive(verdict.reply!).outcome).toMatchObject({ done: 'agreed', token: verdict.outcome.token });
  return true;
}

it('links two nodes exactly if they have a secret in common', () => {
  const all: Secrets[] = [['old'], ['old', 'new'], ['new', 'old'], ['new'], ['third', 'new'], ['third', 'fourth']];
  for (const own of all) {
    for (const other of all)
      expect(links(own, other), `${own} calls ${other}`).toBe(own.some(secret => other.includes(secret)));
  }
});

it('does not take a missing second secret for an empty one', () => {
  expect([links([''], ['old']), links(['old'], ['']), links([''], [''])]).toEqual([false, false, true]);
});

it('links with a caller of 0.5.0, which reads only the first proof, while the secret is still the old one', () => {
  const withoutSecondProof = (bytes: Uint8Array): Uint8Array => {
    const message = fromBinary(HandshakeMessageSchema, bytes);
    if (message.step.case === 'challenge') message.step.value.secondProof = new Uint8Array(0);
    return toBinary(HandshakeMessageSchema, message);
  };
  expect(links(['old'], ['old', 'new'], withoutSecondProof)).toBe(true);
  expect(links(['old'], ['new', 'old'], withoutSecondProof)).toBe(false);
});

it('refuses a caller that sends a proof of the called node back', () => {
  for (const field of ['proof', 'secondProof'] as const) {
    const called = new CalledHandshake(optionsOf('b', ['old', 'new']), 'a:1');
    const hello = new CallerHandshake(optionsOf('a', ['guess']), 'b', 'b:1').start();
    const message = fromBinary(HandshakeMessageSchema, called.receive(hello).reply!);
    const proof = message.step.case === 'challenge' ? message.step.value[field] : new Uint8Array(0);
    expect(proof).toHaveLength(32);
    message.step = { case: 'proof', value: { $typeName: 'warren.node.v1.Proof', proof } };
    expect(called.receive(toBinary(HandshakeMessageSchema, message)).outcome?.done).toBe('refused');
  }
});
