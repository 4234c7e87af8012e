import type { BrokerSession } from '../../../src/broker/port/broker.ts';
import { assert } from '../../../src/lib/assert.ts';
import { SeededRandom } from '../../../src/lib/random.ts';
import { countReached } from '../../../src/lib/reached.ts';
import { DEFERRED_TIME } from '../../../src/message/delivery-time.ts';
import type { FieldTable, FieldValue } from '../../../src/message/field-table.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { plainPublish } from '../../harness/broker/plain-publish.ts';
import { policySet } from '../../harness/broker/policy-commands.ts';
import { checkInvariants } from '../../harness/queue/invariants.ts';
import { Promises, type QueueView } from './promises.ts';
import { drawScenario, RECIPES, RUN_SECONDS_MAX, type Scenario, STANDARD } from './scenario.ts';
import { ClusterStage, memoryStage, type Stage } from './stages.ts';
import { connect, consume, countsOf, isOpen, jobNumberOf, openSession, WorkerProcess } from './workers.ts';

const FAILED = 'failed';
const OPENED = 'shard.circuit-opened';
/** No burst, deploy or outage begins after this second. */
const FAULTS_UNTIL = 100;
/** One of this number of runs has whole nodes, which take much longer. */
const CLUSTER_EVERY = 10;

const tableOf = (values: Readonly<Record<string, string | number>>): FieldTable =>
  new Map(
    Object.entries(values).map(([name, value]): [string, FieldValue] => [
      name,
      typeof value === 'string' ? { type: 'string', value } : { type: 'int32', value },
    ]),
  );

async function declareQueues(
  stage: Stage,
  { queues, groups, recipes }: Scenario,
  session: BrokerSession,
): Promise<void> {
  for (const name of recipes) {
    const more = {
      component: 'additive_policy',
      pattern: '^(jobs|mails)$',
      priority: name === 'limits' ? -1 : 0,
    } as const;
    await stage.answer(stage.gateway.changeParameter(policySet(name, RECIPES[name], more)));
  }
  const table = tableOf({ ...STANDARD, ...groups, 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': FAILED });
  const flags = { passive: false, durable: true, exclusive: false, autoDelete: false };
  for (const name of [FAILED, ...queues])
    await stage.answer(session.declareQueue({ name, ...flags, arguments: name === FAILED ? new Map() : table }));
}

function viewOf(stage: Stage, queue: string, processes: readonly WorkerProcess[]): QueueView {
  const workers = processes.flatMap(({ workers, isBroken }) => (isBroken ? [] : workers));
  return {
    hasFreeWorker: workers.some(worker => worker.queue === queue && worker.held.length === 0),
    isOpen: isOpen(stage, queue),
    hasHalfOpen: countsOf(stage, queue).some(({ consumersOnTrial = 0 }) => consumersOnTrial > 0),
    isDivided: countsOf(stage, queue).length > 1,
    isDisturbed: stage.isDisturbed,
  };
}

/** An application with its customers and workers, second by second. */
export async function runJobs(seed: number, hasCluster = seed % CLUSTER_EVERY === 0) {
  const scenario = drawScenario(new SeededRandom(seed));
  const { outage, deploys, hasBrokenWorker } = scenario;
  const promises = new Promises(scenario);
  const stage = hasCluster ? await ClusterStage.begin(scenario, seed) : memoryStage(scenario);
  const marks = countReached();
  const shop = await connect(stage, 'shop');
  const deadLetters: [number: number, isOverLength: boolean][] = [];
  const session = openSession(shop, deadLetter => {
    deadLetters.push([jobNumberOf(deadLetter), Buffer.from(deadLetter.content).includes('maxlen')]);
  });
  await declareQueues(stage, scenario, session);
  await stage.answer(consume(session, FAILED, undefined));
  const processes = Array.from({ length: scenario.processes }, () => new WorkerProcess(stage, scenario, promises));
  const read = (): void => {
    for (const process of processes) process.read();
  };
  const lastSecond = Math.max(FAULTS_UNTIL, outage?.until ?? 0);

  for (let now = 0; now < RUN_SECONDS_MAX && promises.violation === undefined; promises.now = ++now) {
    if (now > lastSecond && promises.unfinished(lastSecond) === undefined) break;
    const openings = marks.get(OPENED);
    await stage.beginSecond();
    const isOutage = outage !== undefined && now >= outage.from && now < outage.until;
    processes[0]!.isBroken = hasBrokenWorker && now >= outage!.from;
    for (const process of processes) {
      const reconnects = processes[0]!.isBroken && !process.isBroken && now % 20 === 0;
      const isIdle = process.workers.every(({ held }) => held.length === 0);
      if (reconnects && isIdle) process.stop('orderly');
      // retries.md: a job fails "when the consumer crashes or loses its connection before acknowledging it", also one that is on its way.
      // The promises know only of jobs that have arrived.
      if (process.workers.some(({ held }) => held[0]?.job.kind === 'poison')) await stage.settle();
      if (!process.isRunning) await process.start(deploys.filter(second => second <= now).length);
      else process.work(isOutage);
    }
    if (deploys.includes(now)) for (const process of processes) process.stop('orderly');
    for (const arrival of scenario.arrivals.filter(({ second }) => second === now)) {
      const publish = plainPublish(arrival.queue, `${promises.published(arrival).number}`, { sequence: 0 });
      const { customer, eta } = arrival;
      const dueMs = eta && stage.wallMs() + (eta - now) * 1_000;
      const time = dueMs && {
        eta: new Date(dueMs).toISOString(),
        ...(scenario.defers && { [DEFERRED_TIME]: `${dueMs}` }),
      };
      const headers = tableOf({ customer, ...(time || {}) });
      const result = session.publish({ ...publish, properties: encodeProperties({ headers }), headers: () => headers });
      assert(result === 'routed', 'a job is refused');
    }
    await stage.serve(now, read);
    // The dead letters come some at a time.
    for (let seen = -1; seen < deadLetters.length;) {
      seen = deadLetters.length;
      shop.flushed(shop.deliveredMark());
      await stage.settle();
    }
    for (const deadLetter of deadLetters.splice(0)) promises.deadLettered(...deadLetter);
    if (marks.get(OPENED) !== openings) promises.circuitOpened();
    for (const { workers } of processes)
      promises.checkProcess(workers.flatMap(({ held }) => held.map(({ job }) => job)));
    for (const queue of scenario.queues) promises.check(queue, viewOf(stage, queue, processes), isOutage);
  }
  promises.finish(lastSecond);
  for (const machine of stage.machines()) checkInvariants(machine);
  const { arrivals: _, ...drawn } = scenario;
  return {
    seed,
    ...drawn,
    ...stage.faults,
    jobs: promises.jobs.length,
    seconds: promises.now,
    violation: promises.violation,
  };
}
