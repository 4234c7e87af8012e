import { beforeEach, describe, expect, it } from 'vitest';
import { encodeFormation, type Formation } from '../../../src/cluster/metadata/formation.ts';
import { NodeLinks } from '../../../src/cluster/node-links.ts';
import { nodeId } from '../../../src/lib/ids.ts';
import { OLDEST_VERSION } from '../../../src/lib/versions.ts';
import type { NodeIdentity, PeerLink, Transport } from '../../../src/replication/transport/transport.ts';
import { ManualClock } from '../../harness/manual-clock.ts';

const note = (_fields: object, text: string): void => void lines.push(text);
const logger = { info: note, warn: note, error: note };
const peers = ['a', 'b', 'c'].map(name => ({ name, address: `${name}:1` }));

let links: NodeLinks;
let sentences: string[];
let lines: string[];

const linksOf = (nodeName: string, formation?: Formation, foundingFault?: string): NodeLinks =>
  new NodeLinks(
    {
      nodeName,
      clusterName: 'warren',
      directoryId: `of ${nodeName}`,
      newestEntryMs: 0,
      address: `${nodeName}:1`,
      peers,
      foundingFault,
    },
    {
      logger,
      clock: new ManualClock(),
      formed: () => {},
      impossible: sentence => sentences.push(sentence),
      superseded: sentence => sentences.push(sentence),
    },
    formation,
  );

beforeEach(() => {
  sentences = [];
  lines = [];
  links = linksOf('c');
});

const linkTo = (nodeName: string): PeerLink => ({
  peer: { ...links.identity(), nodeName, directoryId: `of ${nodeName}` } satisfies NodeIdentity,
  isOpen: true,
  send: () => {},
  queuedBytes: () => 0,
  end: () => {},
});

it('ends the link to an earlier release when it knows that the cluster has a later version', () => {
  const ended: string[] = [];
  const { newestVersion: version } = links.identity();
  const members = [{ id: nodeId(1), name: 'c', directoryId: 'of c', address: 'c:1' }];
  links = linksOf('c', { clusterId: 'one', members, hasJoined: true, version });
  for (const [name, newestVersion] of Object.entries({ a: version, b: version - 1 }))
    links.connected({ ...linkTo(name), peer: { ...linkTo(name).peer, newestVersion }, end: () => ended.push(name) });
  links.reconcile();
  expect(ended).toEqual(['b']);
});

describe('a node whose peers turn it away', () => {
  it('ends when most of them do, with their reasons', () => {
    links.turnedAway('a', 'it belongs to another cluster');
    links.turnedAway('a', 'it belongs to another cluster');
    expect(sentences).toEqual([]);
    links.turnedAway('b', 'it belongs to another cluster');
    expect(sentences).toEqual([
      'the peers refuse this node: it belongs to another cluster; check nodeName, dataDir and peers',
    ]);
  });

  it('names the failover if it is a standby, whose data may be the only copy', () => {
    const members = [{ id: nodeId(1), name: 'a', directoryId: 'of a', address: 'a:1' }];
    const formation = { clusterId: 'old', members, hasJoined: true, version: 1, isStandby: true };
    linksOf('madrid-1', formation).turnedAway('a', 'it belongs to another cluster');
    expect(sentences).toEqual([expect.stringMatching(/keep this data directory.*warren cluster failover/)]);
  });

  it('does not count the refusals of others, such as standbys', () => {
    for (const name of ['a', 'madrid-1', 'madrid-2']) links.turnedAway(name, 'the shared secret differs');
    expect(sentences).toEqual([]);
  });

  it('goes on when it has been linked with one of them', () => {
    links.connected(linkTo('b'));
    links.turnedAway('a', 'two nodes have its name');
    links.turnedAway('b', 'two nodes have its name');
    expect(sentences).toEqual([]);
  });
});

it('links to a node of the previous release, and names the two ways to one of an earlier release', () => {
  const decide = (newestVersion: number) => links.decide({ ...linkTo('a').peer, newestVersion });
  expect(decide(OLDEST_VERSION)).toMatchObject({ accept: true });
  expect(decide(OLDEST_VERSION - 1)).toEqual({
    accept: false,
    reason: expect.stringMatching(
      /^node a runs a release before .* first, or stop them all and upgrade them together$/,
    ),
  });
});

it('a standby refuses a node that was recovered from its disk, and does not end', () => {
  const members = [{ id: nodeId(1), name: 'a', directoryId: 'of a', address: 'a:1' }];
  const formation = { clusterId: 'old', members, hasJoined: true, version: 1 };
  const recoveries = [{ of: 'old', atMs: 1_000, newestMs: 1_000 }];
  const recovered = linksOf('a', { ...formation, clusterId: 'new', recoveries }).identity();
  const standby = linksOf('madrid-1', { ...formation, isStandby: true });
  expect(standby.decide(recovered)).toEqual({
    accept: false,
    reason: expect.stringContaining('standby madrid-1 keeps the data of the former cluster'),
  });
  expect(sentences).toEqual([]);
});

describe('an empty node without other peers', () => {
  function begin(hasSecret: boolean) {
    const clock = new ManualClock();
    const formed: Formation[] = [];
    const options = { nodeName: 'c', clusterName: 'warren', directoryId: 'new', newestEntryMs: 0, address: 'c:1' };
    const ends = { impossible: expect.fail, superseded: expect.fail };
    links = new NodeLinks(
      { ...options, peers: [], hasSecret },
      { logger, clock, formed: one => formed.push(one), ...ends },
      undefined,
    );
    links.begin({} as Transport);
    return { clock, formed };
  }

  it('forms a cluster at once if it has no secret', () => {
    expect(begin(false).formed).toHaveLength(1);
  });

  it('forms a cluster after three seconds if it has a secret', () => {
    const { clock, formed } = begin(true);
    clock.advance(2_999);
    expect(formed).toEqual([]);
    clock.advance(1);
    expect(formed).toHaveLength(1);
  });

  it('waits to be taken in if its former cluster finds it in that time', () => {
    const { clock, formed } = begin(true);
    const members = peers.map((peer, i) => ({ ...peer, id: nodeId(i + 1), directoryId: `of ${peer.name}` }));
    const clusterState = encodeFormation({ clusterId: 'old', members, hasJoined: false, version: 1 });
    clock.advance(1_000);
    const link = linkTo('a');
    links.connected({ ...link, peer: { ...link.peer, clusterId: 'old', clusterState } });
    clock.advance(60_000);
    expect([formed, links.unformed]).toEqual([[], 'cluster old to take this node in']);
  });
});

describe('an empty node whose configuration allows no new cluster', () => {
  beforeEach(() => {
    links = linksOf('c', undefined, 'line 1 is not followed');
  });

  it('ends when all of its peers are empty, too', () => {
    links.connected(linkTo('a'));
    expect(sentences).toEqual([]);
    links.connected(linkTo('b'));
    expect([sentences, links.identity().clusterId]).toEqual([['line 1 is not followed'], undefined]);
  });

  it('replaces a lost disk of an existing cluster', () => {
    const members = peers.map((peer, i) => ({ ...peer, id: nodeId(i + 1), directoryId: `lost of ${peer.name}` }));
    const clusterState = encodeFormation({ clusterId: 'old', members, hasJoined: false, version: 1 });
    for (const link of ['a', 'b'].map(linkTo))
      links.connected({ ...link, peer: { ...link.peer, clusterId: 'old', clusterState } });
    expect([sentences, links.unformed]).toEqual([[], 'cluster old to take this node in']);
  });
});

it('tells a link that breaks from a way over a third node that is not needed any more', () => {
  const direct = linkTo('a');
  links.connected(direct);
  links.disconnected(direct, 'nothing was heard');
  const relayed: PeerLink = { ...linkTo('a'), over: 'b' };
  links.connected(relayed);
  links.disconnected(relayed, 'the direct link works again');
  expect(lines.filter(line => line.includes('link'))).toEqual([
    'linked',
    'link lost',
    'linked through b, because the direct link is down',
    'the link through b has ended',
  ]);
});
