import type { Session } from '../../src/http-api/access.ts';
import { isAdministrator, isAuditor, isMonitor, mayWritePolicies } from './lib/user.ts';

interface Place {
  readonly path: string;
  readonly title: string;
  readonly isFor?: (user: Session) => boolean;
}

export const PLACES: readonly (readonly Place[])[] = [
  [
    { path: '', title: 'Overview' },
    { path: 'nodes', title: 'Nodes and shards', isFor: isMonitor },
  ],
  [
    { path: 'queues', title: 'Queues' },
    { path: 'failed', title: 'Failed messages' },
    { path: 'search', title: 'Find a message' },
    { path: 'exchanges', title: 'Exchanges' },
    { path: 'topology', title: 'Topology' },
    { path: 'trace', title: 'Trace a message' },
  ],
  [
    { path: 'connections', title: 'Connections' },
    { path: 'channels', title: 'Channels' },
  ],
  [
    { path: 'policies', title: 'Policies' },
    { path: 'parameters', title: 'Parameters', isFor: mayWritePolicies },
    { path: 'schedules', title: 'Schedules', isFor: isMonitor },
    { path: 'webhooks', title: 'Webhooks', isFor: isMonitor },
    { path: 'shovels', title: 'Shovels', isFor: isMonitor },
    { path: 'federation', title: 'Federation', isFor: isMonitor },
    { path: 'users', title: 'Users', isFor: isAdministrator },
    { path: 'vhosts', title: 'Virtual hosts', isFor: isAdministrator },
    { path: 'audit', title: 'Audit trail', isFor: isAuditor },
    { path: 'definitions', title: 'Definitions', isFor: isAdministrator },
    { path: 'feature-flags', title: 'Feature flags' },
  ],
];
