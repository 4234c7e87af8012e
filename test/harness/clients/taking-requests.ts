/**
 * Sorts each route that changes something, and each command, by whether it can remove a message or run it again.
 * `test/shared-cluster/dry-runs.test.ts` fails for one that is missing here, and tries the dry runs.
 */

const words = (text: string): string[] => text.split(/\s*[;\n]\s*/).filter(word => word !== '');

/** Routes that take only the messages that the request names, or one consumer's, each with the route that shows these. */
export const NAMING_ROUTES: Readonly<Record<string, string>> = {
  'POST warren/queues/:vhost/:queue/reject': 'GET warren/queues/:vhost/:queue/messages',
  'POST queues/:vhost/:queue/get': 'GET warren/queues/:vhost/:queue/messages',
  'POST warren/queues/:vhost/:queue/messages/:position/resend':
    'GET warren/queues/:vhost/:queue/messages/:position/resend',
  'POST warren/queues/:vhost/:queue/history/:position/resend':
    'GET warren/queues/:vhost/:queue/history/:position/resend',
  'DELETE warren/messages/:vhost/:id': 'GET warren/messages/:vhost/:id',
  'DELETE warren/queues/:vhost/:queue/offsets/:name': 'GET warren/queues/:vhost/:queue/offsets',
  'DELETE warren/queues/:vhost/:queue/leases/:lease': 'GET warren/queues/:vhost/:queue/leases',
  'POST warren/leases/:vhost': 'GET warren/queues/:vhost/:queue/leases',
  'DELETE connections/:connection': 'GET connections/:connection',
  'DELETE connections/username/:user': 'GET connections/username/:user',
  'POST warren/standbys/:standby/take-over': 'GET warren/standbys/take-over',
  'POST warren/recover-shard': 'GET warren/cluster',
};

export const HARMLESS_ROUTES = words(`
  POST bindings/:vhost/e/:source/q/:destination; DELETE bindings/:vhost/e/:source/q/:destination/:key
  POST bindings/:vhost/e/:source/e/:destination; DELETE bindings/:vhost/e/:source/e/:destination/:key
  POST warren/queues/:vhost/:queue/find; POST warren/queues/:vhost/:queue/history; POST warren/find; POST warren/find/:vhost
  POST warren/schedules/:vhost/dry-run
  POST warren/trace-route/:vhost; POST warren/queue-use/:vhost; POST warren/cli/check-broker; POST warren/cli/explain-token
  PUT stream/super-streams/:vhost/:name; PUT exchanges/:vhost/:exchange; POST exchanges/:vhost/:exchange/publish
  PUT feature-flags/:flag/enable; PUT cluster-name; POST rebalance/queues; PUT warren/members/:node
  DELETE warren/standbys/take-over; POST warren/finish-upgrade; DELETE warren/jobs/:id
  POST warren/job-queues/:vhost/:queue/list; PUT warren/job-queues/:vhost/:queue/pause; DELETE warren/job-queues/:vhost/:queue/pause
  PUT warren/job-queues/:vhost/:queue/schedules/:name; DELETE warren/job-queues/:vhost/:queue/schedules/:name
  PUT vhost-limits/:vhost/:limit; DELETE vhost-limits/:vhost/:limit; PUT user-limits/:user/:limit; DELETE user-limits/:user/:limit
  PUT warren/shared-limits/:vhost/:name; DELETE warren/shared-limits/:vhost/:name
  DELETE auth/attempts/:node; DELETE auth/attempts/:node/source; POST login; POST warren/session; DELETE warren/session
  PUT warren/messages/:vhost/:id/result; POST warren/results/:vhost/:queue
  PUT warren/results/:vhost/:queue/:id; DELETE warren/results/:vhost/:queue/:id
  PUT global-parameters/:name; DELETE global-parameters/:name; PUT permissions/:vhost/:user; DELETE permissions/:vhost/:user
  PUT topic-permissions/:vhost/:user; DELETE topic-permissions/:vhost/:user; DELETE topic-permissions/:vhost/:user/:exchange
  PUT queues/:vhost/:queue; PUT queues/:vhost/:queue/pause; PUT queues/:vhost/:queue/resume; PUT queues/:vhost/:queue/relocate
  PUT queues/:vhost/:queue/parts; PUT queues/:vhost/:queue/rate; DELETE queues/:vhost/:queue/rate
  PUT queues/:vhost/:queue/turns; DELETE queues/:vhost/:queue/turns; POST queues/:vhost/:queue/actions
  PUT warren/queues/:vhost/:queue/releases/:release; DELETE warren/queues/:vhost/:queue/releases/:release
  POST queues/quorum/:vhost/:queue/replicas/add; DELETE queues/quorum/:vhost/:queue/replicas/delete
  POST queues/quorum/replicas/on/:node/grow; DELETE queues/quorum/replicas/on/:node/shrink
  DELETE schedules/vhost/:vhost/:name; PUT schedules/vhost/:vhost/:name/pause; PUT schedules/vhost/:vhost/:name/resume
  POST schedules/vhost/:vhost/:name/run; POST warren/shovels/:vhost/:name/secret
  DELETE shovels/vhost/:vhost/:name/restart; PUT shovels/vhost/:vhost/:name/pause; PUT shovels/vhost/:vhost/:name/resume
  DELETE federation-links/vhost/:vhost/:id/:node/restart
  PUT federation-upstreams/vhost/:vhost/:name/pause; PUT federation-upstreams/vhost/:vhost/:name/resume
  POST users/bulk-delete; POST warren/users/:user/explain; PUT users/:user; DELETE users/:user
  PUT vhosts/:vhost; POST vhosts/:vhost/deletion/protection; DELETE vhosts/:vhost/deletion/protection
`);

/** Commands whose dry run is another command. They name what they take, or end a whole cluster's or consumer's work. */
export const NAMING_COMMANDS: Readonly<Record<string, string>> = {
  'messages get': 'messages peek',
  'messages reject': 'messages peek',
  'messages cancel': 'messages status',
  'queues leases': 'queues leases',
  'queues offsets': 'queues offsets',
  'connections close': 'connections list',
  'migrate begin': 'migrate plan',
  'migrate finish': 'migrate status',
  'cluster recover': 'status',
  'cluster failover': 'cluster standby',
  'cluster take-over': 'cluster standby',
  'cluster switchover': 'cluster standby',
};

/** Besides these, each command that ends with `list` is harmless. */
export const HARMLESS_COMMANDS = words(`
  server; dev; testing; work; status; audit; topology; trace-route; backup; drill; perf; completion; token explain; outbox table
  queues show; queues groups; queues parts; queues explain; queues releases; queues settings; queues pause; queues resume
  queues rate; queues turns; queues relocate; exchanges declare; bindings add; bindings delete; tasks stop
  messages publish; messages peek; messages find; messages search; messages status; messages workflow; messages watch
  messages failures; messages history; schedules set; schedules pause; schedules resume; schedules run; schedules delete
  cluster members; cluster drain; cluster remove; cluster rebalance; cluster standby; cluster finish-upgrade
  users explain; users add; users delete; users change-password; users clear-password; users set-tags
  vhosts add; vhosts set; vhosts protect; vhosts unprotect; permissions set; permissions clear
  topic-permissions set; topic-permissions clear; limits set; limits clear; shared-limits set; shared-limits delete
  global-parameters set; global-parameters clear; shovels add; shovels secret; shovels pause; shovels resume; shovels restart
  federation pause; federation resume; federation restart; migrate plan; migrate status; definitions export
`);
