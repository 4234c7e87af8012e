import type { ExplainedToken } from '../../http-api/command-line.ts';
import { printable } from '../../lib/printable.ts';
import { CONNECTION_FLAGS, withAdmin } from '../lib/admin-client.ts';
import { type Command, complain, EXIT_ERROR, EXIT_OK, print } from '../lib/command.ts';
import { OBJECT_FLAG } from '../lib/list-command.ts';
import { readPassword } from '../lib/passwords.ts';
import { type Column, objectJson, textTable } from '../lib/table.ts';

const COLUMNS: readonly Column<ExplainedToken['permissions'][number]>[] = [
  { name: 'may', value: ({ operation }) => operation },
  { name: 'vhost', value: ({ vhost }) => vhost },
  { name: 'queues and exchanges', value: ({ name }) => name },
  { name: 'routing keys', value: ({ routingKey }) => routingKey ?? 'none of topic exchanges' },
];

function toText({ fault, user, tags, endsAtMs, permissions, unusedScopes }: ExplainedToken): string {
  const end = endsAtMs === undefined ? '' : new Date(endsAtMs).toISOString();
  const sections = [
    fault === undefined ? `valid until ${end}` : `not valid: ${printable(fault)}`,
    printable(`user ${user}${tags.length === 0 ? ', without tags' : `, with the tags ${tags.join(', ')}`}`),
    permissions.length === 0 ? 'no permissions: the user may enter no virtual host' : textTable(COLUMNS, permissions),
    ...(unusedScopes.length === 0 ? [] : [`scopes that mean nothing here: ${printable(unusedScopes.join(' '))}`]),
  ];
  return `${sections.join('\n\n')}\n`;
}

export const TOKEN_COMMANDS: readonly Command[] = [
  {
    name: 'token explain',
    flags: [OBJECT_FLAG, ...CONNECTION_FLAGS],
    help: 'Check a token (OAuth 2), and show its user and permissions',
    details:
      'The token is read from standard input. The command itself logs in with WARREN_USER and WARREN_PASSWORD. The exit code is 1 if the token is not valid.',
    run: async ({ flags }) => {
      const token = (await readPassword('Token: ')).trim().replace(/^bearer +/i, '');
      if (token === '') return complain('there is no token on standard input');
      return withAdmin(flags, async client => {
        const answer = await client.api('POST', 'warren/cli/explain-token', { token });
        const { fault, endsAtMs, ...contents } = answer;
        print(flags.has('json') ? objectJson({ ...contents, fault, endsAtMs }) : toText(answer));
        return answer.fault === undefined ? EXIT_OK : EXIT_ERROR;
      });
    },
  },
];
