import { useState } from 'preact/hooks';
import { api, at } from '../../lib/api.ts';
import { copy } from '../../lib/copy.ts';
import { FormDialog } from '../../parts/dialog.tsx';
import { TextField } from '../../parts/fields.tsx';
import { complain, say } from '../../parts/notices.tsx';
import { askDefinition, listIn } from '../shovels/definition.ts';
import type { Place } from '../shovels/shovel.ts';

/** The field of a request that names a customer, with its label. */
const CUSTOMER = { key: 'Key of the customer', endpoint: 'URL of the endpoint' } as const;

type Step =
  | { readonly is: 'hidden' | 'missing' }
  | { readonly is: 'shown'; readonly secret: string }
  | { readonly is: 'by-customer'; readonly field: keyof typeof CUSTOMER; readonly secret?: string | undefined };

const HIDDEN: Step = { is: 'hidden' };

const askSecret = async ({ vhost, name }: Place, request: object): Promise<string> =>
  (await api('POST', at('warren/shovels/:vhost/:name/secret', vhost, name), request)).secret!;

/** A request for the secret would create one, so the definition is read first. */
async function firstStep(webhook: Place): Promise<Step> {
  const value = await askDefinition(webhook);
  if (listIn(value, 'dest-secret').length === 0) return { is: 'missing' };
  if (!('dest-uri-header' in value)) return { is: 'shown', secret: await askSecret(webhook, {}) };
  return { is: 'by-customer', field: 'dest-key-header' in value ? 'key' : 'endpoint' };
}

/** The secret with which endpoints check the signatures. It is requested only when the user asks for it. */
export function Secret({ webhook }: { readonly webhook: Place }) {
  const [step, setStep] = useState<Step>(HIDDEN);
  const [customer, setCustomer] = useState('');
  const [isRenewing, setRenewing] = useState(false);
  const show = async (): Promise<void> => setStep(await firstStep(webhook));
  const renew = async (): Promise<void> => {
    await askSecret(webhook, { renew: true });
    say(`${webhook.name} has a new secret.`);
    // The renewal has succeeded, and must not be repeated if the next request fails.
    setStep(HIDDEN);
    await show().catch(complain);
  };
  const find = (event: Event): void => {
    event.preventDefault();
    if (step.is !== 'by-customer') return;
    askSecret(webhook, { [step.field]: customer }).then(secret => setStep({ ...step, secret }), complain);
  };
  const secret = 'secret' in step ? step.secret : undefined;
  return (
    <section class="panel secret" aria-label="Secret">
      <h2>Secret</h2>
      <p class="note">Endpoints use it to check the signature of each call, as in Standard Webhooks.</p>
      {step.is === 'by-customer' && (
        <form onSubmit={find}>
          <TextField
            label={CUSTOMER[step.field]}
            value={customer}
            onChange={typed => {
              setCustomer(typed);
              setStep({ ...step, secret: undefined });
            }}
            isRequired
            hasFocus
          />
          <button type="submit">Show its secret</button>
        </form>
      )}
      <div>
        {step.is === 'hidden' && <code aria-hidden="true">whsec_••••••••••••••••</code>}
        {secret !== undefined && <code>{secret}</code>}
        {secret !== undefined && (
          <button type="button" onClick={() => void copy(secret).then(() => say('Copied the secret.'), complain)}>
            Copy
          </button>
        )}
        {step.is === 'missing' ? (
          <>
            This webhook has no secret, so its calls are not signed.
            <button type="button" onClick={() => void renew().catch(complain)}>
              Create a secret
            </button>
          </>
        ) : (
          <button type="button" onClick={() => (step.is === 'hidden' ? void show().catch(complain) : setStep(HIDDEN))}>
            {step.is === 'hidden' ? 'Show' : 'Hide'}
          </button>
        )}
        {(step.is === 'shown' || step.is === 'by-customer') && (
          <button type="button" onClick={() => setRenewing(true)}>
            {step.is === 'shown' ? 'Renew…' : 'Renew all…'}
          </button>
        )}
      </div>
      {isRenewing && (
        <FormDialog
          title={`Renew the secret of ${webhook.name}?`}
          action="Renew"
          isDangerous
          run={renew}
          onClose={() => setRenewing(false)}
        >
          <p>
            Calls are signed with the new secret and with the current one, until the next renewal. An older secret stops
            working now.
          </p>
          {step.is === 'by-customer' && (
            <p class="warning">
              This renews the secrets of all customers.
              {step.field === 'key' && ' To renew that of one customer, publish its messages with a new key.'}
            </p>
          )}
        </FormDialog>
      )}
    </section>
  );
}
