import { at } from '../../http-api/paths.ts';
import type { RouteStep } from '../../http-api/topology.ts';
import { printable } from '../../lib/printable.ts';
import { CONNECTION_FLAGS, withAdmin } from '../lib/admin-client.ts';
import type { Given } from '../lib/arguments.ts';
import { type Command, EXIT_OK, print } from '../lib/command.ts';
import { objectIn } from '../lib/json-argument.ts';
import { OBJECT_FLAG } from '../lib/list-command.ts';
import { type Column, objectJson, textTable } from '../lib/table.ts';
import { IN_VHOST, vhostIn } from '../lib/vhost-option.ts';

const STEP_COLUMNS: readonly Column<RouteStep>[] = [
  { name: 'source', value: ({ from }) => `${from.kind} '${from.name}'` },
  { name: 'destination', value: ({ to }) => `${to.kind} '${to.name}'` },
  { name: 'goes', value: ({ taken }) => (taken ? 'yes' : 'no') },
  { name: 'reason', value: ({ reason }) => reason },
];

async function traceRoute({ positionals: [exchange, routingKey = ''], flags }: Given): Promise<number> {
  const headers = objectIn(flags, 'headers');
  return withAdmin(flags, async client => {
    const request = { exchange, routing_key: routingKey, headers };
    const answer = await client.api('POST', at('warren/trace-route/:vhost', vhostIn(flags)), request);
    const { steps, queues, outcome } = answer;
    if (flags.has('json')) print(objectJson(answer));
    else {
      const names = queues.length > 1 ? `: ${queues.join(', ')}` : '';
      print(`${textTable(STEP_COLUMNS, steps)}\n\n${printable(`${outcome}${names}`)}\n`);
    }
    return EXIT_OK;
  });
}

export const TRACE_ROUTE_COMMAND: Command = {
  name: 'trace-route',
  positionals: [
    { name: 'EXCHANGE', count: 'one' },
    { name: 'KEY', count: 'maybe' },
  ],
  flags: [
    IN_VHOST,
    { name: 'headers', value: 'JSON', help: 'headers of the message: {"country": "de"}' },
    OBJECT_FLAG,
    ...CONNECTION_FLAGS,
  ],
  help: 'Show the queues that a message would reach, and why, without publishing it',
  details: 'Use "" as EXCHANGE for the default exchange.',
  run: traceRoute,
};
