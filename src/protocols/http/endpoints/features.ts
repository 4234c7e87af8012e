import { CLUSTER_NAME, givenClusterName } from '../../../broker/policies/cluster-name.ts';
import { orRefuse } from '../requests/broker-session.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, NO_CONTENT, ok } from '../requests/endpoint.ts';
import { fields, string } from '../requests/fields.ts';
import { notFound } from '../requests/refusal.ts';

/** Features that RabbitMQ 3.10 has behind flags. Here they are always enabled. */
const FLAGS: Readonly<Record<string, string>> = {
  drop_unroutable_metric: 'Counts messages without a queue',
  empty_basic_get_metric: 'The number of get requests that found no message',
  implicit_default_bindings: 'The bindings of the default exchange follow from the queues',
  quorum_queue: 'Queues that are replicated by Raft',
  stream_queue: 'Queues of type stream',
  user_limits: 'Limits of connections and channels of a user',
  virtual_host_metadata: 'Virtual hosts have a description and tags',
};

const listFlags = action('management', () =>
  ok(
    Object.entries(FLAGS).map(([name, desc]) => ({
      name,
      desc,
      doc_url: '',
      state: 'enabled',
      stability: 'stable',
      provided_by: 'rabbit',
    })),
  ),
);

const enableFlag = action('administrator', ({ path }: Call) => {
  if (path.flag !== 'all' && !Object.hasOwn(FLAGS, path.flag!)) throw notFound(`feature flag '${path.flag}'`);
  return NO_CONTENT;
});

/** The name that RabbitMQ's tools show and change. Nodes identify their cluster by the name in the configuration. */
export const clusterNameOf = ({ management, broker }: Call): string =>
  givenClusterName(management.parameters) ?? broker.serverInfo.clusterName;

const putClusterName = action(
  'administrator',
  async ({ management, body }) => {
    orRefuse(await management.parameters.put({ ...CLUSTER_NAME, value: JSON.stringify(body.name) }));
    return NO_CONTENT;
  },
  fields({ name: string }),
);

export const FEATURES = declared({
  '/feature-flags': { about: 'Lists the feature flags of RabbitMQ, which are all enabled', GET: listFlags },
  '/feature-flags/:flag/enable': { about: 'Has no effect, because all feature flags are enabled', PUT: enableFlag },
  '/deprecated-features': {
    about: 'Returns an empty list, for compatibility with RabbitMQ',
    GET: action('management', () => ok([])),
  },
  '/deprecated-features/used': {
    about: 'Returns an empty list, for compatibility with RabbitMQ',
    GET: action('management', () => ok([])),
  },
  '/cluster-name': {
    about: '`GET` returns the name of the cluster that users and other brokers see, `PUT` changes it',
    GET: action('management', (call: Call) => ok({ name: clusterNameOf(call) })),
    PUT: putClusterName,
  },
  // Has no effect, because the cluster balances its leaders itself.
  '/rebalance/queues': {
    about: 'Has no effect, because the cluster balances its leaders itself',
    POST: action('administrator', () => NO_CONTENT),
  },
});
