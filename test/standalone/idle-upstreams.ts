import { parseArgs } from 'node:util';
import { below, IS_BUSY_MACHINE, note, progress, runAcceptance, speed } from '../harness/load/acceptance.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { shareOfCore } from '../harness/process/process-resources.ts';
import { delay, eventually } from '../harness/waiting.ts';

/**
 * The cost for a cluster if one of its exchanges has hundreds of idle upstreams, as in a head office with many shops, half of which cannot
 * be reached. The others are virtual hosts of one node, each with a connection of its own.
 *
 * npm run long -- idle-upstreams [--upstreams 300 --nodes 3 --seconds 60]
 */
const { values } = parseArgs({
  options: {
    upstreams: { type: 'string', default: '300' },
    nodes: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '60' },
  },
});
const UPSTREAMS = Number(values.upstreams);
const SHARE_MAX = 0.05;
const NOBODY = 'amqp://guest:guest@127.0.0.1:1';
const READY_MS = 300_000;
/** Pauses between attempts to connect have grown to a minute by then. That matters only where the cost is judged. */
const SETTLED_MS = IS_BUSY_MACHINE ? 0 : 70_000;

const put = (cluster: ServerCluster, path: string, body: object = {}): Promise<unknown> =>
  cluster.ask(client => client.api('PUT', path, body));

await runAcceptance(`${UPSTREAMS} upstreams without messages, half of them unreachable`, async () => {
  const shops = await ServerCluster.start({ nodes: 1, readyTimeoutMs: READY_MS });
  const office = await ServerCluster.start({ nodes: Number(values.nodes), readyTimeoutMs: READY_MS });
  try {
    for (let i = 0; i < UPSTREAMS; i++) {
      const isThere = i % 2 === 0;
      if (isThere) {
        await put(shops, `vhosts/shop-${i}`);
        await put(shops, `permissions/shop-${i}/guest`, { configure: '.*', write: '.*', read: '.*' });
      }
      const uri = isThere ? `${shops.url('warren-0')}/shop-${i}` : NOBODY;
      await put(office, `parameters/federation-upstream/%2F/shop-${i}`, { value: { uri } });
    }
    progress('all upstreams are defined');
    const before = await shareOfCore(office, Number(values.seconds));
    const definition = { 'federation-upstream-set': 'all' };
    await put(office, 'policies/%2F/shops', { pattern: '^amq.topic$', 'apply-to': 'exchanges', definition });
    await eventually(
      'each to run, or to say why not',
      async () => {
        const links = await office.ask(client => client.api('GET', 'federation-links'));
        const count = (wanted: string): number => links.filter(({ status }) => status === wanted).length;
        return count('running') === UPSTREAMS / 2 && count('error') === UPSTREAMS / 2;
      },
      { timeoutMs: READY_MS },
    );
    progress('all links run, or say why not');
    await delay(SETTLED_MS);
    const during = await shareOfCore(office, Number(values.seconds));
    return [
      note('share of a core without links', before),
      note('share of a core with them', during),
      speed(below('share of a core that they cost', during - before, SHARE_MAX)),
    ];
  } finally {
    await office.stop();
    await shops.stop();
  }
});
