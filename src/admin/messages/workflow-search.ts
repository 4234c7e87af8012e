import { isStream } from '../../broker/arguments/queue-type.ts';
import type { MessageSearch } from '../../broker/operators/message-search.ts';
import type { QueuedMessageRow } from '../../broker/operators/queued-message.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import type { Clock } from '../../lib/clock.ts';
import { failedQueueOf } from '../../message/failed-queue.ts';
import { lastDeathReason } from '../../message/first-life.ts';
import { jobIdOf } from '../../message/job-id.ts';
import { CHORD_POLL, chordBodyIds, jobNameOf, workflowPlaceOf } from '../../message/job-name.ts';
import { decodeMessageBlock } from '../../message/message-block.ts';
import { decodeProperties, trackedIdOf } from '../../message/properties.ts';
import { jobStates } from './followed-retries.ts';
import { HistoryScan, type Period } from './history-scan.ts';
import { haveSameAttempts, READS_MAX, withAttempts } from './message-results.ts';
import { hasEnded, QUEUES_MAX, type QueueStatus, type StatesGateway } from './message-states.ts';
import type { AskingDependencies } from './query-leader.ts';
import { type Job, type JobMessage, type Step, stepsOf } from './workflow-steps.ts';

/**
 * Finds the jobs of a workflow without an index. The state of a job leads to its message in the history, and that names its workflow and
 * its parent. A job publishes the next ones while it runs, so the histories are searched only around the attempts of known jobs. The cost
 * therefore depends neither on the age of the workflow, nor on its pauses, nor on the size of the histories.
 */

/** The search stops early after this time, or with this number of jobs. */
const SEARCH_MAX_MS = 5_000;
const JOBS_MAX = 1_000;
/** Is searched before and after each attempt, because the times of shards differ. */
const MARGIN_MS = 100;
/** The number of further messages that are searched there, in all histories together. Some workers publish after their acknowledgement. */
const MARGIN_MESSAGES = 4_000;
/** The number of messages that are searched for a job that no known job leads to, in all histories together. */
const BLIND_MESSAGES = 20_000;
/** The maximum number of tasks in a group at the beginning of a workflow whose further tasks are searched. */
const ROOTS_MAX = 100;
/** The number of states that are read at the same time: one for each job and queue. */
const READS_AT_ONCE = 200;
/** The maximum number of periods in one query. */
const PERIODS_MAX = 1_000;
/** The chord of a task with a larger message is not checked. */
const CHORD_BYTES_MAX = 512 * 1024;

type Dependencies = AskingDependencies & {
  readonly gateway: StatesGateway;
  readonly clock: Pick<Clock, 'monotonicMs'>;
};

export interface WorkflowRequest {
  readonly vhost: string;
  /** The id of any of its jobs, or of the workflow. */
  readonly id: string;
  readonly maySee: (queue: QueueRecord) => boolean;
}

export interface Workflow {
  /** Undefined: no message was found that names a workflow. */
  readonly id: string | undefined;
  readonly steps: readonly Step[];
  /** False if the search has stopped early, a queue has not answered, or the body of a chord is missing. */
  readonly isComplete: boolean;
  /** The reasons for which jobs or their states may be missing, as sentences. */
  readonly gaps: readonly string[];
}

/** The maximum number of queues that a sentence names. */
const NAMED_MAX = 10;

function listed(names: readonly string[]): string {
  const others = names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : '';
  return `${names.length === 1 ? 'queue' : 'queues'} ${names.slice(0, NAMED_MAX).join(', ')}${others}`;
}

/** The times in which a job has run. */
function periodsOf(status: QueueStatus): Period[] {
  const { state, atMs, failedAttempts = [], earlier } = status;
  const ended = [...failedAttempts, ...(earlier?.attempts ?? []), ...(earlier?.ends ?? []), status];
  const periods = ended.flatMap(({ atMs: endMs, tookMs }): Period[] =>
    tookMs === undefined ? [] : [[endMs - tookMs, endMs]],
  );
  if (state === 'running') periods.push([atMs, Number.MAX_SAFE_INTEGER]);
  if (state === 'delivered') periods.push([atMs, atMs]);
  return periods;
}

function messageIn(queue: string, { block, cameMs = 0 }: QueuedMessageRow): JobMessage[] {
  const { properties, body } = decodeMessageBlock(block);
  const [id, known] = [trackedIdOf(properties), decodeProperties(properties) ?? {}];
  if (id === undefined) return [];
  const isDeadLetter = lastDeathReason(known.headers) !== undefined;
  return [{ id, queue, cameMs, named: jobNameOf(known, body), isDeadLetter, ...workflowPlaceOf(known) }];
}

export const findWorkflow = (deps: Dependencies, request: WorkflowRequest): Promise<Workflow> =>
  new WorkflowSearch(deps, request).run(jobIdOf(request.id));

class WorkflowSearch {
  readonly #deps: Dependencies;
  readonly #vhost: string;
  readonly #queues: readonly QueueRecord[];
  readonly #tracking: readonly QueueRecord[];
  /** By the names of their queues. */
  readonly #histories = new Map<string, HistoryScan>();
  readonly #endMs: number;
  /** Includes ids that were only named as a parent or a root. */
  readonly #jobs = new Map<string, Job>();
  /** The jobs whose states are not read yet, and the periods that are not searched yet. */
  readonly #unread: Job[] = [];
  readonly #periods: Period[] = [];
  /** The ids of the workflow. One that begins with a group or a chord of Celery has one for each task of the group. */
  readonly #roots = new Set<string>();
  /** The reasons for which the search is incomplete. */
  readonly #stops = new Set<string>();

  constructor(deps: Dependencies, { vhost, maySee }: WorkflowRequest) {
    const { topology, settings } = deps.gateway;
    this.#deps = deps;
    this.#vhost = vhost;
    this.#endMs = deps.clock.monotonicMs() + SEARCH_MAX_MS;
    this.#queues = topology.shownQueues(vhost).filter(queue => !isStream(queue.arguments) && maySee(queue));
    const tracking = this.#queues.filter(queue => settings.of(queue).track !== undefined);
    if (tracking.length > QUEUES_MAX) this.#stops.add(`Only ${QUEUES_MAX} queues were asked for the states of jobs.`);
    this.#tracking = tracking.slice(0, QUEUES_MAX);
    for (const queue of this.#queues) {
      const history = settings.historyOf(queue);
      const control = { mayGoOn: () => this.#mayGoOn(), silent: () => this.#silent(queue.name) };
      if (history !== undefined) this.#histories.set(queue.name, new HistoryScan(deps, history, control));
    }
  }

  async run(idOrKey: string): Promise<Workflow> {
    const named = await jobStates(this.#deps, this.#tracking, idOrKey, false);
    const [id = idOrKey] = (named.ok && named.value.found.length === 0 && named.value.keyedJobIds?.values()) || [];
    const own = this.#job(id);
    await this.#readNext();
    const first = own.messages[0] ?? (await this.#searchBlindly(id));
    // Replies have the id of their request as their correlation id.
    const workflow = first?.workflow ?? id;
    const root = this.#job(workflow);
    if (first !== undefined) this.#add(first);
    this.#roots.add(workflow);
    const isMember = (job: Job): boolean => job.messages.every(one => this.#roots.has(one.workflow ?? workflow));
    let isGroupSearched = false;
    while (this.#unread.length + this.#periods.length > 0 && this.#mayGoOn()) {
      const [beginning] = root.messages;
      if (this.#unread.length > 0) await this.#readNext(isMember);
      else if (beginning?.group !== undefined && !isGroupSearched) {
        isGroupSearched = true;
        await this.#searchGroup(beginning.group, beginning.cameMs);
      } else await this.#searchNext(isKnown(root) ? MARGIN_MESSAGES : BLIND_MESSAGES);
    }
    const steps = stepsOf([...this.#jobs.values()].filter(job => isKnown(job) && isMember(job)));
    if (this.#stops.size === 0 && steps.every(({ status }) => status?.state === 'done')) await this.#checkChords();
    const mayBeginEarlier = !isKnown(root) && [...this.#histories.values()].some(({ hasEarlier }) => hasEarlier);
    const gaps = [...this.#stops, ...this.#missingRecords(steps)];
    if (mayBeginEarlier) gaps.push(`Earlier jobs may be missing: no job has the id of the workflow, '${workflow}'.`);
    return { id: first?.workflow, steps, isComplete: this.#stops.size === 0, gaps };
  }

  /** A chord that Redis counts has no poll, so only the messages of its tasks tell that a body must follow. */
  async #checkChords(): Promise<void> {
    const members = new Map<string, Job>();
    for (const job of this.#jobs.values()) if (job.latest?.group !== undefined) members.set(job.latest.group, job);
    for (const { latest } of this.#jobs.values())
      if (latest?.named?.name === CHORD_POLL) members.delete(latest.group ?? '');
    for (const { id, states } of members.values()) {
      const { queue = '', offset } = states[0] ?? {};
      const [row] = offset === undefined ? [] : ((await this.#histories.get(queue)?.at(offset, CHORD_BYTES_MAX)) ?? []);
      const ids = row === undefined ? [] : chordBodyIds(decodeMessageBlock(row.block).body);
      if (ids.length === 0 || ids.some(one => this.#jobs.has(one))) continue;
      if ((await this.#plainStatesOf(ids[0]!)).length > 0) continue;
      this.#stops.add(
        `The body of the chord with task '${id}' was not found. If a task of the chord has failed, Celery does not start the body after a redrive.`,
      );
    }
  }

  #mayGoOn(): boolean {
    const isLate = this.#deps.clock.monotonicMs() >= this.#endMs;
    if (isLate) this.#stops.add(`Jobs may be missing: the search has stopped after ${SEARCH_MAX_MS / 1_000} seconds.`);
    return !isLate;
  }

  #silent(queue: string): void {
    this.#stops.add(`Jobs may be missing: no answer from the leader of queue '${queue}'.`);
  }

  /** A job beyond the limit is returned, but not kept. */
  #job(id: string): Job {
    const job = this.#jobs.get(id) ?? { id, messages: [], states: [] };
    if (this.#jobs.has(id)) return job;
    if (this.#jobs.size < JOBS_MAX) this.#unread.push(this.#jobs.getOrInsertComputed(id, () => job));
    else this.#stops.add(`Jobs are missing: the search has stopped at ${JOBS_MAX} jobs.`);
    return job;
  }

  /** Adds a message of the workflow. Its parent ran when it arrived. */
  #add(message: JobMessage): void {
    const job = this.#job(message.id);
    const { messages } = job;
    if (!this.#jobs.has(message.id)) return;
    if (!message.isDeadLetter && message.cameMs >= (job.latest?.cameMs ?? 0)) job.latest = message;
    if (message.parent !== undefined) this.#job(message.parent);
    const same = messages.find(one => one.queue === message.queue && one.isDeadLetter === message.isDeadLetter);
    if (same === undefined) messages.push(message);
    else if (message.cameMs < same.cameMs) messages[messages.indexOf(same)] = message;
    else if (same !== message) return;
    this.#periods.push([message.cameMs, message.cameMs]);
  }

  /** Reads the states of the next jobs, and the messages of those that have none yet, or were published again. */
  async #readNext(isMember?: (job: Job) => boolean): Promise<void> {
    const read = async (job: Job): Promise<void> => {
      job.states = await this.#statesOf(job.id);
      const isRepeated = job.states.length > 1 || Boolean(job.states[0]?.earlier?.ends.length);
      const later: JobMessage[] = [];
      const into = job.messages.length === 0 ? job.messages : later;
      for (const { queue, offset } of into !== later || isRepeated ? job.states : []) {
        const rows = offset === undefined ? [] : ((await this.#histories.get(queue)?.at(offset)) ?? []);
        into.push(...rows.flatMap(row => messageIn(queue, row)).filter(({ id }) => id === job.id));
      }
      if (isMember?.(job) === false) return;
      for (const message of [...job.messages, ...later]) this.#add(message);
      this.#periods.push(...job.states.flatMap(periodsOf));
    };
    await Promise.all(this.#unread.splice(0, Math.ceil(READS_AT_ONCE / (this.#tracking.length + 1))).map(read));
  }

  async #plainStatesOf(id: string): Promise<readonly QueueStatus[]> {
    const states = await jobStates(this.#deps, this.#tracking, id, false);
    if (!states.ok) this.#stops.add('Jobs may be missing: a queue has no leader.');
    for (const queue of states.ok ? states.value.silent : []) this.#silent(queue);
    return states.ok ? states.value.found : [];
  }

  /** Reads a job's states, and then its failed attempts. If the job has changed in between, it reads both again. */
  async #statesOf(id: string): Promise<QueueStatus[]> {
    const detailed = async (status: QueueStatus): Promise<QueueStatus> => {
      const whole = await withAttempts(this.#deps, this.#vhost, status);
      if (!whole.ok) this.#silent(status.queue);
      return whole.ok ? whole.value : status;
    };
    let states = await this.#plainStatesOf(id);
    for (let tries = 1; ; tries++) {
      const whole = await Promise.all(states.map(detailed));
      if (tries === READS_MAX || whole.every(hasEnded)) return whole;
      states = await this.#plainStatesOf(id);
      if (states.length === 0 || haveSameAttempts(states, whole)) return whole;
    }
  }

  #around(periods: readonly Period[], before: number, search: MessageSearch): Promise<JobMessage[]> {
    const wider = periods.map(([sinceMs, untilMs]): Period => [sinceMs - MARGIN_MS, untilMs + MARGIN_MS]);
    const margin = { before: this.#share(before), after: this.#share(MARGIN_MESSAGES) };
    return this.#inAll(history => history.around(wider, margin, search));
  }

  /** Searches the next periods, and this number of messages before each. */
  async #searchNext(before: number): Promise<void> {
    const found = await this.#around(
      this.#periods.splice(0, PERIODS_MAX),
      before,
      withValues([...this.#roots].slice(0, ROOTS_MAX)),
    );
    for (const message of found) if (this.#roots.has(message.workflow ?? '')) this.#add(message);
  }

  /** Adds the other tasks of the group with which the workflow begins, and the poll of its chord. They were published at about this time. */
  async #searchGroup(group: string, atMs: number): Promise<void> {
    const found = await this.#around([[atMs, atMs]], MARGIN_MESSAGES, { inProperties: [group] });
    // The poll leads to the rest of the workflow.
    const isPoll = ({ named }: JobMessage): number => Number(named?.name === CHORD_POLL);
    for (const message of found.filter(one => one.group === group).sort((a, b) => isPoll(b) - isPoll(a))) {
      this.#roots.add(message.workflow ?? message.id);
      this.#add(message);
    }
    for (const history of this.#histories.values()) history.restart();
    if (this.#roots.size > ROOTS_MAX) {
      this.#stops.add(
        `Jobs may be missing: only ${ROOTS_MAX} tasks of the first group were followed. Give it a root_id.`,
      );
    }
  }

  /** Searches the last messages for one that names this id. A task of a Celery chain that has not begun is named by the bodies before it. */
  async #searchBlindly(id: string): Promise<JobMessage | undefined> {
    let isAll = true;
    const last = (search: MessageSearch): Promise<JobMessage[]> =>
      this.#inAll(async history => {
        const part = await history.last(this.#share(BLIND_MESSAGES), search);
        isAll &&= part.isAll;
        return part.rows;
      });
    const found =
      (await last(withValues([id]))).find(one => [one.id, one.workflow, one.parent].includes(id)) ??
      (await last({ text: `"task_id": ${JSON.stringify(id)}` }))[0];
    if (found === undefined && !isAll) this.#stops.add('Jobs may be missing: only the last messages were searched.');
    return found;
  }

  #share(messages: number): number {
    return Math.ceil(messages / this.#histories.size);
  }

  async #inAll(search: (history: HistoryScan) => Promise<QueuedMessageRow[]>): Promise<JobMessage[]> {
    const inQueue = async ([queue, history]: [string, HistoryScan]): Promise<JobMessage[]> =>
      (await search(history)).flatMap(row => messageIn(queue, row));
    return (await Promise.all([...this.#histories].map(inQueue))).flat();
  }

  /** Names the queues that could have jobs of the workflow, and do not record them. */
  #missingRecords(steps: readonly Step[]): string[] {
    const { settings } = this.#deps.gateway;
    const targets = this.#queues.map(queue => settings.of(queue).deadLetter).filter(target => target?.exchange === '');
    // A job queue has its `NAME.failed` even if its dead letters go elsewhere.
    const own = this.#queues.map(({ name }) => failedQueueOf(name));
    const forDeadLetters = new Set([...own, ...targets.map(target => target!.routingKey)]);
    const used = new Set(steps.map(({ queue }) => queue));
    const mayHaveJobs = ({ name, durable, autoDelete }: QueueRecord): boolean =>
      used.has(name) || (durable && !autoDelete && !forDeadLetters.has(name));
    const unrecorded = this.#queues.filter(queue => mayHaveJobs(queue) && !this.#histories.has(queue.name));
    const untracked = [...used].filter(queue => !this.#tracking.some(({ name }) => name === queue));
    return [
      unrecorded.length > 0 && `Jobs may be missing: no history in ${listed(unrecorded.map(({ name }) => name))}.`,
      untracked.length > 0 && `States are missing: no x-track in ${listed(untracked)}.`,
    ].filter(gap => gap !== false);
  }
}

/** Matches at least the messages that have one of these values as an id or a header. */
const withValues = (values: readonly string[]): MessageSearch => ({
  inProperties: values,
  where: values.length === 1 ? { '': values[0]! } : {},
});

const isKnown = ({ messages, states }: Job): boolean => messages.length + states.length > 0;
