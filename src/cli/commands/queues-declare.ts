import { QUEUE_ARGUMENTS } from '../../broker/arguments/queue-arguments.ts';
import { QUEUE_TYPE } from '../../broker/arguments/queue-type.ts';
import { keptSettingsText } from '../../broker/policies/job-settings.ts';
import { at } from '../../http-api/paths.ts';
import { type JsonObject, toJsonText } from '../../protocols/http/requests/json.ts';
import { CONNECTION_FLAGS, sendRequest, withAdmin } from '../lib/admin-client.ts';
import type { Given } from '../lib/arguments.ts';
import { type Command, complain, EXIT_OK, print } from '../lib/command.ts';
import { dryRunResponse } from '../lib/dry-run-response.ts';
import { objectIn } from '../lib/json-argument.ts';
import { agreeToLosses, LOSS_FLAGS, reportNoChange } from '../lib/policy-warnings.ts';
import { nameInPath } from '../lib/topology-names.ts';
import { IN_VHOST, vhostIn } from '../lib/vhost-option.ts';

const TYPES = ['quorum', 'classic', 'stream'];

async function declareJobQueue(name: string, flags: Given['flags'], queueArguments: JsonObject): Promise<number> {
  if (flags.get('preset') !== 'jobs') return complain(`--preset is "${flags.get('preset')}"; it must be jobs`);
  if (flags.has('auto-delete')) return complain('a job queue cannot have --auto-delete');
  const body = { settings: flags.has('settings') ? objectIn(flags, 'settings') : undefined, arguments: queueArguments };
  const shown = (value: unknown): string => (value === undefined ? 'default' : toJsonText(value));
  const path = at('warren/job-queues/:vhost/:queue', vhostIn(flags), name);
  return withAdmin(flags, async client => {
    const losses = await dryRunResponse(client.api('POST', `${path}/dry-run`, body), flags);
    const [bound] = await agreeToLosses(losses ? [losses] : [], flags);
    if (flags.has('dry-run')) return reportNoChange();
    const {
      changes,
      kept_settings: kept,
      warnings,
    } = await client.api('PUT', `${path}?${bound ? `shown=${bound}` : ''}`, body);
    for (const { setting, from, to } of changes) print(`${setting}: ${shown(from)} -> ${shown(to)}\n`);
    if (kept !== undefined) complain(keptSettingsText(toJsonText(kept)));
    for (const warning of warnings) complain(warning);
    return EXIT_OK;
  });
}

async function declare({ positionals: [name], flags }: Given): Promise<number> {
  const path = at('queues/:vhost/:queue', vhostIn(flags), nameInPath('QUEUE', name!));
  const given = objectIn(flags, 'arguments');
  // The broker would store the key of a policy as an argument without effect, and arguments cannot be changed.
  const bare = Object.keys(given).find(key => QUEUE_ARGUMENTS.some(argument => argument.name === `x-${key}`));
  if (bare !== undefined) return complain(`the argument '${bare}' would have no effect; did you mean 'x-${bare}'?`);
  const type = flags.get('type');
  if (type !== undefined && !TYPES.includes(type))
    return complain(`--type is "${type}"; it must be one of ${TYPES.join(', ')}`);
  if (type !== undefined && (given[QUEUE_TYPE] ?? type) !== type)
    return complain(`--type and the argument ${QUEUE_TYPE} name different types`);
  const queueArguments = type === undefined ? given : { ...given, [QUEUE_TYPE]: type };
  if (flags.has('preset')) return declareJobQueue(name!, flags, queueArguments);
  const needless = ['settings', 'dry-run'].find(option => flags.has(option));
  if (needless !== undefined) return complain(`--${needless} needs --preset jobs`);
  return sendRequest(flags, 'PUT', path, {
    durable: true,
    auto_delete: flags.has('auto-delete'),
    arguments: queueArguments,
  });
}

export const QUEUE_DECLARE_COMMAND: Command = {
  name: 'queues declare',
  positionals: [{ name: 'QUEUE', count: 'one' }],
  flags: [
    {
      name: 'preset',
      value: 'jobs',
      help: 'make a job queue: retries, the dead-letter queue QUEUE.failed, job states, deduplication',
    },
    { name: 'settings', value: 'JSON', help: 'replace the settings of the job queue: {"delivery-limit":4}' },
    { name: 'type', value: TYPES.join('|'), help: 'type of the queue (default: that of the virtual host)' },
    { name: 'arguments', value: 'JSON', help: 'arguments of the queue: {"x-max-priority":5}' },
    { name: 'auto-delete', help: 'delete the queue when its last consumer has left' },
    ...LOSS_FLAGS,
    IN_VHOST,
    ...CONNECTION_FLAGS,
  ],
  help: 'Create a durable queue, unless it exists',
  details:
    'The command fails if the queue exists with other arguments. Arguments cannot be changed later; for settings that may change, use --preset jobs or a policy. docs/reference/arguments.md lists all arguments.',
  run: declare,
};
