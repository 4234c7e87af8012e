import { declared } from '../requests/declared.ts';
import { action, type Call, ok } from '../requests/endpoint.ts';
import { vhostOf } from '../requests/vhost-scope.ts';

/** Lists the vhosts for each kind of permission that the caller has there. An empty pattern allows nothing. */
const listAccess = action('management', ({ management, caller }: Call) => {
  const { view } = management.administration;
  const vhosts = management.topology.vhosts().filter(vhost => caller.identity.permission(vhost) !== undefined);
  const allowedIn = (operation: 'configure' | 'write' | 'read'): string[] =>
    vhosts.filter(vhost => view.permission(caller.user, vhost)?.[operation] !== '');
  return ok({ declares_in: allowedIn('configure'), writes_in: allowedIn('write'), reads_in: allowedIn('read') });
});

/** Shows the caller's permissions for a queue or an exchange with this name. */
const showAccess = action('management', (call: Call) => {
  const permission = call.caller.identity.permission(vhostOf(call));
  const mayDo = (operation: 'configure' | 'write' | 'read'): boolean =>
    permission?.allows(operation, call.path.name!) ?? false;
  const read = mayDo('read');
  return ok({ configure: mayDo('configure'), write: mayDo('write'), read, look: read || call.caller.isViewer });
});

/** Pages use this to hide actions that the caller may not perform. */
export const ACCESS = declared({
  '/warren/access': {
    about: 'Lists the virtual hosts in which the caller has each kind of permission',
    GET: listAccess,
  },
  '/warren/access/:vhost/:name': {
    about: 'Returns whether the caller may configure, write and read the queue or exchange with this name',
    GET: showAccess,
  },
});
