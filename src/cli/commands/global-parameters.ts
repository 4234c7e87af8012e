import type { ListedParameter } from '../../http-api/command-line.ts';
import { changeCommand } from '../lib/change-command.ts';
import type { Command } from '../lib/command.ts';
import { jsonArgument } from '../lib/json-argument.ts';
import { listCommand, onePage } from '../lib/list-command.ts';
import { parametersOf } from '../lib/node-lists.ts';
import { NAME, VALUE, valueColumns } from './parameters.ts';

export const GLOBAL_PARAMETER_COMMANDS: readonly Command[] = [
  listCommand<ListedParameter>({
    name: 'global-parameters list',
    help: 'List the parameters of the cluster',
    columns: valueColumns,
    order: ['name'],
    pages: client => onePage(parametersOf(client, 'cluster')),
  }),
  changeCommand({
    name: 'global-parameters set',
    positionals: [NAME, VALUE],
    help: 'Set a parameter of the cluster; the value is any JSON',
    change: ({ positionals: [name, value] }) => ({
      kind: 'parameter',
      name: name!,
      value: jsonArgument('VALUE', value!),
    }),
  }),
  changeCommand({
    name: 'global-parameters clear',
    positionals: [NAME],
    help: 'Remove a parameter of the cluster',
    change: ({ positionals: [name] }) => ({ kind: 'parameter', name: name! }),
  }),
];
