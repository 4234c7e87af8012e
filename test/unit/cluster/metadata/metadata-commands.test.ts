import { expect, it } from 'vitest';
import type { AccessCommand } from '../../../../src/broker/access/access-commands.ts';
import type { ParameterCommand } from '../../../../src/broker/policies/parameter-commands.ts';
import {
  type CommandOf,
  type MetadataCommand,
  readCommand,
  writeCommand,
} from '../../../../src/cluster/metadata/metadata-commands.ts';
import { ByteReader, ByteWriter } from '../../../../src/lib/bytes.ts';
import { groupId, incarnation, nodeId, queueId } from '../../../../src/lib/ids.ts';
import { shownBytes } from '../../../harness/shown-bytes.ts';

const [node, queue, vhost, name] = [nodeId(1), queueId(2), 'v', 'n'];
const owner = { node, incarnation: incarnation(3), connection: 4 };
const participant = { name, directoryId: 'd', address: 'a' };
const shard = { group: groupId(5), replicas: [node], preferredLeader: node };
const table = new Map([['k', { type: 'boolean', value: true } as const]]);
const binding = { vhost, source: 's', routingKey: 'r', arguments: table, owner };

/** The bytes of each kind of command, which logs of earlier releases contain. */
const STORED: { readonly [Kind in MetadataCommand['kind']]: readonly [Omit<CommandOf<Kind>, 'kind'>, string] } = {
  bootstrap: [
    { clusterId: 'c', members: [{ id: node, ...participant }], shards: [shard], version: 2 },
    '01000163000000010000000100016e000164000161000000010000000500000001010000000100000002',
  ],
  'register-start': [{ node, directoryId: 'd', token: 't' }, '0200000001000164000174'],
  'expire-incarnation': [{ node, incarnation: incarnation(3) }, '030000000100000003'],
  join: [{ ...participant, isStandby: true }, '0400016e00016400016101'],
  'update-address': [{ node, address: 'a' }, '0500000001000161'],
  'set-shard-replicas': [shard, '0600000005000000010100000001'],
  'change-access': [{ change: { kind: 'delete-user', user: 'u' } }, '0705000175'],
  'declare-exchange': [
    { vhost, name, type: 't', durable: true, autoDelete: false, internal: true, arguments: table },
    '0800017600016e000174050000000100016b0101',
  ],
  'delete-exchange': [{ vhost, name, ifUnused: true }, '0900017600016e01'],
  'declare-queue': [
    {
      vhost,
      name,
      durable: true,
      exclusive: false,
      autoDelete: true,
      serverNamed: false,
      arguments: table,
      owner,
      preferredShard: groupId(5),
    },
    '0a00017600016e050000000100016b01010000000100000003(5)0400000005',
  ],
  bind: [
    { ...binding, destination: { kind: 'queue', name } },
    '0b00017600017300016e0001720000000100016b01010000000100000003(5)04',
  ],
  unbind: [
    { ...binding, destination: { kind: 'exchange', name } },
    '1000017600017300016e0001720000000100016b01010000000100000003(5)04',
  ],
  'remove-queue': [{ queue }, '0d(5)02'],
  'connection-closed': [owner, '0e0000000100000003(5)04'],
  'raise-version': [{ version: 5 }, '1100000005'],
  'change-parameter': [
    { change: { kind: 'clear-parameter', vhost, component: 'c', name } },
    '12020100017600016300016e',
  ],
  'set-standing': [{ node, standing: 'leaving' }, '130000000101'],
  'set-zone': [{ node, zone: 'z' }, '140000000100017a'],
  'move-queue': [
    { queue, from: groupId(5), to: groupId(6), number: 7, leavesMessages: true },
    '15(5)0200000005000000060000000701',
  ],
  'end-part': [{ queue, number: 7, leavesLetters: true }, '16(5)020000000701'],
  'change-parts': [
    { queue, after: 1, wanted: 2, partCount: 3, isHeld: true, groups: [groupId(5)] },
    '17(5)02000000010203010100000005',
  ],
  'take-over': [{ node }, '1800000001'],
  'hand-over': [{ step: 'seal', node, clusterId: 'c' }, '190100000001000163'],
  'fence-shard': [{ group: groupId(5), node, isFenced: true }, '1f000000050000000101'],
  'recover-shard': [
    { group: groupId(5), epoch: 2, survivor: node, lastIndex: 3, running: [node] },
    '1e000000050000000200000001(5)030000000100000001',
  ],
};

const limits = { connectionsMax: 1, queuesMax: undefined };
const user = 'u';
const ACCESS: readonly (readonly [AccessCommand | ParameterCommand, string])[] = [
  [{ kind: 'put-vhost', vhost, description: 'd', tags: ['t'] }, '070100017600016401000174'],
  [{ kind: 'delete-vhost', vhost }, '0702000176'],
  [{ kind: 'continue-vhost-removal', vhost }, '0703000176'],
  [{ kind: 'put-user', user, mustBeNew: true, password: 'none', tags: ['t'] }, '070400017501ff0101000174'],
  [
    {
      kind: 'put-user',
      user,
      mustBeNew: false,
      password: { hashing: 'rabbit_password_hashing_sha512', hash: 'h' },
      tags: undefined,
    },
    '0704000175000200016800',
  ],
  [
    { kind: 'set-permissions', user, vhost, configure: 'c', write: 'w', read: 'r' },
    '0706000175000176000163000177000172',
  ],
  [{ kind: 'clear-permissions', user, vhost }, '0707000175000176'],
  [
    { kind: 'set-topic-permissions', user, vhost, exchange: 'e', write: 'w', read: 'r' },
    '0708000175000176000165000177000172',
  ],
  [{ kind: 'clear-topic-permissions', user, vhost, exchange: undefined }, '070900017500017600'],
  [{ kind: 'set-vhost-limits', vhost, limits }, '070a00017600000001ffffffff'],
  [
    { kind: 'set-user-limits', user, limits: { connectionsMax: undefined, channelsMax: 2 } },
    '070b000175ffffffff00000002',
  ],
  [{ kind: 'set-parameter', vhost: undefined, component: 'c', name, value: '1' }, '12010000016300016e000131'],
];

const changes = ACCESS.map(([change, stored]) => {
  const kind = change.kind.endsWith('-parameter') ? 'change-parameter' : 'change-access';
  return [change.kind, { kind, change } as MetadataCommand, stored] as const;
});
const commands = Object.entries(STORED).map(
  ([kind, [fields, stored]]) => [kind, { kind, ...fields } as MetadataCommand, stored] as const,
);

it.each([...commands, ...changes])('%s has the same bytes in every release', (_kind, command, stored) => {
  const out = new ByteWriter();
  writeCommand(out, command);
  expect(shownBytes(out.finish())).toBe(stored);
  expect(readCommand(new ByteReader(out.finish()))).toEqual(command);
});
