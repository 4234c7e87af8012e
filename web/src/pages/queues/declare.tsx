import { useState } from 'preact/hooks';
import type { DeclaredJobQueue } from '../../../../src/http-api/settings.ts';
import { ApiError, at, putNew, textOf } from '../../lib/api.ts';
import { go } from '../../lib/route.ts';
import { FormDialog } from '../../parts/dialog.tsx';
import { AreaField, ChoiceField, NameField, objectOf } from '../../parts/fields.tsx';
import { complain, say } from '../../parts/notices.tsx';
import { useChosenVhost, usePickedVhost, useVhosts } from '../../parts/vhosts.tsx';
import { ArgumentFields, argumentsOf, type Typed, useQueueArguments } from './argument-fields.tsx';
import { failedQueue, NO_RETRIES, RetryFields, retryArguments } from './retries.tsx';

const KINDS = [
  ['quorum', 'Queue: each message is for one consumer'],
  ['jobs', 'Job queue: with retries, a dead-letter queue and job states'],
  ['stream', 'Stream: messages stay and can be read again'],
] as const;

interface DeclareProps {
  readonly onClose: () => void;
  readonly onDone: () => void;
}

/** Declares a dead-letter queue unless it exists. An existing queue is not changed. */
async function makeIfMissing(vhost: string, name: string): Promise<void> {
  try {
    await putNew(`a queue called ${name}`, at('queues/:vhost/:queue', vhost, name), {
      durable: true,
      arguments: { 'x-queue-type': 'quorum' },
    });
  } catch (error) {
    if (error instanceof ApiError && error.status === 412) return;
    complain(new Error(`The dead-letter queue ${name} was not created: ${textOf(error)}`));
  }
}

export function DeclareQueue({ onClose, onDone }: DeclareProps) {
  const chosen = useChosenVhost();
  const vhosts = useVhosts();
  const [vhost, setVhost] = usePickedVhost(chosen);
  const [name, setName] = useState('');
  const [kind, setKind] = useState('quorum');
  const [typed, setTyped] = useState<Typed>({});
  const [more, setMore] = useState('');
  const [retries, setRetries] = useState(NO_RETRIES);
  const [settings, setSettings] = useState('');
  const isStream = kind === 'stream';
  const isJobs = kind === 'jobs';
  const known = useQueueArguments(isStream ? 'streams' : 'queues');
  const createJobQueue = async (): Promise<void> => {
    const answer = await putNew(`a queue called ${name}`, at('warren/job-queues/:vhost/:queue', vhost, name), {
      settings: objectOf(settings, 'Settings'),
      arguments: objectOf(more, 'More arguments'),
    });
    for (const warning of (JSON.parse(answer) as DeclaredJobQueue).warnings)
      complain(new Error(`Queue ${name}: ${warning}`));
  };
  const createQueue = async (): Promise<void> => {
    const given = {
      'x-queue-type': kind,
      ...(isStream ? {} : retryArguments(retries, name)),
      ...argumentsOf(known, typed),
      ...objectOf(more, 'More arguments'),
    };
    await putNew(`a queue called ${name}`, at('queues/:vhost/:queue', vhost, name), {
      durable: true,
      arguments: given,
    });
    // The dead-letter queue comes second, so that a refused queue leaves nothing behind. Dead letters wait until it exists.
    if (retries.isOn && !isStream) await makeIfMissing(vhost, failedQueue(retries, name));
  };
  const run = async (): Promise<void> => {
    await (isJobs ? createJobQueue() : createQueue());
    onDone();
    say(`Created ${name}.`);
    go(['queues', vhost, name]);
  };
  return (
    <FormDialog title="New queue" action="Create" run={run} onClose={onClose}>
      {vhosts.length > 1 && (
        <ChoiceField label="Virtual host" value={vhost} onChange={setVhost} options={vhosts.map(one => [one, one])} />
      )}
      <NameField label="Name" value={name} onChange={setName} isRequired hasFocus />
      <ChoiceField label="Type" value={kind} onChange={setKind} options={KINDS} />
      {kind === 'quorum' && <RetryFields of={retries} name={name} onChange={setRetries} />}
      {isJobs ? (
        <AreaField
          label="Settings"
          rows={2}
          value={settings}
          onChange={setSettings}
          hint={`A job has 10 attempts, and then moves to ${name || 'NAME'}.failed. Other settings, as JSON: {"delivery-limit": 4}`}
        />
      ) : (
        <ArgumentFields known={known} typed={typed} onChange={setTyped} />
      )}
      <AreaField
        label="More arguments"
        rows={2}
        value={more}
        onChange={setMore}
        hint='Your own, as JSON: {"owner": "shop"}'
      />
    </FormDialog>
  );
}
