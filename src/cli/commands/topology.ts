import type { ListedTopology } from '../../http-api/command-line.ts';
import type { Finding, TopologyEdge } from '../../http-api/topology.ts';
import { CONNECTION_FLAGS, withAdmin } from '../lib/admin-client.ts';
import { AdminError } from '../lib/admin-error.ts';
import { type Given, splitOnce, wholeNumber } from '../lib/arguments.ts';
import { type Command, EXIT_OK, print } from '../lib/command.ts';
import { OBJECT_FLAG } from '../lib/list-command.ts';
import { type Column, objectJson, textTable } from '../lib/table.ts';
import { IN_VHOST, vhostIn } from '../lib/vhost-option.ts';

const DEPTH = 6;
const DEPTH_MAX = 100;

const NODE_COLUMNS: readonly Column<ListedTopology['nodes'][number]>[] = [
  { name: 'queue', value: ({ name }) => name },
  { name: 'type', value: ({ type }) => type },
  { name: 'alike', value: ({ members }) => members },
  { name: 'messages', value: ({ messages }) => messages },
  { name: 'consumers', value: ({ consumers }) => consumers },
  { name: 'in/s', value: ({ publishRate }) => publishRate },
  { name: 'out/s', value: ({ deliverRate }) => deliverRate },
];
const EDGE_COLUMNS: readonly Column<TopologyEdge>[] = [
  { name: 'source', value: ({ from }) => from },
  { name: 'destination', value: ({ to }) => to },
  { name: 'by', value: ({ kind }) => kind },
  { name: 'keys', value: ({ label }) => label },
  { name: 'bindings', value: ({ kind, count }) => (kind === 'binding' ? count : undefined) },
];
/** Findings are shown as a table, which escapes control characters in names. */
const FINDING_COLUMNS: readonly Column<Finding>[] = [
  { name: 'finding', value: ({ kind }) => kind },
  { name: 'what', value: ({ text }) => text },
];

function placeOf(text: string) {
  const [kind, name] = splitOnce(text, ':');
  if (name !== undefined && (kind === 'queue' || kind === 'exchange')) return { kind, name };
  throw new AdminError(`--around is "${text}"; it must be queue:NAME or exchange:NAME`);
}

async function showTopology({ flags }: Given): Promise<number> {
  const depth = wholeNumber('depth', flags.get('depth') ?? String(DEPTH), 0, DEPTH_MAX);
  const around = flags.get('around');
  const query = new URLSearchParams({
    vhost: vhostIn(flags),
    depth: String(depth),
    ...(around !== undefined && placeOf(around)),
  });
  return withAdmin(flags, async client => {
    const answer = await client.api('GET', `warren/cli/topology?${query}`);
    print(flags.has('json') ? objectJson(answer) : `${sectionsOf(answer).join('\n\n')}\n`);
    return EXIT_OK;
  });
}

function sectionsOf({ nodes, edges, leftOut, findings }: ListedTopology): string[] {
  const queues = nodes.filter(({ kind }) => kind === 'queue');
  return [
    textTable(NODE_COLUMNS, queues),
    textTable(EDGE_COLUMNS, edges),
    ...(leftOut === 0 ? [] : [`at least ${leftOut} more objects are not shown: select some with --around`]),
    ...(findings.length === 0 ? [] : [textTable(FINDING_COLUMNS, findings)]),
  ];
}

export const TOPOLOGY_COMMAND: Command = {
  name: 'topology',
  flags: [
    IN_VHOST,
    { name: 'around', value: 'PLACE', help: 'only objects connected to queue:NAME or exchange:NAME' },
    { name: 'depth', value: 'N', help: `with --around: maximum distance from PLACE (default ${DEPTH})` },
    OBJECT_FLAG,
    ...CONNECTION_FLAGS,
  ],
  help: 'Show the connections between exchanges and queues, and probable mistakes',
  details:
    'Probable mistakes are queues with messages but no consumer, bindings that never match, dead letters without a queue, cycles, and arguments without an effect.',
  run: showTopology,
};
