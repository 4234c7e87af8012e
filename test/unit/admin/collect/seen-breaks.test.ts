import { expect, it } from 'vitest';
import { joinedBreaks, seenBreakProblem } from '../../../../src/admin/collect/seen-breaks.ts';
import { SEEN_MAX, SeenBreaks } from '../../../../src/broker/gateway/seen-breaks.ts';
import { VERSIONS } from '../../../../src/lib/versions.ts';

const unfinished = () => new SeenBreaks(() => VERSIONS.v1_1_0);

it('adds up the refusals of all nodes, and lists the queues of each virtual host together', () => {
  const nodes = [unfinished(), unfinished()];
  for (const [i, node] of nodes.entries()) {
    node.note({ kind: 'remote-login', name: 'guest' });
    for (const name of ['mails', `reports-${i}`]) node.note({ kind: 'keyed-job', vhost: 'shop', name });
  }
  nodes[1]!.note({ kind: 'keyed-job', vhost: '/', name: 'mails' });
  const problems = joinedBreaks(nodes.flatMap(node => node.list())).map(seenBreakProblem);
  expect(problems.map(({ text }) => text)).toEqual([
    expect.stringMatching(/^upgraded nodes have refused 2 logins of user guest /),
    expect.stringMatching(/^queues mails, reports-0, reports-1 in virtual host shop: /),
    expect.stringMatching(/^queue mails: /),
  ]);
});

it('limits each kind on its own, and reports nothing when the upgrade is finished', () => {
  let version: number = VERSIONS.v1_1_0;
  const seen = new SeenBreaks(() => version);
  for (let i = 0; i <= SEEN_MAX; i++) seen.note({ kind: 'keyed-job', vhost: '/', name: `queue-${i}` });
  seen.note({ kind: 'remote-login', name: 'guest' });
  expect(seen.list()).toHaveLength(SEEN_MAX + 1);
  expect(seen.list().at(-1)).toEqual({ kind: 'remote-login', name: 'guest', count: 1 });
  version = VERSIONS.v2_0_0;
  expect(seen.list()).toEqual([]);
});
