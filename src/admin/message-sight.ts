import type { JobAccessGateway } from '../broker/access/job-queue-access.ts';
import { SessionAccess } from '../broker/access/session-access.ts';
import type { Problem } from '../broker/operators/problem.ts';
import { hasTag, type Identity, VIEWER } from '../broker/port/identity.ts';
import type { ShovelStatus } from './parameters/shovel-administration.ts';

const HIDDEN = 'its answer is shown only to users who may read the queue';

/** Decides whether a user gets texts that can quote messages: the reasons of failures, and the conditions of tasks. */
export class MessageSight {
  readonly #identity: Identity;
  readonly #gateway: JobAccessGateway;

  constructor(identity: Identity, gateway: JobAccessGateway) {
    this.#identity = identity;
    this.#gateway = gateway;
  }

  /** Whether the user may see the messages of this queue. */
  includes(vhost: string, queue: string): boolean {
    const identity = this.#identity;
    if (hasTag(identity)) return true;
    const isExclusive = this.#gateway.topology.queue(vhost, queue)?.exclusiveOwner !== undefined;
    if (isExclusive || identity.permission(vhost) === undefined) return false;
    if (identity.tags.includes(VIEWER)) return true;
    return new SessionAccess({ identity, vhost }, this.#gateway).queue('read', queue) === undefined;
  }

  /** Returns the problem with the reason of its failures in its text, if the user may see their messages. */
  problem({ failure, ...problem }: Problem): Omit<Problem, 'failure'> {
    const isShown = failure?.queues.every(queue => this.includes(failure.vhost, queue));
    return isShown ? { ...problem, text: `${problem.text}${failure!.text}` } : problem;
  }

  /** Returns the state of a shovel without the answers of its HTTP endpoints, unless the user may see the messages of its queue. */
  shovel(status: ShovelStatus): ShovelStatus {
    const { vhost, state, run } = status;
    if (run?.push === undefined || this.includes(run.push.queueVhost ?? vhost, run.push.queue ?? '')) return status;
    const resting = run.push.resting.map(endpoint => ({ ...endpoint, reason: HIDDEN }));
    const reason =
      state === 'starting' ? status.reason : resting[0] && `${resting[0].endpoint} has an open circuit: ${HIDDEN}`;
    const push = { ...run.push, resting, keptReason: undefined, lastAnswers: undefined, failing: undefined };
    return { ...status, reason, run: { ...run, push } };
  }
}
