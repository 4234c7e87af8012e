import { useState } from 'preact/hooks';
import type { SharedLimit } from '../../../../src/http-api/settings.ts';
import { at } from '../../lib/api.ts';
import { count, plural } from '../../lib/format.ts';
import { usePolled } from '../../lib/polled.ts';
import { mayWritePolicies, useUser } from '../../lib/user.ts';
import { EditSharedLimit } from '../policies/edit-shared-limit.tsx';
import { useSettingValues } from './setting-values.ts';

interface WaitProps {
  readonly vhost: string;
  readonly queue: string;
  /** The number of messages that wait for the limit. Undefined if none does. */
  readonly messages: number | undefined;
}

function allowanceOf({ per_second: perSecond, at_once: atOnce, running }: SharedLimit): string {
  const rate = perSecond === null ? '' : `${perSecond} per second`;
  const flight = atOnce === null ? '' : `${count(atOnce)} in flight (now ${count(running)})`;
  return `it allows ${[rate, flight].filter(Boolean).join(' and ')}, in all its queues together`;
}

/** Names the shared limit for which the messages of a queue wait. Its dialog stays open when they no longer do. */
export function SharedLimitWait({ vhost, queue, messages }: WaitProps) {
  const mayChange = mayWritePolicies(useUser());
  const [isEditing, setEditing] = useState(false);
  const isNeeded = messages !== undefined || isEditing;
  const name = useSettingValues(vhost, isNeeded ? queue : undefined)?.get('x-shared-limit') as string | undefined;
  const { data, reload } = usePolled(isNeeded ? at('warren/shared-limits/:vhost', vhost) : undefined);
  const limit = data?.find(one => one.name === name);
  const isKnown = name !== undefined && data !== undefined;
  return (
    <>
      {messages !== undefined && (
        <p class="warning">
          {plural(messages, 'message')} {messages === 1 ? 'waits' : 'wait'} for the shared limit <b>{name}</b>
          {isKnown && (limit === undefined ? ', which does not exist' : `: ${allowanceOf(limit)}`)}.{' '}
          {isKnown && mayChange && (
            <button type="button" class="quiet" onClick={() => setEditing(true)}>
              {limit === undefined ? 'Create the limit…' : 'Change the limit…'}
            </button>
          )}
        </p>
      )}
      {isEditing && name !== undefined && (
        <EditSharedLimit limit={limit} wanted={{ vhost, name }} onClose={() => setEditing(false)} onDone={reload} />
      )}
    </>
  );
}
