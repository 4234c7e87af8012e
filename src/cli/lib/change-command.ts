import { policyChangeOf } from '../../admin/parameters/policy-change.ts';
import type { Change } from '../../protocols/http/endpoints/command-line.ts';
import { type AdminClient, CONNECTION_FLAGS, withAdmin } from './admin-client.ts';
import type { FlagSpec, Given } from './arguments.ts';
import { type Command, complain, EXIT_OK } from './command.ts';
import { WITHOUT_ASKING, warnOfPolicies } from './policy-warnings.ts';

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

/** Returns a command that sends one change. */
export const changeCommand = ({ change, flags = [], ...spec }: ChangeSpec): Command => ({
  ...spec,
  flags: [...flags, ...CONNECTION_FLAGS],
  run: async given => {
    const wanted = change(given);
    return withAdmin(given.flags, async client => {
      if (wanted.kind === 'parameter') {
        const { vhost, component = '', name = '', value } = wanted;
        const policy = policyChangeOf({ vhost, component, name }, value);
        if (policy !== undefined) await warnOfPolicies(client, [policy], { flags: WITHOUT_ASKING });
      }
      await sendChange(client, wanted);
      return EXIT_OK;
    });
  },
});
