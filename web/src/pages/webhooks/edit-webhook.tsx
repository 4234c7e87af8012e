import { useState } from 'preact/hooks';
import type { Shovel } from '../../../../src/http-api/services.ts';
import { api, at, putNew } from '../../lib/api.ts';
import { go } from '../../lib/route.ts';
import { isAdministrator, useUser } from '../../lib/user.ts';
import { FormDialog } from '../../parts/dialog.tsx';
import { AreaField, ChoiceField, NameField, TextField, Tick } from '../../parts/fields.tsx';
import { say } from '../../parts/notices.tsx';
import { Waiting } from '../../parts/small.tsx';
import { useChosenVhost, usePickedVhost, useVhosts } from '../../parts/vhosts.tsx';
import { useQueueNames } from '../queue/queue-names.ts';
import { type Definition, useDefinition } from '../shovels/definition.ts';
import { definitionPath } from '../shovels/shovel.ts';
import { type Draft, definitionOf, draftOf, userOf } from './draft.ts';

const KINDS = [
  ['url', 'One URL for all messages'],
  ['header', 'Each message has its URL in a header'],
] as const;

interface EditProps {
  /** Undefined for a new webhook. */
  readonly webhook?: Shovel;
  readonly onClose: () => void;
  readonly onDone: () => void;
}

/** Creates a webhook, or changes one. */
export function EditWebhook({ webhook, onClose, onDone }: EditProps) {
  const chosen = useChosenVhost();
  const vhosts = useVhosts();
  const [vhost, setVhost] = usePickedVhost(webhook?.vhost ?? chosen);
  const [name, setName] = useState(webhook?.name ?? '');
  const { definition, error } = useDefinition(webhook);
  const stored = definition ?? {};
  const [typed, setTyped] = useState<Partial<Draft>>({});
  const draft = { ...draftOf(stored), ...typed };
  const isReady = webhook === undefined || definition !== undefined;
  // What the button says must not change while the dialog is open.
  const [isPaused] = useState(webhook?.exact_state === 'paused');
  const run = async (): Promise<void> => {
    const [path, value] = [definitionPath({ vhost, name }), definitionOf(draft, stored, vhost)];
    await (webhook ? api('PUT', path, { value }) : putNew(`a webhook or shovel called ${name}`, path, { value }));
    // An unchanged definition keeps its pause.
    if (isPaused) await api('PUT', at('shovels/vhost/:vhost/:name/resume', vhost, name));
    onDone();
    say(`${webhook ? 'Saved' : 'Created'} the webhook ${name}.`);
    go(['webhooks', vhost, name]);
  };
  const saving = isPaused ? 'Save and resume' : 'Save';
  return (
    <FormDialog
      title={webhook ? `Webhook ${name}` : 'New webhook'}
      action={webhook ? saving : 'Create'}
      isReady={isReady}
      run={run}
      onClose={onClose}
    >
      {webhook === undefined && vhosts.length > 1 && (
        <ChoiceField label="Virtual host" value={vhost} onChange={setVhost} options={vhosts.map(one => [one, one])} />
      )}
      {webhook === undefined && <NameField label="Name" value={name} onChange={setName} isRequired hasFocus />}
      {isReady ? (
        <Fields
          vhost={vhost}
          draft={draft}
          stored={stored}
          onChange={more => setTyped(last => ({ ...last, ...more }))}
        />
      ) : (
        <Waiting error={error} />
      )}
    </FormDialog>
  );
}

interface FieldsProps {
  readonly vhost: string;
  readonly draft: Draft;
  readonly stored: Definition;
  readonly onChange: (changed: Partial<Draft>) => void;
}

function Fields({ vhost, draft, stored, onChange }: FieldsProps) {
  const needsLogin = !isAdministrator(useUser());
  const storedUser = userOf(stored);
  const needsPassword = draft.user !== storedUser && draft.user !== '';
  const queues = useQueueNames(vhost, draft.queue);
  const field = (key: Exclude<keyof Draft, 'areHeadersRemoved'>) => ({
    value: draft[key],
    onChange: (value: string) => onChange({ [key]: value }),
  });
  const isOne = draft.kind === 'url';
  const headers = Object.keys(stored['dest-headers'] ?? {}).join(', ');
  return (
    <>
      {!('src-exchange' in stored) && (
        <NameField
          label="Queue"
          {...field('queue')}
          suggestions={queues}
          hint="Each message is sent as a POST. The queue is created if it is missing."
          isRequired
        />
      )}
      {(needsLogin || storedUser !== '') && (
        <div class="pair">
          <NameField
            label="User"
            {...field('user')}
            hint="Its permissions apply to the queue."
            isRequired={needsLogin}
          />
          <TextField
            label="Password"
            type="password"
            autoComplete="new-password"
            {...field('password')}
            placeholder={storedUser === '' || needsPassword ? '' : '(unchanged)'}
            isRequired={needsPassword}
          />
        </div>
      )}
      <ChoiceField label="Endpoint" {...field('kind')} options={KINDS} />
      {isOne ? (
        <TextField
          label="URL"
          {...field('url')}
          placeholder="https://example.com/hooks"
          hint="The setting push.hosts of the nodes must allow its host."
          isRequired
        />
      ) : (
        <div class="pair">
          <TextField
            label="Header with the URL"
            {...field('urlHeader')}
            hint="The setting push.hosts must allow the hosts."
            isRequired
          />
          <TextField
            label="Header with the key"
            {...field('keyHeader')}
            hint="Each customer's key gives it its own secret. A new webhook needs this header."
          />
        </div>
      )}
      <div class="pair">
        <TextField label="Timeout in seconds" type="number" {...field('timeout')} placeholder="20" />
        <TextField
          label="Calls in flight, at most"
          type="number"
          min={1}
          {...field('calls')}
          placeholder={isOne ? '10' : '1000'}
        />
      </div>
      <AreaField
        label="HTTP headers"
        rows={2}
        {...field('headers')}
        hint={
          headers === ''
            ? `Sent with every call${isOne ? '' : ' to every customer'}, one on each line: Authorization: Bearer TOKEN`
            : `Stored: ${headers}. They stay if you leave this empty and keep the host; new lines replace them all.`
        }
      />
      {headers !== '' && (
        <Tick
          label="Remove the stored headers"
          isOn={draft.areHeadersRemoved}
          onChange={areHeadersRemoved => onChange({ areHeadersRemoved })}
        />
      )}
    </>
  );
}
