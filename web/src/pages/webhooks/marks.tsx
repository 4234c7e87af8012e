import type { Shovel } from '../../../../src/http-api/services.ts';
import { plural } from '../../lib/format.ts';
import { href } from '../../lib/route.ts';
import { Mark } from '../../parts/small.tsx';
import { vhostOfSource } from './draft.ts';

/** The state of a webhook. The circuits of some endpoints can be open while it runs. */
export function WebhookState({ of: { exact_state: state, endpoints_resting: open = 0 } }: { readonly of: Shovel }) {
  if (state === 'blocked') return <Mark kind="bad">circuit open</Mark>;
  return (
    <>
      <Mark kind={state === 'running' ? 'policy' : 'warning'}>{state}</Mark>
      {open > 0 && <Mark kind="bad">{plural(open, 'circuit')} open</Mark>}
    </>
  );
}

/** A link to the queue of a webhook, or the name of its exchange. */
export function Source({ of: { src_uri: uri = '', src_queue: queue, src_exchange } }: { readonly of: Shovel }) {
  if (queue === undefined) return <>exchange {src_exchange}</>;
  return <a href={href(['queues', vhostOfSource(uri), queue])}>{queue}</a>;
}
