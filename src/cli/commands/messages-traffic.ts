import { buffer } from 'node:stream/consumers';
import { status } from '@grpc/grpc-js';
import type { TakenMessage } from '../../http-api/messages.ts';
import { at } from '../../http-api/paths.ts';
import { printable } from '../../lib/printable.ts';
import { PERSISTENT } from '../../message/delivery-mode.ts';
import { ID_HEADER } from '../../message/job-key.ts';
import { toJsonText } from '../../protocols/http/requests/json.ts';
import { type AdminClient, CONNECTION_FLAGS, withAdmin } from '../lib/admin-client.ts';
import { AdminError } from '../lib/admin-error.ts';
import { type Given, wholeNumber } from '../lib/arguments.ts';
import { type Command, complain, EXIT_OK, print } from '../lib/command.ts';
import { objectIn } from '../lib/json-argument.ts';
import { JSON_FLAG, OBJECT_FLAG } from '../lib/list-command.ts';
import { pairsOf } from '../lib/request-fields.ts';
import { objectJson } from '../lib/table.ts';
import { exchangeInPath, nameInPath } from '../lib/topology-names.ts';
import { IN_VHOST, vhostIn } from '../lib/vhost-option.ts';

const COUNT_MAX = 1_000;

/** Files and pipes get the body, and a line end after a text without one. Terminals get one line without control characters. */
function printBody({ payload, payload_encoding: encoding }: TakenMessage): void {
  if (process.stdout.isTTY) print(`${printable(payload)}\n`);
  else if (encoding === 'base64') process.stdout.write(Buffer.from(payload, 'base64'));
  else process.stdout.write(payload.endsWith('\n') ? payload : `${payload}\n`);
  if (process.stdout.isTTY && encoding === 'base64') {
    complain('the body is not UTF-8 and is shown in base64; in a file or pipe, the command writes its bytes');
  }
}

/** The header by which a queue deduplicates. The message id needs none, and the publish reports a missing queue. */
async function idHeaderOf(client: AdminClient, vhost: string, name: string): Promise<string> {
  try {
    const settings = await client.api('GET', at('warren/queues/:vhost/:queue/settings', vhost, name));
    const header = settings.find(({ setting }) => setting === ID_HEADER)?.value;
    return typeof header === 'string' && header !== 'message-id' ? header : ID_HEADER;
  } catch (error) {
    if (error instanceof AdminError && error.code === status.NOT_FOUND) return ID_HEADER;
    throw error;
  }
}

async function publish({ positionals: [key, text], flags }: Given): Promise<number> {
  const [vhost, exchange, id] = [vhostIn(flags), flags.get('exchange') ?? '', flags.get('id')];
  if (exchange !== '' && flags.has('create'))
    return complain('--create and --exchange exclude each other; use warren queues declare and warren bindings add');
  const given = { ...objectIn(flags, 'headers'), ...Object.fromEntries(pairsOf(flags, 'header')) };
  const body =
    text === undefined
      ? { payload: (await buffer(process.stdin)).toString('base64'), payload_encoding: 'base64' }
      : { payload: text, payload_encoding: 'string' };
  return withAdmin(flags, async client => {
    if (flags.has('create')) await createQueue(client, vhost, key!);
    const headers: Record<string, unknown> = { ...(id && { [ID_HEADER]: id }), ...given };
    if (id && exchange === '') headers[await idHeaderOf(client, vhost, key!)] ??= id;
    const properties = {
      delivery_mode: PERSISTENT,
      message_id: id,
      content_type: flags.get('content-type'),
      ...(Object.keys(headers).length > 0 && { headers }),
    };
    const path = at('exchanges/:vhost/:exchange/publish', vhost, exchangeInPath(exchange));
    const message = { ...body, routing_key: key, properties };
    const { routed } = await client.api('POST', path, message);
    if (flags.has('json')) print(objectJson({ routed, exchange, routingKey: key, id: id ?? null }));
    else if (routed) print('confirmed\n');
    if (routed) return EXIT_OK;
    return complain(
      exchange === ''
        ? `there is no queue '${key}'; --create creates it`
        : `exchange '${exchange}' routes the key '${key}' to no queue, so the message was dropped; warren trace-route shows why`,
    );
  });
}

/** Leaves an existing queue as it is, because declaring it without its arguments would be refused. */
async function createQueue(client: AdminClient, vhost: string, name: string): Promise<void> {
  const path = at('queues/:vhost/:queue', vhost, nameInPath('QUEUE', name));
  try {
    await client.api('GET', `${path}?columns=name`);
  } catch (error) {
    if (!(error instanceof AdminError) || error.code !== status.NOT_FOUND) throw error;
    await client.api('PUT', path, { durable: true });
  }
}

async function get({ positionals: [queue], flags }: Given): Promise<number> {
  const count = wholeNumber('count', flags.get('count') ?? '1', 1, COUNT_MAX);
  return withAdmin(flags, async client => {
    const request = { count, ackmode: 'ack_requeue_false', encoding: 'auto' };
    const taken = await client.api('POST', at('queues/:vhost/:queue/get', vhostIn(flags), queue!), request);
    if (flags.has('json')) print(`${toJsonText(taken)}\n`);
    else if (taken.length === 0) return complain(`queue '${queue}' has no message that can be delivered now`);
    else for (const message of taken) printBody(message);
    return EXIT_OK;
  });
}

/** Commands that publish and consume, for first tests and scripts. */
export const TRAFFIC_COMMANDS: readonly Command[] = [
  {
    name: 'messages publish',
    positionals: [
      { name: 'QUEUE|KEY', count: 'one' },
      { name: 'TEXT', count: 'maybe' },
    ],
    help: 'Publish a message to a queue or an exchange, and wait for the confirm',
    details:
      'With --exchange, the first word is the routing key. Without TEXT, the body is read from standard input. The message is persistent. The exit code is 1 if it is unroutable.',
    flags: [
      { name: 'exchange', value: 'EXCHANGE', help: 'publish to this exchange, with KEY as the routing key' },
      { name: 'id', value: 'ID', help: 'message id; a job queue stores each id once' },
      { name: 'content-type', value: 'TYPE', help: 'content type of the body, such as application/json' },
      { name: 'header', value: 'NAME=VALUE', help: 'header with a string; can be repeated', mayRepeat: true },
      { name: 'headers', value: 'JSON', help: 'headers of any type: {"x-delay":5000}' },
      { name: 'create', help: 'create the queue if it does not exist' },
      IN_VHOST,
      OBJECT_FLAG,
      ...CONNECTION_FLAGS,
    ],
    run: publish,
  },
  {
    name: 'messages get',
    positionals: [{ name: 'QUEUE', count: 'one' }],
    help: 'Take messages from a queue, and print their bodies',
    details:
      'The messages are removed; warren messages peek shows them without removing them. In a file or pipe, bodies are unchanged, except that a UTF-8 body without a final line break gets one.',
    flags: [
      IN_VHOST,
      { name: 'count', value: 'N', help: `maximum number of messages, up to ${COUNT_MAX} (default 1)` },
      JSON_FLAG,
      ...CONNECTION_FLAGS,
    ],
    run: get,
  },
];
