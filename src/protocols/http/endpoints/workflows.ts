import type { Step } from '../../../admin/messages/workflow-steps.ts';
import { JOB_ID } from '../../../broker/operators/message-search.ts';
import { commandIn, shellQuote } from '../../../broker/operators/problem.ts';
import type { QueueRecord } from '../../../broker/records/topology-records.ts';
import { TASK_EXPIRED } from '../../../message/restarted-tasks.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, ok } from '../requests/endpoint.ts';
import { vhostOf } from '../requests/vhost-scope.ts';
import { stateJson } from '../rows/message-state.ts';
import { refusalToSee } from './browsing.ts';

/** The command that sends a failed step back, if it is on hold, or the name of its dead-letter queue is known. */
function redriveOf(vhost: string, { id, status, queue: own }: Step): string | undefined {
  const queue = status?.state === 'on_hold' ? own : status?.exchange === '' ? status.routingKey : undefined;
  if (queue === undefined || status?.state === 'cancelled') return undefined;
  const where = shellQuote(`${JOB_ID}=${id}`);
  const hasExpired = status?.state === 'expired' || status?.reason === TASK_EXPIRED;
  return commandIn(vhost, `messages redrive ${hasExpired ? '--without-expiration ' : ''}--where ${where}`, queue);
}

function stepJson(vhost: string, step: Step) {
  const { id, queue, parent, depth, named, status } = step;
  return {
    id,
    name: named?.name,
    arguments: named?.arguments,
    parent,
    depth,
    ...(status && stateJson({ ...status, earlier: undefined })),
    queue,
    redrive: redriveOf(vhost, step),
  };
}

const workflow = action('management', async (call: Call) => {
  const { management, caller, path } = call;
  const vhost = vhostOf(call);
  const access = management.accessOf(caller.identity, vhost);
  const maySee = (queue: QueueRecord): boolean => refusalToSee(caller, access, 'queue', queue) === undefined;
  const { id, steps, isComplete, gaps } = await management.workflow({ vhost, id: path.id!, maySee });
  return ok({ workflow: id, jobs: steps.map(step => stepJson(vhost, step)), complete: isComplete, gaps });
});

export const WORKFLOWS = declared({
  '/warren/messages/:vhost/:id/workflow': {
    about: 'Returns the [workflow](use/workflows.md) that a job belongs to, as a tree of jobs',
    GET: workflow,
  },
});
