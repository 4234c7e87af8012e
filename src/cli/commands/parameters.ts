import type { ListedParameter } from '../../http-api/command-line.ts';
import { changeCommand } from '../lib/change-command.ts';
import type { Command } from '../lib/command.ts';
import { jsonArgument } from '../lib/json-argument.ts';
import { listCommand, onePage } from '../lib/list-command.ts';
import { fieldColumns, parametersOf } from '../lib/node-lists.ts';
import { LOSS_FLAGS } from '../lib/policy-warnings.ts';
import { IN_VHOST, VHOST_FLAG, vhostIn } from '../lib/vhost-option.ts';

const DETAILS =
  'A parameter of the component shovel defines a shovel, which runs at once. ' +
  'Parameters of the components federation-upstream and federation-upstream-set connect clusters.';
const COMPONENT = { name: 'COMPONENT', count: 'one' } as const;
export const NAME = { name: 'NAME', count: 'one' } as const;
export const VALUE = { name: 'VALUE', count: 'one' } as const;

export const valueColumns = [
  { name: 'name', value: ({ name }: ListedParameter) => name },
  { name: 'value', value: ({ value }: ListedParameter) => ({ json: value }) },
];

export const PARAMETER_COMMANDS: readonly Command[] = [
  listCommand<ListedParameter>({
    name: 'parameters list',
    help: 'List the parameters of virtual hosts, including operator policies',
    flags: [VHOST_FLAG],
    columns: [...fieldColumns('vhost', 'component'), ...valueColumns],
    order: ['vhost', 'component', 'name'],
    pages: (client, { flags }) => onePage(parametersOf(client, 'vhosts', flags.get('vhost'))),
  }),
  changeCommand({
    name: 'parameters set',
    positionals: [COMPONENT, NAME, VALUE],
    flags: [IN_VHOST, ...LOSS_FLAGS],
    help: 'Set a parameter of a virtual host; the value is any JSON',
    details: DETAILS,
    change: ({ positionals: [component, name, value], flags }) => ({
      kind: 'parameter',
      vhost: vhostIn(flags),
      component: component!,
      name: name!,
      value: jsonArgument('VALUE', value!),
    }),
  }),
  changeCommand({
    name: 'parameters clear',
    positionals: [COMPONENT, NAME],
    flags: [IN_VHOST, ...LOSS_FLAGS],
    help: 'Remove a parameter of a virtual host',
    change: ({ positionals: [component, name], flags }) => ({
      kind: 'parameter',
      vhost: vhostIn(flags),
      component: component!,
      name: name!,
    }),
  }),
];
