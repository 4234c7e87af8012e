import { isDeepStrictEqual } from 'node:util';
import { at } from '../../http-api/paths.ts';
import { printable } from '../../lib/printable.ts';
import { toJsonText } from '../../protocols/http/requests/json.ts';
import { CONNECTION_FLAGS, sendRequest, withAdmin } from '../lib/admin-client.ts';
import type { Given, Grammar } from '../lib/arguments.ts';
import { type Command, complain, EXIT_OK } from '../lib/command.ts';
import { objectIn } from '../lib/json-argument.ts';
import { exchangeInPath, nameInPath } from '../lib/topology-names.ts';
import { IN_VHOST, vhostIn } from '../lib/vhost-option.ts';

const ONE_BINDING: Omit<Grammar, 'name'> = {
  positionals: [
    { name: 'EXCHANGE', count: 'one' },
    { name: 'DESTINATION', count: 'one' },
    { name: 'KEY', count: 'maybe' },
  ],
  flags: [
    { name: 'to-exchange', help: 'DESTINATION is an exchange, not a queue' },
    { name: 'arguments', value: 'JSON', help: 'arguments of the binding: {"x-match":"all","country":"de"}' },
    IN_VHOST,
    ...CONNECTION_FLAGS,
  ],
};

/** Returns the path of all bindings between the two ends, and the fields that distinguish one of them. */
function namedBy({ positionals: [source, destination, key = ''], flags }: Given) {
  const kind = flags.has('to-exchange') ? 'e' : 'q';
  return {
    path: at(
      `bindings/:vhost/e/:source/${kind}/:destination`,
      vhostIn(flags),
      exchangeInPath(source!),
      nameInPath('DESTINATION', destination!),
    ),
    binding: { routing_key: key, arguments: objectIn(flags, 'arguments') },
  };
}

function add(given: Given): Promise<number> {
  const { path, binding } = namedBy(given);
  return sendRequest(given.flags, 'POST', path, binding);
}

function remove(given: Given): Promise<number> {
  const { path, binding } = namedBy(given);
  const [source, destination] = given.positionals;
  return withAdmin(given.flags, async client => {
    const withKey = (await client.api('GET', path)).filter(one => one.routing_key === binding.routing_key);
    // Several bindings match if clients have sent the same number with different types of AMQP.
    const found = withKey.filter(one => isDeepStrictEqual(one.arguments, binding.arguments));
    for (const one of found) await client.api('DELETE', `${path}/${at(':key', one.properties_key)}`);
    if (found.length > 0) return EXIT_OK;
    const missing = `exchange '${source}' has no binding to '${destination}' with the key '${binding.routing_key}'`;
    const [other] = withKey;
    return complain(
      other === undefined
        ? `${missing}; warren bindings list shows the keys`
        : `${missing} and these arguments; did you mean --arguments '${printable(toJsonText(other.arguments))}'?`,
    );
  });
}

export const BINDING_CHANGE_COMMANDS: readonly Command[] = [
  {
    name: 'bindings add',
    ...ONE_BINDING,
    help: 'Bind a queue or an exchange to an exchange',
    details: 'KEY is the routing key, or for a topic exchange a pattern. Without KEY, it is empty.',
    run: add,
  },
  {
    name: 'bindings delete',
    ...ONE_BINDING,
    help: 'Delete a binding',
    details: 'KEY and --arguments must be those of the binding.',
    run: remove,
  },
];
