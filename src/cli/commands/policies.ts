import { jsonText, parseJson } from '../../broker/policies/json-value.ts';
import {
  ADDITIVE_POLICY,
  OPERATOR_POLICY,
  POLICY,
  type PolicyComponent,
} from '../../broker/policies/parameter-records.ts';
import type { ListedRows } from '../../http-api/command-line.ts';
import { type AdminClient, CONNECTION_FLAGS, withAdmin } from '../lib/admin-client.ts';
import type { FlagSpec, Given } from '../lib/arguments.ts';
import { sendChange } from '../lib/change-command.ts';
import { type Command, complain, EXIT_OK } from '../lib/command.ts';
import { jsonArgument } from '../lib/json-argument.ts';
import { listCommand } from '../lib/list-command.ts';
import { fieldColumns, pagesOf, rowsOf } from '../lib/node-lists.ts';
import { agreeToChange, LOSS_FLAGS, reportNoChange } from '../lib/policy-warnings.ts';
import { IN_VHOST, VHOST_FLAG, vhostIn } from '../lib/vhost-option.ts';

const APPLY_TO = 'queues, classic_queues, quorum_queues, streams, exchanges or all';
const SET_FLAGS: readonly FlagSpec[] = [
  IN_VHOST,
  { name: 'priority', value: 'NUMBER', help: 'if several policies match, the highest priority applies (default 0)' },
  { name: 'apply-to', value: 'WHAT', help: `${APPLY_TO} (default all)` },
];
const SET_ADDITIVE: FlagSpec = { name: 'additive', help: 'apply in addition to other policies' };
const CLEAR_ADDITIVE: FlagSpec = {
  name: 'additive',
  help: 'remove the additive policy, even if an ordinary one has the same name',
};

const DEFINITION =
  'DEFINITION is a JSON object with arguments of queues, without "x-": \'{"max-length":1000,"overflow":"reject-publish"}\'.\n' +
  'PATTERN is a regular expression that matches any part of a name; ^ and $ stand for its ends. The policy applies ' +
  'to existing queues and exchanges at once.';
const ONLY_ONE = '\nWithout --additive, only one of the policies that match a queue applies to it.';

type Listed = ListedRows['policies'];

const componentOf = (ofOperators: boolean, isAdditive: boolean): PolicyComponent =>
  ofOperators ? OPERATOR_POLICY : isAdditive ? ADDITIVE_POLICY : POLICY;

/** Whether an ordinary and an additive policy have this name. */
async function kindsNamed(client: AdminClient, vhost: string, name: string) {
  const named = (await rowsOf(client, 'policies', vhost)).filter(policy => policy.name === name);
  return { hasOrdinary: named.some(one => !one.additive), hasAdditive: named.some(one => one.additive) };
}

/** The two kinds have separate names, so that a tool for RabbitMQ never replaces an additive policy. */
const tellOfNamesake = (name: string, isAdditive: boolean): number =>
  complain(`the ${isAdditive ? 'additive' : 'ordinary'} policy '${name}' is another policy, and stays`);

async function runSet({ positionals: [name, pattern, text], flags }: Given, ofOperators: boolean): Promise<number> {
  const priority = Number(flags.get('priority') ?? 0);
  if (!Number.isFinite(priority)) return complain(`--priority is "${flags.get('priority')}"; it must be a number`);
  const applyTo = flags.get('apply-to') || 'all';
  const definition = jsonArgument('DEFINITION', text!);
  const key = { vhost: vhostIn(flags), name: name! };
  const isAdditive = flags.has('additive');
  const component = componentOf(ofOperators, isAdditive);
  const value = { pattern: pattern!, priority, 'apply-to': applyTo, definition: parseJson(definition) ?? null };
  return withAdmin(flags, async client => {
    const shown = await agreeToChange(client, { ...key, component, value: jsonText(value) }, flags);
    if (flags.has('dry-run')) return reportNoChange();
    await sendChange(client, { kind: 'policy', ...key, component, value, shown });
    if (ofOperators) return EXIT_OK;
    const { hasOrdinary, hasAdditive } = await kindsNamed(client, key.vhost, key.name);
    if (hasOrdinary && hasAdditive) tellOfNamesake(key.name, !isAdditive);
    return EXIT_OK;
  });
}

function runClear({ positionals: [name], flags }: Given, ofOperators: boolean): Promise<number> {
  const key = { vhost: vhostIn(flags), name: name! };
  return withAdmin(flags, async client => {
    const { hasOrdinary, hasAdditive } = await kindsNamed(client, key.vhost, key.name);
    const isAdditive = !ofOperators && (flags.has('additive') || (hasAdditive && !hasOrdinary));
    const parameter = { ...key, component: componentOf(ofOperators, isAdditive) };
    const shown = await agreeToChange(client, parameter, flags);
    if (flags.has('dry-run')) return reportNoChange();
    await sendChange(client, { kind: 'policy', ...parameter, shown });
    if (!ofOperators && hasOrdinary && hasAdditive) tellOfNamesake(key.name, !isAdditive);
    return EXIT_OK;
  });
}

/** Returns the commands for policies or for operator policies. */
export function policyCommands(
  family: string,
  { ofOperators, help }: { readonly ofOperators: boolean; readonly help: string },
): Command[] {
  const ofOthers = <Item>(item: Item): Item[] => (ofOperators ? [] : [item]);
  return [
    listCommand<Listed>({
      name: `${family} list`,
      help: `List ${help}`,
      flags: [VHOST_FLAG],
      columns: [
        ...fieldColumns('vhost', 'name', 'pattern', 'applyTo', 'priority'),
        { name: 'definition', value: ({ definition }) => ({ json: definition }) },
        ...ofOthers({ name: 'additive', value: (row: Listed) => row.additive || undefined, isDetail: 'some' as const }),
      ],
      order: ['vhost', 'name'],
      pages: pagesOf(ofOperators ? 'operator-policies' : 'policies'),
    }),
    {
      name: `${family} set`,
      positionals: [
        { name: 'NAME', count: 'one' },
        { name: 'PATTERN', count: 'one' },
        { name: 'DEFINITION', count: 'one' },
      ],
      flags: [...SET_FLAGS, ...ofOthers(SET_ADDITIVE), ...LOSS_FLAGS, ...CONNECTION_FLAGS],
      help: ofOperators
        ? 'Set limits that policies and arguments cannot exceed'
        : 'Set limits and other settings for all queues and exchanges whose names match a pattern',
      details: ofOperators ? DEFINITION : DEFINITION + ONLY_ONE,
      run: given => runSet(given, ofOperators),
    },
    {
      name: `${family} clear`,
      positionals: [{ name: 'NAME', count: 'one' }],
      flags: [IN_VHOST, ...ofOthers(CLEAR_ADDITIVE), ...LOSS_FLAGS, ...CONNECTION_FLAGS],
      help: `Remove one of the ${help}`,
      run: given => runClear(given, ofOperators),
    },
  ];
}

export const POLICY_COMMANDS: readonly Command[] = policyCommands('policies', {
  ofOperators: false,
  help: 'policies',
});
