import { policyChangeOf } from '../../admin/parameters/policy-change.ts';
import { at } from '../../http-api/paths.ts';
import type { Change } from '../../protocols/http/endpoints/command-line.ts';
import { SHOVEL } from '../../service-definitions/shovel/consent.ts';
import { type AdminClient, CONNECTION_FLAGS, withAdmin } from './admin-client.ts';
import type { FlagSpec, Given } from './arguments.ts';
import { type Command, complain, EXIT_OK } from './command.ts';
import { dryRunResponse } from './dry-run-response.ts';
import { agreeToChange, agreeToLosses, reportNoChange } from './policy-warnings.ts';
import { numbered } from './task-end.ts';
import { vhostIn } from './vhost-option.ts';

interface ChangeSpec extends Omit<Command, 'flags' | 'run'> {
  readonly flags?: readonly FlagSpec[];
  /** Throws `WrongInput` for an invalid command line. */
  readonly change: (given: Given) => Change;
}

/** Sends a change. Prints only warnings about parts without effect. */
export async function sendChange(client: AdminClient, change: Change): Promise<void> {
  const { remarks } = await client.api('POST', 'warren/cli/changes', change);
  for (const warning of remarks) complain(warning);
}

/** Deletes a shovel. That deletes the queue that it has created, which the command does not name. */
async function deleteShovel(client: AdminClient, vhost: string, name: string, flags: Given['flags']): Promise<number> {
  const counted = await dryRunResponse(
    client.api('GET', at('warren/shovels/:vhost/:name/removal', vhost, name)),
    flags,
  );
  const warnings = counted?.messages ? [`the queue of the shovel is deleted with ${numbered(counted.messages)}`] : [];
  const [shown] = await agreeToLosses(
    counted ? [{ ...counted, warnings, deletes_data: warnings.length > 0 }] : [],
    flags,
  );
  if (flags.has('dry-run')) return reportNoChange();
  await sendChange(client, { kind: 'shovel', vhost, name, change: 'delete', shown });
  return EXIT_OK;
}

const deletesShovel = (change: Change): boolean =>
  change.kind === 'shovel'
    ? change.change === 'delete'
    : change.kind === 'parameter' && change.component === SHOVEL && change.value === undefined;

/** Returns a command that sends one change. */
export const changeCommand = ({ change, flags = [], ...spec }: ChangeSpec): Command => ({
  ...spec,
  flags: [...flags, ...CONNECTION_FLAGS],
  run: async given => {
    const wanted = change(given);
    return withAdmin(given.flags, async client => {
      if (deletesShovel(wanted) && 'name' in wanted)
        return deleteShovel(client, vhostIn(given.flags), wanted.name!, given.flags);
      if (wanted.kind === 'parameter') {
        const { vhost, component = '', name = '', value } = wanted;
        const policy = policyChangeOf({ vhost, component, name }, value);
        const shown = policy && (await agreeToChange(client, policy, given.flags));
        if (given.flags.has('dry-run')) return reportNoChange();
        await sendChange(client, { ...wanted, shown });
      } else await sendChange(client, wanted);
      return EXIT_OK;
    });
  },
});
