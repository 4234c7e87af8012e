import type { Session } from '../../src/http-api/access.ts';
import { isAdministrator, isAuditor, isMonitor, mayWritePolicies } from './lib/user.ts';

interface Place {
  readonly path: string;
  readonly title: string;
  readonly isFor?: (user: Session) => boolean;
}

export interface PlaceGroup {
  /** The heading of a menu group. A group with a heading is collapsed until the user expands it or visits one of its pages. */
  readonly title?: string;
  readonly places: readonly Place[];
}

const isMonitorOrPolicymaker = (user: Session): boolean => isMonitor(user) || mayWritePolicies(user);

export const MENU: readonly PlaceGroup[] = [
  {
    places: [
      { path: 'jobs', title: 'Jobs' },
      { path: '', title: 'Overview' },
      { path: 'queues', title: 'Queues' },
      { path: 'failed', title: 'Failed messages' },
      { path: 'search', title: 'Find a message' },
      { path: 'policies', title: 'Policies' },
    ],
  },
  {
    title: 'Routing',
    places: [
      { path: 'exchanges', title: 'Exchanges' },
      { path: 'topology', title: 'Topology' },
      { path: 'trace', title: 'Trace a message' },
      { path: 'schedules', title: 'Schedules', isFor: isMonitorOrPolicymaker },
      { path: 'webhooks', title: 'Webhooks', isFor: isMonitorOrPolicymaker },
      { path: 'shovels', title: 'Shovels', isFor: isMonitor },
      { path: 'federation', title: 'Federation', isFor: isMonitor },
    ],
  },
  {
    title: 'Cluster',
    places: [
      { path: 'nodes', title: 'Nodes and shards', isFor: isMonitor },
      { path: 'connections', title: 'Connections' },
      { path: 'channels', title: 'Channels' },
      { path: 'feature-flags', title: 'Feature flags' },
    ],
  },
  {
    title: 'Administration',
    places: [
      { path: 'parameters', title: 'Parameters', isFor: mayWritePolicies },
      { path: 'users', title: 'Users', isFor: isAdministrator },
      { path: 'vhosts', title: 'Virtual hosts', isFor: isAdministrator },
      { path: 'audit', title: 'Audit trail', isFor: isAuditor },
      { path: 'definitions', title: 'Definitions', isFor: isAdministrator },
    ],
  },
];

export const PLACES = MENU.flatMap(({ places }) => places);
