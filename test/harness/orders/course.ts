import { delay, nowMs } from '../waiting.ts';
import type { Account, Bank } from './bank.ts';
import { isLiving, type Operator, type State } from './operator.ts';
import { isSerializable, LONG, type Order, type Setup, stepsBefore } from './order.ts';
import type { Shop } from './shop.ts';

/** The promises of `docs/use/life-of-a-job.md`, and that about second runs. */
export const PROMISES = {
  done: 'done, although no attempt ran to its end',
  cancel: 'attempts after a cancellation',
  failed: 'failed, although the job waits or runs',
  end: 'neither done, cancelled, nor a dead letter',
  twice: 'second runs without a cause',
  returned: 'failed, although the job has returned',
  worker: 'workers that have ended by themselves',
} as const;

/** An order is stuck when none of its steps has waited or run for this time. A broken chord is polled at least once a minute. */
const IDLE_MS = 90_000;
const WAIT_MAX_MS = 600_000;
/** A next step can also be late because of a failover, or a full queue. */
const REDRIVES_MAX = 10;

export interface World {
  readonly bank: Bank;
  readonly shop: Shop;
  readonly operator: Operator;
  readonly setup: Setup;
  readonly report: (promise: keyof typeof PROMISES, text: string) => void;
}

const hasOwnResults = (setup: Setup): boolean => ['celery', 'quorum', 'locked-out'].includes(setup);

/** Plays one order, and compares what the bank has seen with what Warren and Celery say. */
export class Course {
  readonly order: Order;
  readonly #world: World;
  readonly #id: string;
  readonly #account: Account;
  #disturbances = 0;
  /** While a cancellation holds: the number of attempts that were delivered before it. */
  #deliveredMax: number | undefined;
  #isOver = false;
  /** Whether the victim's worker may be trying to send a refused step. */
  #isSending = false;
  /** Whether the victim stays a dead letter, because its value is lost. */
  #isStranded = false;

  constructor(order: Order, world: World) {
    this.order = order;
    this.#world = world;
    this.#id = order.victim.id;
    this.#account = world.bank.of(this.#id);
  }

  /** Runs one part of the course, unless an earlier one has failed. */
  async play(part: 'begin' | 'meetEvent' | 'goOn' | 'judge'): Promise<void> {
    if (this.#isOver && part !== 'judge') return;
    await this[part]().catch(error => this.#broken('end', String(error)));
  }

  /** An interrupted publisher, task or poll of Celery publishes again, and a queue that does not deduplicate stores each copy. */
  excuseCopies(cause: 'connection lost' | 'worker killed'): void {
    const { steps, retries, victim } = this.order;
    const { setup, bank, shop } = this.#world;
    const isKept = cause === 'connection lost' && shop.hasLeases(this.#account.worker);
    if (this.#isSending && !isKept) for (const { id } of steps) bank.runs.excuse(id, cause);
    for (const [i, step] of setup === 'jobs' ? [] : steps.entries()) {
      const publishes = [step, ...(step === victim ? retries : [])];
      if (!publishes.some(one => 'queue' in one && one.queue === 'plain')) continue;
      for (let copies = 0; copies <= i; copies++) bank.runs.excuse(step.id, 'published twice');
    }
  }

  /** The backup was made before the job ran, so the restored job has no finished steps. */
  excuseRestore(): void {
    this.#world.bank.runs.excuse(this.#id, 'replayed');
  }

  async begin(): Promise<void> {
    const { event, error, retries, shape, steps } = this.order;
    const { shop } = this.#world;
    const account = this.#account;
    // An odd number means that a disturbance is in progress.
    this.#disturbances = shop.disturbances - (shop.disturbances % 2);
    account.value = this.order.value;
    account.answers = [...retries, /fails|dead letter/.test(event) ? { kind: 'fail', error } : { kind: 'succeed' }];
    if (event === 'is deleted') account.answers = [{ kind: 'retry', seconds: LONG }];
    if (event === 'is revoked before it arrives') await this.#cancel();
    if (event === 'is cancelled while it runs') {
      account.during = () => {
        account.during = undefined;
        return this.#cancel(true).catch(error => this.#broken('cancel', String(error)));
      };
    }
    await shop.submit(shape, steps);
  }

  async meetEvent(): Promise<void> {
    const { event, victim, pauseMs, retries } = this.order;
    const { operator } = this.#world;
    const isDelayed = async () => (await this.#state())?.state === 'delayed';
    if (event === 'is deleted') {
      await this.#until('its retry', async () => this.#account.begun > 0 && (await isDelayed()));
      await operator.bulk('delete-messages', victim.queue, this.#id);
      this.#account.answers = [{ kind: 'retry', seconds: 0 }, ...retries, { kind: 'succeed' }];
    } else if (event === 'is cancelled while it waits' || event === 'is cancelled at any time') {
      await this.#until('its arrival', () => this.#state());
      await delay(pauseMs);
      await this.#cancel();
    } else if (event === 'is cancelled as a dead letter') {
      const { queue } = await this.#deadLetter();
      await this.#cancel();
      await operator.bulk('redrive', `${queue}.failed`, this.#id);
    } else if (event === 'has its next step refused') await this.#meetRefusal();
    else if (event === 'fails' || event === 'expires') await this.#deadLetter();
    if (/cancelled|revoked/.test(event))
      await this.#until('its end', async () => this.#deliveredMax !== undefined && (await this.#end()));
  }

  async goOn(): Promise<void> {
    const { event, next, steps } = this.order;
    if (this.#isStranded) return;
    if (next !== 'nothing' && next !== 'restore' && event !== 'has its next step refused') await this.#sendBack();
    if (next === 'nothing' && event !== 'nothing' && this.#account.ended === 0) return;
    await this.#until('all steps', async () => steps.every(({ id }) => this.#hasRun(id)));
  }

  /** The operator creates the missing exchange at any moment, and sends the victim back whenever it is a dead letter. */
  async #meetRefusal(): Promise<void> {
    const { repairMs, steps, value } = this.order;
    const { operator, bank } = this.#world;
    const { exchange } = steps.find(step => step.exchange !== undefined)!;
    const repair = () =>
      operator.ask('PUT', `exchanges/%/${exchange}`, { type: 'direct', arguments: { 'alternate-exchange': 'steps' } });
    await this.#until('its return', async () => this.#account.ended > 0);
    this.#isSending = true;
    if (repairMs !== undefined) await delay(repairMs).then(repair);
    for (let redrives = 0; ; redrives++) {
      const { state, queue, reason = '' } = await this.#until('its end', () => this.#accountedFor(this.#id));
      this.#isSending = false;
      if (state === 'done') return;
      this.#isStranded = !isSerializable(value) && redrives > 0;
      if (this.#isStranded && /its value is missing/.test(reason)) return;
      if (this.#isStranded || redrives > REDRIVES_MAX) throw new Error(`fails after ${redrives} redrives: ${reason}`);
      if (redrives > 0) await repair();
      for (const { id } of steps) bank.runs.excuse(id, 'redriven');
      await this.#redrive(queue);
    }
  }

  #redrive(failedIn: string): Promise<unknown> {
    const { next, victim } = this.order;
    const options = next === 'move' ? { to: victim.queue, wait: false } : { without_expiration: true };
    return this.#world.operator.bulk(next, `${failedIn}.failed`, this.#id, options);
  }

  async #sendBack(): Promise<void> {
    const { next, retries, shape, steps, victim, pauseMs } = this.order;
    const { operator, shop, setup } = this.#world;
    const id = this.#id;
    // The poll of a chord has time to notice the failure.
    await delay(pauseMs);
    const { queue } = await this.#until('its end', () => this.#end());
    this.#checkCancellation();
    this.#deliveredMax = undefined;
    this.#account.answers = [...retries, { kind: 'succeed' }];
    this.#account.during = () => this.#checkRunning().catch(error => this.#broken('failed', String(error)));
    const isRedrive = next === 'redrive' || next === 'move';
    for (const step of steps.slice(steps.indexOf(victim)))
      this.#world.bank.runs.excuse(step.id, isRedrive ? 'redriven' : 'replayed');
    if (next === 'submit')
      await shop.submit(
        shape,
        steps.map(step => ({ ...step, countdown: undefined })),
      );
    else if (isRedrive) await this.#redrive(queue);
    else await operator.bulk('replay', victim.queue, id, { offsets: [await this.#firstOffset()], all_states: true });
    if (next === 'replay' && setup === 'jobs') await this.#until('its replay', async () => this.#lastId(id) !== id);
    await this.#checkRunning();
  }

  async #firstOffset(): Promise<string> {
    type Page = { messages: { position: string }[]; next?: unknown };
    for (let after: unknown; ;) {
      const path = `warren/queues/%/${this.order.victim.queue}/history`;
      const page = await this.#world.operator.ask<Page>('POST', path, { where: { '@id': this.#id }, count: 1, after });
      if (page.messages.length > 0 || page.next === undefined) return page.messages[0]!.position;
      after = page.next;
    }
  }

  async judge(): Promise<void> {
    const { operator, shop, setup } = this.#world;
    const { steps } = this.order;
    for (const [i, { id }] of steps.entries()) {
      const isUnsent = this.#isStranded && i > steps.indexOf(this.order.victim);
      const isConfirmed =
        !this.#isOver && !isUnsent && stepsBefore(this.order, i).every(before => this.#hasRun(before.id));
      const found = isConfirmed
        ? await this.#until(`the end of ${id}`, () => this.#accountedFor(id))
        : await this.#state(id);
      const result =
        hasOwnResults(setup) || (setup === 'redis' && found?.state === 'done')
          ? await shop.call('state', id)
          : undefined;
      const said = `${id} is ${found?.state}, and ${result}`;
      if ((found?.state === 'done' || result === 'SUCCESS') && !this.#hasRun(id)) this.#broken('done', said);
      if (found?.state === 'failed' && !this.#isStranded && this.#world.bank.runs.hasSucceeded(id))
        this.#broken('returned', `${said}: ${found.reason}`);
      const ofDone = this.#isStorable(id) ? 'SUCCESS' : 'FAILURE';
      const results = found?.state === 'done' ? [ofDone] : ['SUCCESS', 'FAILURE', 'REVOKED'];
      if (isConfirmed && result !== undefined && !results.includes(result)) this.#broken('end', said);
    }
    this.#checkCancellation();
    if (steps.length === 1) return;
    const { jobs, complete } = await operator.ask<{ jobs: State[]; complete: boolean }>(
      'GET',
      `warren/messages/%/${steps[0]!.id}/workflow`,
    );
    const missing = steps.filter(({ id }) => !this.#hasRun(id));
    if (complete && missing.length > 0 && jobs.every(({ state }) => state === 'done'))
      this.#broken('done', `all done, without ${missing[0]!.id}`);
    if (missing.length === 0 && !this.#isDisturbed && jobs.some(({ state }) => state === 'failed'))
      this.#broken('failed', `the workflow is ${JSON.stringify(jobs)}`);
    // This ends the poll of a broken chord.
    if (missing.length > 0) await operator.states(this.#id, 'DELETE');
  }

  async #accountedFor(id: string): Promise<State | undefined> {
    const found = await this.#state(id);
    if (found === undefined || found.state === 'done') return found;
    if (found.state === 'cancelled') return id === this.#id && this.#deliveredMax !== undefined ? found : undefined;
    const hasReason = found.state === 'expired' || (found.state === 'failed' && found.reason !== undefined);
    return hasReason && found.sent_to && (await this.#world.operator.hasDeadLetter(id, found.queue))
      ? found
      : undefined;
  }

  #deadLetter(): Promise<State> {
    return this.#until('its dead letter', () => this.#accountedFor(this.#id));
  }

  /** `isHeld`: an attempt waits for the bank, so no other one is on its way to a worker. */
  async #cancel(isHeld = false): Promise<void> {
    const { operator, shop } = this.#world;
    // The control queues of workers die with their node, so the broadcast can be refused. The cancellation must hold all the same.
    const unlessDisturbed = (error: Error) =>
      (this.#isDisturbed && /MessageNacked/.test(error.message)) || Promise.reject(error);
    if (this.order.revokes) await shop.call('revoke', this.#id, this.order.victim.queue).catch(unlessDisturbed);
    const states = await operator.states(this.#id, this.order.revokes ? 'GET' : 'DELETE');
    const mayBeOnItsWay = !isHeld && states.some(({ state }) => state === 'running');
    this.#deliveredMax = this.#account.begun + Number(mayBeOnItsWay) + Number(this.#isDisturbed);
  }

  #checkCancellation(): void {
    const { begun } = this.#account;
    if (begun > (this.#deliveredMax ?? begun))
      this.#broken('cancel', `${begun} attempts, ${this.#deliveredMax} before`);
  }

  /** The bank refuses the victim no more, so neither it nor the end of its order may look failed. */
  async #checkRunning(): Promise<void> {
    const { shop, setup } = this.#world;
    const ids =
      hasOwnResults(setup) && this.#isStorable(this.#id) ? [...new Set([this.#id, this.order.steps.at(-1)!.id])] : [];
    const said = [(await this.#state())?.state, ...(await Promise.all(ids.map(id => shop.call('state', id))))];
    if (!this.#isDisturbed && said.some(one => /^(failed|expired|FAILURE|REVOKED)$/.test(one ?? '')))
      this.#broken('failed', said.join(', '));
  }

  get #isDisturbed(): boolean {
    return this.#world.shop.disturbances !== this.#disturbances;
  }

  #isStorable(id: string): boolean {
    return id !== this.#id || isSerializable(this.order.value);
  }

  #hasRun(id: string): boolean {
    return this.#world.bank.of(id).ended > 0;
  }

  async #state(id = this.#id): Promise<State | undefined> {
    return (await this.#world.operator.states(this.#lastId(id)))[0];
  }

  /** A replay has an id of its own, unless it is a Celery task. The bank learns that id from its first attempt. */
  #lastId(id: string): string {
    const { setup, bank } = this.#world;
    const hasOwnId = setup === 'jobs' && this.order.next === 'replay';
    return (hasOwnId && bank.of(id).marks.find(mark => mark !== id)) || id;
  }

  async #end(): Promise<State | undefined> {
    const found = await this.#state();
    return isLiving(found) ? undefined : found;
  }

  async #until<Value>(what: string, probe: () => Promise<Value | false | undefined>): Promise<Value> {
    const startMs = nowMs();
    for (let busyMs = startMs, tries = 1; ; tries++) {
      const value = await probe();
      if (value) return value;
      await delay(Math.min(tries * 300, 2_000));
      if (tries % 10 > 0) continue;
      const states = await Promise.all(this.order.steps.map(({ id }) => this.#state(id)));
      if (states.some(isLiving)) busyMs = nowMs();
      if (nowMs() > Math.min(busyMs + IDLE_MS, startMs + WAIT_MAX_MS))
        throw new Error(`has timed out waiting for ${what}: ${JSON.stringify(states, ['queue', 'state', 'reason'])}`);
    }
  }

  #broken(promise: keyof typeof PROMISES, text: string): void {
    const { shape, event, next, revokes, retries } = this.order;
    this.#isOver = true;
    const details = JSON.stringify({ revokes, retries, isDisturbed: this.#isDisturbed });
    this.#world.report(promise, `${this.#id} (${shape}) ${event}, then ${next}: ${text} ${details}`);
  }
}
