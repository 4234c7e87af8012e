import type { LinkStatus } from '../../../admin/parameters/federation-links.ts';
import { shownState } from '../../../broker/operators/link-row.ts';
import { orRefuse, setterOf } from '../requests/broker-session.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, NO_CONTENT, ok } from '../requests/endpoint.ts';
import { notFound } from '../requests/refusal.ts';
import { vhostOf, visible } from '../requests/vhost-scope.ts';
import { rabbitName } from '../rows/node-names.ts';
import { changeWork } from './agreed-work.ts';
import { timestampOf } from './shovels.ts';

/** RabbitMQ's fields, followed by our own. The status of a link that cannot connect is `error`, as in RabbitMQ. */
function linkJson({ id, vhost, link, state, reason, run }: LinkStatus) {
  const { type, name, upstreamName, upstream } = link;
  return {
    ...(type === 'queue'
      ? { queue: name, upstream_queue: upstreamName, consumer_tag: upstream.consumerTag }
      : { exchange: name, upstream_exchange: upstreamName }),
    type,
    vhost,
    upstream: upstream.name,
    id,
    status: statusOf({ state, run }),
    error: reason,
    uri: run?.uri ?? upstream.addresses[0]?.shown,
    node: run && rabbitName(run.node),
    timestamp: run && timestampOf(run.sinceMs),
    last_message: run?.lastMs === undefined ? undefined : timestampOf(run.lastMs),
    messages_waiting: run?.waiting,
    messages_received: run?.forwarded,
    messages_pending: run?.pending,
  };
}

const statusOf = ({ state, run }: Pick<LinkStatus, 'state' | 'run'>): string =>
  run === undefined ? state : shownState(run);

const isDown = (status: LinkStatus): boolean => !['running', 'starting'].includes(statusOf(status));

const list = (isMeant: (status: LinkStatus) => boolean) =>
  action('monitoring', async (call: Call) =>
    ok(
      visible(call, await call.management.federation.list())
        .filter(isMeant)
        .map(linkJson),
    ),
  );

const allLinks = list(() => true);
const linksDown = list(isDown);

/** Restarts the upstream of the link, and so all links of that upstream. */
const restartLink = action('policymaker', async (call: Call) => {
  const vhost = vhostOf(call);
  const links = await call.management.federation.list();
  const found = links.find(one => one.vhost === vhost && one.id === call.path.id);
  if (found === undefined) throw notFound(`federation link '${call.path.id}'`);
  orRefuse(await call.management.upstreams.resume({ vhost, name: found.link.upstream.name }, setterOf(call)));
  return NO_CONTENT;
});

const everyLink = { about: 'Lists the links of [federation](operate/federation.md)', GET: allLinks };
const brokenLinks = { about: 'Lists the links of federation that are not running', GET: linksDown };

export const FEDERATION = declared({
  '/federation-links': everyLink,
  '/federation-links/:vhost': everyLink,
  '/federation-links/state/down': brokenLinks,
  '/federation-links/:vhost/state/down': brokenLinks,
  '/federation-links/vhost/:vhost/:id/:node/restart': {
    about: 'Restarts all federation links that have the same upstream as this link',
    DELETE: restartLink,
  },
  '/federation-upstreams/vhost/:vhost/:name/pause': {
    about: 'Stops the federation links of an upstream',
    PUT: changeWork('upstreams', 'pause'),
  },
  '/federation-upstreams/vhost/:vhost/:name/resume': {
    about: 'Starts the federation links of an upstream',
    PUT: changeWork('upstreams', 'resume'),
  },
});
