import type { ListedRows } from '../../http-api/command-line.ts';
import type { AdminClient } from './admin-client.ts';
import type { Given } from './arguments.ts';
import type { Cell, Column } from './table.ts';

const inVhost = (vhost: string | undefined): string =>
  vhost === undefined ? '' : `vhost=${encodeURIComponent(vhost)}`;

const askPages = <Name extends keyof ListedRows>(client: AdminClient, name: Name, vhost: string | undefined) =>
  client.api<Name>('GET', `warren/cli/lists/${name}?${inVhost(vhost)}`);

/** Returns the parameters of the cluster, or those of one virtual host or of all. */
export const parametersOf = async (client: AdminClient, of: 'cluster' | 'vhosts', vhost?: string) =>
  (await client.api('GET', `warren/cli/parameters?global=${of === 'cluster'}&${inVhost(vhost)}`)).flatMap(
    ({ rows }) => rows,
  );

/** Returns the rows of a list, for one virtual host or for all. */
export const rowsOf = async <Name extends keyof ListedRows>(client: AdminClient, name: Name, vhost?: string) =>
  (await askPages(client, name, vhost)).flatMap(({ rows }) => rows);

/** Returns the `pages` of a command that prints a list. */
export const pagesOf = <Name extends keyof ListedRows>(name: Name) =>
  async function* (client: AdminClient, { flags }: Given) {
    yield* await askPages(client, name, flags.get('vhost'));
  };

/** Returns columns that show the fields with the same names. */
export const fieldColumns = <Name extends string>(...names: Name[]): Column<{ readonly [Field in Name]?: Cell }>[] =>
  names.map(name => ({ name, value: row => row[name] }));
