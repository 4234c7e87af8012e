import { at } from '../../http-api/paths.ts';
import { type Row, tableText } from './output.ts';
import { type OwnNode, orMissing } from './own-node.ts';
import { EXIT, Fault, type Tool, type Tools } from './tool.ts';

const MISSING = 'Parameter does not exist';

/** Parses JSON on the command line. */
export function parsed(text: string, parse: (text: string) => unknown = JSON.parse): unknown {
  try {
    return parse(text);
  } catch (error) {
    throw new Fault(EXIT.unavailable, `JSON decoding error. Reason: ${(error as Error).message}`);
  }
}

export async function checkVhost(node: OwnNode, vhost: string): Promise<void> {
  await orMissing(node.ask('GET', at('/vhosts/:vhost', vhost)), EXIT.data, `Virtual host '${vhost}' does not exist`);
}

/** The values of this column are JSON in a text, with every formatter. */
const withText = (column: string, rows: readonly Row[]): readonly Row[] =>
  rows.map(row => ({ ...row, [column]: JSON.stringify(row[column]) }));

const clearing = (
  heading: Tool['heading'],
  usage: string,
  path: (words: Parameters<Tool['run']>[1]) => string,
): Tool => ({
  usage,
  ...(heading && { heading }),
  run: async (node, words) => {
    await orMissing(node.ask('DELETE', path(words)), EXIT.unavailable, MISSING);
  },
});

function policyTools(
  kind: 'policy' | 'operator_policy',
  path: 'policies' | 'operator-policies',
  names: { one: string; set: string; list: string },
): Tools {
  return {
    [`set_${kind}`]: {
      usage: '<name> <pattern> <definition>',
      options: ['priority', 'apply-to'],
      heading: ({ rest: [name, pattern, definition], vhost, options }) =>
        `Setting ${names.set} "${name}" for pattern "${pattern}" to "${definition}" with priority "${options.get('priority') ?? 0}" for vhost "${vhost}" ...`,
      run: async (node, { rest: [name, pattern, definition], vhost, options }) => {
        const body = {
          pattern,
          definition: parsed(definition!),
          priority: Number(options.get('priority') ?? 0),
          'apply-to': options.get('apply-to') ?? 'all',
        };
        await checkVhost(node, vhost);
        await node.ask('PUT', at(`/${path}/:vhost/:name`, vhost, name!), { body });
      },
    },
    [`clear_${kind}`]: clearing(
      ({ rest: [name], vhost }) => `Clearing ${names.one} "${name}" on vhost "${vhost}" ...`,
      '<name>',
      ({ rest: [name], vhost }) => at(`/${path}/:vhost/:name`, vhost, name!),
    ),
    [`list_${kind.replace('policy', 'policies')}`]: {
      heading: ({ vhost }) => `Listing ${names.list} for vhost "${vhost}" ...`,
      run: async (node, words) => {
        await checkVhost(node, words.vhost);
        const rows = await node.ask('GET', at(`/${path}/:vhost`, words.vhost));
        const columns = ['vhost', 'name', 'pattern', 'apply-to', 'definition', 'priority'];
        return tableText(words, columns, withText('definition', rows));
      },
    },
  };
}

export const PARAMETER_TOOLS: Tools = {
  ...policyTools('policy', 'policies', { one: 'policy', set: 'policy', list: 'policies' }),
  ...policyTools('operator_policy', 'operator-policies', {
    one: 'operator policy',
    set: 'operator policy override',
    list: 'operator policy overrides',
  }),
  set_parameter: {
    usage: '<component_name> <name> <value>',
    heading: ({ rest: [component, name, value], vhost }) =>
      `Setting runtime parameter "${name}" for component "${component}" to "${value}" in vhost "${vhost}" ...`,
    run: async (node, { rest: [component, name, value], vhost }) => {
      const body = { value: parsed(value!) };
      await checkVhost(node, vhost);
      await node.ask('PUT', at('/parameters/:component/:vhost/:name', component!, vhost, name!), { body });
    },
  },
  clear_parameter: clearing(
    ({ rest: [component, name], vhost }) =>
      `Clearing runtime parameter "${name}" for component "${component}" on vhost "${vhost}" ...`,
    '<component_name> <name>',
    ({ rest: [component, name], vhost }) => at('/parameters/:component/:vhost/:name', component!, vhost, name!),
  ),
  list_parameters: {
    heading: ({ vhost }) => `Listing runtime parameters for vhost "${vhost}" ...`,
    run: async (node, words) => {
      await checkVhost(node, words.vhost);
      const rows = await node.ask('GET', '/parameters');
      const own = rows.filter(({ vhost }) => vhost === words.vhost);
      return tableText(words, ['component', 'name', 'value'], withText('value', own));
    },
  },
  set_global_parameter: {
    usage: '<name> <value>',
    heading: ({ rest: [name, value] }) => `Setting global runtime parameter "${name}" to "${value}" ...`,
    run: async (node, { rest: [name, value] }) => {
      await node.ask('PUT', at('/global-parameters/:name', name!), { body: { value: parsed(value!) } });
    },
  },
  clear_global_parameter: clearing(
    ({ rest: [name] }) => `Clearing global runtime parameter "${name}" ...`,
    '<name>',
    ({ rest: [name] }) => at('/global-parameters/:name', name!),
  ),
  list_global_parameters: {
    heading: () => 'Listing global runtime parameters ...',
    run: async (node, words) =>
      tableText(words, ['name', 'value'], withText('value', await node.ask('GET', '/global-parameters'))),
  },
};
