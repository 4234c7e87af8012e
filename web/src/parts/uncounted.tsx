import type { ComponentChildren } from 'preact';
import { useCurrent } from '../lib/polled.ts';
import { href } from '../lib/route.ts';

/** Whether each queue has a leader that answers. Otherwise a sum over queues is too low. Undefined until the node has said so. */
export function useAllAnswer(): boolean | undefined {
  const { data } = useCurrent('overview?columns=unavailable_queues');
  return data && !data.unavailable_queues;
}

/** Shows a statement about all queues, such as that they are empty, only while all of them answer. */
export function IfAllAnswer({ children }: { readonly children?: ComponentChildren }) {
  const allAnswer = useAllAnswer();
  if (allAnswer === undefined) return null;
  if (allAnswer) return <>{children}</>;
  return (
    <p class="warning">
      Some <a href={href(['queues'], { only: 'state=down' })}>queues are unavailable</a>, so their messages are unknown.
    </p>
  );
}

/** Shown on the pages of a queue that has no leader. */
export const Unavailable = () => (
  <p class="problem">
    This queue is unavailable, and its numbers are unknown: no leader answers. It returns as soon as a majority of its
    replicas run and reach each other. <a href={href(['nodes'])}>Nodes</a>
  </p>
);
