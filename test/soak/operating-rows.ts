import { program, project, type Row, tests, times } from './row.ts';

/** Rows about installations, logins and the tools of operators. */
export const OPERATING: readonly Row[] = [
  {
    name: 'installations',
    shows:
      'installs Warren as install.md describes, each way in a new Debian system; `--quick` tests only the Debian package',
    needs: 'root mmdebstrap systemd-container',
    paths: `deploy/debian deploy/systemd docs/operate/install.md scripts/packaging bin
      package.json package-lock.json vite.config.ts src/lib/installation.ts`,
    short: [program('installations --quick')],
    full: [program('installations')],
  },
  {
    name: 'manifests',
    shows:
      'the Helm chart and the overlays of `deploy/k8s` pass a real API server with the Pod Security level `restricted`, and the base is the one that the chart generates',
    needs: 'micromamba',
    paths: 'deploy/helm deploy/k8s deploy/prometheus scripts/generators/kustomize-base.ts',
    short: [program('manifests --install')],
  },
  {
    name: 'kubernetes',
    shows:
      'the commands of kubernetes.md on a real Kubernetes with three machines, under load: no confirmed message is lost; it needs cgroup v1 and 15 GB of disk',
    needs: 'root micromamba',
    paths: `deploy/helm deploy/k8s deploy/image Dockerfile docs/operate/kubernetes.md docs/operate/security.md
      docs/operate/test-a-failover.md docs/use/http-workers.md test/harness/kubernetes
      src/node/config src/protocols/monitor src/cluster/membership`,
    short: [program('kubernetes --install install')],
    full: [program('kubernetes --install')],
  },
  {
    name: 'secret-change',
    shows:
      "three nodes and a standby change their secret under load, and the chart's check before an upgrade refuses what running nodes reject",
    paths: 'deploy/helm/warren/files src/replication/transport/handshake.ts src/node/secret-login.ts src/node/tls',
    short: [tests('serial', 'secret-change upgrade-check')],
  },
  {
    name: 'rabbitmq-conf',
    shows:
      'a node of Warren and one of RabbitMQ 4.2 with the same `rabbitmq.conf` have the same ports, addresses and logins, or Warren names the line that it cannot follow',
    needs: 'micromamba',
    paths: 'src/node/config/conf-* src/node/config/rabbitmq-conf.ts src/node/listeners',
    short: [program('rabbitmq-conf --install --only TLS')],
    full: [program('rabbitmq-conf --install')],
  },
  {
    name: 'tls',
    shows: 'a cluster goes over to TLS one node at a time, while clients work',
    paths: `src/node/tls src/node/config/tls-options.ts src/replication/transport/link-security.ts
      src/replication/transport/link-encryption.ts src/replication/transport/secret-tls.ts
      src/cli/server/throw-away-authority.ts src/replication/transport/peer-connection.ts`,
    short: [tests('serial', 'tls')],
  },
  {
    name: 'ldap',
    shows:
      'logins over every protocol with 1,000 people in OpenLDAP: special names, nested groups, a locked user, and a directory that does not answer; `--quick` leaves out 1,000 logins at once',
    needs: 'root slapd',
    paths: 'src/node/directory src/broker/access/directory src/node/config/ldap-options.ts src/broker/access',
    short: [program('ldap --quick')],
    full: [program('ldap')],
  },
  {
    name: 'audit',
    shows: 'a node that is killed right after a change leaves one audit event or none',
    paths: 'src/broker/audit src/admin/audited.ts',
    short: [tests('serial', 'audit')],
  },
  {
    name: 'slow-clusters',
    shows: 'the test files of `test/own-cluster` that `.ci/run` leaves out',
    paths: 'src/cli src/node src/services src/protocols src/admin',
    short: [times(1, project('slow-clusters'))],
  },
  {
    name: 'web-ui',
    shows: 'the tests of the web UI in a browser; `CHROMIUM` names another one',
    needs: 'chromium',
    paths: 'web src/protocols/http src/admin src/admin/diagnostics src/services/clearing src/node/tokens',
    short: [tests('page', 'overview actions jobs')],
    full: [tests('page')],
  },
  {
    name: 'page',
    shows: 'the web UI with 5,000 queues: messages, retries, a route, and a lost node',
    needs: 'chromium',
    paths: 'web src/protocols/http src/admin/lists',
    short: [program('page --queues 300')],
    full: [program('page')],
  },
  {
    name: 'job-pages',
    shows: 'the pages for jobs with 5,000 queues, and a million jobs in one of them',
    needs: 'chromium',
    paths: 'web/src/pages/jobs web/src/pages/job src/admin/diagnostics/work-queues.ts',
    short: [program('job-pages --queues 300 --jobs 20000')],
    full: [program('job-pages')],
  },
  {
    name: 'prometheus',
    shows:
      "Prometheus scrapes three nodes with the chart's labels: the dashboard has data, each alert has its namespace, and one fires when a node is killed",
    needs: 'prometheus micromamba',
    paths: `deploy/prometheus deploy/grafana deploy/helm/warren/templates/monitoring.yaml src/protocols/monitor
      src/admin/rows/queue-numbers.ts src/node/health`,
    short: [program('prometheus --install')],
  },
];
