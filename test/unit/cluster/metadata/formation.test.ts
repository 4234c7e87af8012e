import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  decodeFormation,
  encodeFormation,
  FORMATION_FORMAT_MAX,
  formCluster,
  metadataMembership,
  nextFormationStep,
} from '../../../../src/cluster/metadata/formation.ts';
import { nodeId } from '../../../../src/lib/ids.ts';
import { NO_MEMBERS } from '../../../../src/raft/membership.ts';
import type { NodeIdentity } from '../../../../src/replication/transport/transport.ts';

const founder = (name: string, newestVersion = 7) => ({
  name,
  directoryId: `directory of ${name}`,
  address: `${name}:1`,
  newestVersion,
});
const identity = (name: string, more: Partial<NodeIdentity> = {}): NodeIdentity => ({
  nodeName: name,
  directoryId: `directory of ${name}`,
  clusterName: 'warren',
  clusterId: undefined,
  nodeId: undefined,
  incarnation: undefined,
  isDirectoryEmpty: true,
  address: `${name}:1`,
  newestVersion: 7,
  wallMs: 0,
  clusterState: new Uint8Array(0),
  ...more,
});
const NAMES = ['a', 'b', 'c'];
const formed = formCluster(
  'warren',
  NAMES.map(name => founder(name)),
);
const ofCluster = { clusterId: formed.clusterId, isDirectoryEmpty: false, clusterState: encodeFormation(formed) };

describe('forming a cluster', () => {
  it('waits for every configured member by name', () => {
    expect(nextFormationStep('warren', founder('a'), NAMES, [identity('c')])).toEqual({ do: 'wait', missing: ['b'] });
  });

  it('forms nothing with those that it only came to join', () => {
    const others = NAMES.map(name => identity(name));
    expect(nextFormationStep('warren', founder('d'), NAMES, others)).toEqual({ do: 'wait', missing: NAMES });
    const members = NAMES.map(name => identity(name, ofCluster));
    expect(nextFormationStep('warren', founder('d'), NAMES, members)).toMatchObject({ do: 'join' });
  });

  it('comes to the same cluster on every member', () => {
    const steps = NAMES.map(name => {
      const others = NAMES.filter(other => other !== name).map(other => identity(other));
      return nextFormationStep('warren', founder(name), NAMES, others);
    });
    for (const step of steps) expect(step).toEqual({ do: 'form', formation: formed });
  });

  it('makes another cluster out of other directories', () => {
    const others = NAMES.map(name => ({ ...founder(name), directoryId: 'another' }));
    expect(formCluster('warren', others).clusterId).not.toBe(formed.clusterId);
    expect(
      formCluster(
        'other',
        NAMES.map(name => founder(name)),
      ).clusterId,
    ).not.toBe(formed.clusterId);
  });

  it('follows a cluster in which this directory was counted, though others are missing', () => {
    const heard = [identity('a', ofCluster)];
    expect(nextFormationStep('warren', founder('b'), NAMES, heard)).toEqual({ do: 'follow', formation: formed });
  });

  it('joins the existing cluster with a directory that is not known there: it was emptied, or is new', () => {
    const emptied = { ...founder('b'), directoryId: 'a new one' };
    const step = nextFormationStep('warren', emptied, NAMES, [identity('a', ofCluster), identity('c')]);
    expect(step).toEqual({ do: 'join', clusterId: formed.clusterId });
  });

  it('is a cluster of one without peers', () => {
    const step = nextFormationStep('warren', founder('a'), [], []);
    expect(step).toMatchObject({ do: 'form', formation: { members: [{ id: 1, name: 'a' }] } });
  });

  it('is written and read back, and a later format is not misread', () => {
    for (const version of [1, 2, 7]) {
      expect(decodeFormation(encodeFormation({ ...formed, version }))).toEqual({ ...formed, version });
    }
    const joined = { ...formed, hasJoined: true };
    expect(decodeFormation(encodeFormation(joined))).toEqual(joined);
    const recoveries = [{ of: 'the lost one', atMs: 1_700_000_000_000, newestMs: 1_600_000_000_000 }];
    for (const one of [formed, joined])
      expect(decodeFormation(encodeFormation({ ...one, recoveries }))).toEqual({ ...one, recoveries });
    const later = encodeFormation(formed);
    later[0] = FORMATION_FORMAT_MAX + 1;
    expect(decodeFormation(later)).toBeUndefined();
  });

  it('begins with the newest version that every founder supports', () => {
    const steps = NAMES.map(name => {
      const others = NAMES.filter(other => other !== name).map(other =>
        identity(other, { newestVersion: other === 'b' ? 3 : 7 }),
      );
      return nextFormationStep('warren', founder(name, name === 'b' ? 3 : 7), NAMES, others);
    });
    for (const step of steps) expect(step).toEqual({ do: 'form', formation: { ...formed, version: 3 } });
  });

  it('is written as the first release reads it, until the cluster is beyond that: then that release refuses it', () => {
    expect(encodeFormation({ ...formed, version: 1 })[0]).toBe(1);
    expect(encodeFormation({ ...formed, version: 2 })[0]).not.toBe(1);
  });

  it('has group 0 voted on by the largest odd number of members up to five', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 9 }), count => {
        const members = Array.from({ length: count }, (_, i) => ({ ...founder(`${i}`), id: nodeId(i + 1) }));
        const { voters, learners } = metadataMembership({ members, hasJoined: false });
        expect(voters.length).toBe([1, 1, 3, 3, 5, 5, 5, 5, 5][count - 1]);
        expect([...voters, ...learners]).toEqual(members.map(({ id }) => id));
        expect(metadataMembership({ members, hasJoined: true })).toEqual(NO_MEMBERS);
      }),
    );
  });
});
