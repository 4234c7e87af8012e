import { canonicalName } from '../../broker/access/directory/distinguished-name.ts';
import { nameInDirectory, USER_NAME } from '../../broker/access/directory/user-pattern.ts';
import { parseJson } from '../../broker/policies/json-value.ts';
import { shownUrl } from '../../lib/shown-url.ts';
import { splitNames } from '../../lib/typed-values.ts';
import {
  choice,
  flag,
  integer,
  milliseconds,
  names,
  type Option,
  type OptionValue,
  secret,
  text,
  texts,
} from './option-kinds.ts';

/** Sources of the rights of directory users. */
const RIGHTS = ['groups', 'users'] as const;
const PORT = 389;
const TLS_PORT = 636;

/** Logins with a directory (LDAP). */
export interface LdapConfig {
  /** Tried in this order. */
  readonly servers: readonly string[];
  readonly port: number;
  readonly timeoutMs: number;
  readonly useTls: boolean;
  readonly useStartTls: boolean;
  /** The certificate authority of the servers. Empty for those that Node.js trusts. */
  readonly authorityFile: string;
  readonly userDnPattern: string;
  /** The attribute that contains the name in `userDnPattern`. Empty if the pattern is a distinguished name. */
  readonly dnLookupAttribute: string;
  readonly dnLookupBase: string;
  /** The account for reading entries. Empty for anonymous access. */
  readonly dnLookupBind: { readonly userDn: string; readonly password: string };
  readonly groupLookupBase: string;
  readonly groupMemberAttribute: string;
  /** Names of stored users by the canonical names of the groups that get their rights. */
  readonly groups: ReadonlyMap<string, string>;
  readonly rights: (typeof RIGHTS)[number];
  readonly checkIntervalMs: number;
}

const GROUPS = texts(
  'ldap.groups',
  'groups (distinguished names) and the stored users whose rights their members have',
);

export const LDAP_OPTIONS: readonly Option[] = [
  names('ldap.servers', '', 'host names of the LDAP servers, in the order in which they are tried'),
  integer('ldap.port', 0, 0, 65_535, `port of the LDAP servers; 0: ${PORT}, or ${TLS_PORT} with ldap.useTls`),
  milliseconds('ldap.timeoutMs', 3_000, 100, 60_000, 'time after which a server that does not answer is given up'),
  flag('ldap.useTls', false, 'whether connections to the servers begin with TLS (ldaps)'),
  flag('ldap.useStartTls', false, 'whether connections to the servers change to TLS (StartTLS)'),
  text('ldap.authorityFile', '', 'certificate authority of the LDAP servers (PEM), if it is not a public one'),
  text(
    'ldap.userDnPattern',
    USER_NAME,
    `name of a user in the directory; ${USER_NAME} is replaced by the name that the client sends`,
    /\$\{username\}/,
    `a string that contains ${USER_NAME}`,
  ),
  text(
    'ldap.dnLookupAttribute',
    '',
    'attribute by which users are searched, if userDnPattern is not a distinguished name',
  ),
  text('ldap.dnLookupBase', '', 'entry below which users are searched'),
  text('ldap.dnLookupBind.userDn', '', 'account that reads users and groups; without one, they are read anonymously'),
  secret('ldap.dnLookupBind.password', 'password of the account in ldap.dnLookupBind.userDn'),
  text('ldap.groupLookupBase', '', 'entry below which groups are searched; default: ldap.dnLookupBase'),
  text('ldap.groupMemberAttribute', 'member', 'attribute of groups that contains their members', /^[A-Za-z][\w;-]*$/),
  {
    ...GROUPS,
    wanted: 'distinguished names with the name of a user each; in the environment as JSON',
    parse: raw => {
      const groups = GROUPS.parse(typeof raw === 'string' && raw !== '' ? parseJson(raw) : raw);
      return Object.keys(groups ?? {}).every(group => canonicalName(group) !== undefined) ? groups : undefined;
    },
  },
  choice(
    'ldap.rights',
    'groups',
    RIGHTS,
    'where the rights of users come from: groups (ldap.groups), or users (the stored user of the same name)',
  ),
  milliseconds(
    'ldap.checkIntervalMs',
    5 * 60_000,
    5_000,
    86_400_000,
    'interval at which the entries of connected users are read again',
  ),
];

export function buildLdap(values: ReadonlyMap<string, OptionValue>): LdapConfig {
  const string = (name: string): string => values.get(`ldap.${name}`) as string;
  const number = (name: string): number => values.get(`ldap.${name}`) as number;
  const isOn = (name: string): boolean => values.get(`ldap.${name}`) as boolean;
  const groups = Object.entries(values.get('ldap.groups') as Readonly<Record<string, string>>);
  return {
    servers: splitNames(string('servers')),
    port: number('port') || (isOn('useTls') ? TLS_PORT : PORT),
    timeoutMs: number('timeoutMs'),
    useTls: isOn('useTls'),
    useStartTls: isOn('useStartTls'),
    authorityFile: string('authorityFile'),
    userDnPattern: string('userDnPattern'),
    dnLookupAttribute: string('dnLookupAttribute'),
    dnLookupBase: string('dnLookupBase'),
    dnLookupBind: { userDn: string('dnLookupBind.userDn'), password: string('dnLookupBind.password') },
    groupLookupBase: string('groupLookupBase') || string('dnLookupBase'),
    groupMemberAttribute: string('groupMemberAttribute'),
    groups: new Map(groups.map(([group, user]) => [canonicalName(group)!, user])),
    rights: string('rights') as LdapConfig['rights'],
    checkIntervalMs: number('checkIntervalMs'),
  };
}

/** Returns an error text if the options are contradictory, or would send passwords in clear text. */
export function checkLdap(ldap: LdapConfig, isUsed: boolean): string | undefined {
  const { servers, useTls, useStartTls, userDnPattern, dnLookupAttribute, dnLookupBase, dnLookupBind } = ldap;
  const { rights, groups, groupLookupBase } = ldap;
  if (!isUsed) {
    return servers.length === 0 ? undefined : 'logins by LDAP need ldap in "auth.order": set it to ldap,internal';
  }
  if (servers.length === 0) return '"auth.order" lists ldap; set "ldap.servers" to the host names of the LDAP servers';
  const wrong = servers.find(server => /[/\s@]/.test(server) || /^[^:]+:\d*$/.test(server));
  if (wrong !== undefined) {
    return `"ldap.servers" has ${JSON.stringify(shownUrl(wrong))}; it must be a host name alone: the port is "ldap.port", and "ldap.useTls" stands for ldaps://`;
  }
  if (useTls && useStartTls) return '"ldap.useTls" and "ldap.useStartTls" exclude each other';
  const remote = servers.find(server => !isThisMachine(server));
  if (!useTls && !useStartTls && remote !== undefined) {
    return `passwords would be sent to ${remote} without encryption; set "ldap.useStartTls" or "ldap.useTls" to true`;
  }
  if (dnLookupAttribute !== '' && dnLookupBase === '') {
    return '"ldap.dnLookupAttribute" needs "ldap.dnLookupBase", the entry below which users are searched';
  }
  if (dnLookupAttribute === '' && 'text' in nameInDirectory(userDnPattern, '')) {
    return `"ldap.userDnPattern" is ${JSON.stringify(userDnPattern)}, which is not a distinguished name; set "ldap.dnLookupAttribute" and "ldap.dnLookupBase", too`;
  }
  if ((dnLookupBind.userDn === '') !== (dnLookupBind.password === '')) {
    return '"ldap.dnLookupBind.userDn" and "ldap.dnLookupBind.password" belong together; set both';
  }
  if (rights === 'users') return undefined;
  if (groups.size === 0) {
    return '"ldap.groups" is empty, so users of the directory have no rights; list groups, or set "ldap.rights" to users';
  }
  if (groupLookupBase === '') return 'set "ldap.groupLookupBase" to the entry below which groups are searched';
  return undefined;
}

const isThisMachine = (host: string): boolean =>
  host.toLowerCase() === 'localhost' || /^127(\.\d+){3}$/.test(host) || host === '::1';
