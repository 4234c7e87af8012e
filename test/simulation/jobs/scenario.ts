import type { Policy } from '../../../src/broker/policies/policy.ts';
import type { SeededRandom } from '../../../src/lib/random.ts';

/** The queue of docs/use/retries.md. */
export const STANDARD = { 'x-delayed-retry-min': 5_000, 'x-delayed-retry-multiplier': 2, 'x-delivery-limit': 4 };

/** The declarations of docs/use/groups.md, and none. */
const GROUPS = [
  {},
  { 'x-group-header': 'customer' },
  { 'x-group-header': 'customer', 'x-group-turns': 'fair', 'x-group-concurrency': 5 },
] as const;

/** The additive policies of the manual that apply to such a queue. The length limit is lower, so that a run reaches it. */
export const RECIPES = {
  bank: { 'circuit-breaker': 10 },
  limits: { 'delivery-limit': 20 },
  jobs: { 'max-length': 60 },
  tasks: { track: '7D' },
  deploys: { 'release-start': 5 },
  'calls-the-bank': { 'shared-limit': 'bank' },
  'celery-times': { 'delivery-time-header': 'eta' },
} satisfies Record<string, Policy['definition']>;

/** The recipes that make jobs wait on purpose. */
const WAITS: Scenario['recipes'] = ['calls-the-bank', 'celery-times'];

/** The shared limit of docs/use/queues.md. */
export const BANK = { perSecond: 20, atOnce: 10 };

/** `invalid`: fails each time. `poison`: crashes its process. */
export type JobKind = 'good' | 'invalid' | 'poison';

export interface Arrival {
  readonly second: number;
  readonly customer: string;
  readonly kind: JobKind;
  /** The second that its header `eta` names. */
  readonly eta?: number;
}

/** All times are in seconds. */
export interface Scenario {
  readonly queues: readonly string[];
  readonly groups: (typeof GROUPS)[number];
  /** How many jobs of a customer may run at once; undefined: the queue has no groups. */
  readonly concurrency: number | undefined;
  readonly recipes: readonly (keyof typeof RECIPES)[];
  readonly processes: number;
  /** The consumers of each process for each queue. */
  readonly consumers: number;
  /** 0: the workers poll. */
  readonly prefetch: number;
  /** Whether the workers acknowledge a job that has failed, after they have told the reason. */
  readonly acknowledgesFailures: boolean;
  readonly arrivals: readonly (Arrival & { readonly queue: string })[];
  readonly outage: { readonly from: number; readonly until: number } | undefined;
  /** From the outage on, the first process fails all jobs, and the others connect again every 20 seconds. */
  readonly hasBrokenWorker: boolean;
  readonly deploys: readonly number[];
  /** Whether the jobs with an `eta` are deferred messages. */
  readonly defers: boolean;
}

export function drawScenario(random: SeededRandom): Scenario {
  const below = (count: number): number => Math.floor(random.next() * count);
  const oneOf = <Value>(...values: readonly Value[]): Value => values[below(values.length)]!;
  const groups = oneOf(...GROUPS, GROUPS[2]);
  const names = (Object.keys(RECIPES) as Scenario['recipes']).filter(name => !WAITS.includes(name));
  const recipes = names.filter(name => random.next() < (name === 'bank' ? 0.65 : 0.25));
  const queues = oneOf(['jobs'], ['jobs'], ['jobs', 'mails']);
  const [customers, noise] = [oneOf(1, 3, 50), oneOf(0, 0.8)];
  const customer = (): string => `customer-${random.next() < noise ? 0 : below(customers)}`;
  const several = (count: number, second: number, kind: JobKind): Arrival[] =>
    Array.from({ length: count }, () => ({ second, kind, customer: customer() }));
  const arrivals = queues.flatMap(queue => {
    const bursts = Array.from({ length: oneOf(0, 1, 2) }, () => 1 + below(60));
    const some = [
      ...bursts.flatMap(second => several(oneOf(30, 100), second, 'good')),
      ...several(oneOf(0, 0, 1, 12), 1 + below(60), 'invalid'),
    ];
    if (random.next() < 0.4) some.splice(below(10), 0, ...several(1, bursts[0] ?? 1, 'poison'));
    // The quiet traffic goes on until the run ends.
    for (let second = 25; second < RUN_SECONDS_MAX; second += 25) some.push(...several(1, second, 'good'));
    return some.map(arrival => ({ ...arrival, queue }));
  });
  // Without a circuit breaker, the manual promises nothing for an outage.
  const from = below(60);
  const outage = recipes.includes('bank') && random.next() < 0.6 ? { from, until: from + oneOf(30, 200) } : undefined;
  const hasBrokenWorker = outage !== undefined && random.next() < 0.2;
  const scenario = {
    queues,
    groups,
    concurrency: 'x-group-concurrency' in groups ? 5 : 'x-group-header' in groups ? 1 : undefined,
    recipes,
    processes: hasBrokenWorker ? 3 : oneOf(1, 3),
    consumers: hasBrokenWorker ? 1 : oneOf(1, 10),
    prefetch: hasBrokenWorker ? 1 : oneOf(1, 1, 50, 0),
    acknowledgesFailures: outage !== undefined && !hasBrokenWorker && random.next() < 0.15,
    arrivals,
    outage,
    hasBrokenWorker,
    deploys: Array.from({ length: hasBrokenWorker ? 0 : oneOf(0, 1, 2) }, () => 1 + below(100)),
  };
  // Half of the runs have a quarter of the quiet traffic.
  const every = oneOf(25, 100);
  const isKept = ({ kind, second }: Arrival): boolean => kind !== 'good' || second % 25 !== 0 || second % every === 0;
  const waits = WAITS.filter(() => random.next() < 0.25);
  const withEta = (arrival: Scenario['arrivals'][number]): Scenario['arrivals'][number] =>
    waits.includes('celery-times') && random.next() < 0.2
      ? { ...arrival, eta: arrival.second + oneOf(10, 90) }
      : arrival;
  const kept = arrivals.filter(isKept).map(withEta);
  const defers = waits.includes('celery-times') && random.next() < 0.6;
  return { ...scenario, recipes: [...recipes, ...waits], arrivals: kept, defers };
}

/** Every job of the first minute must have ended by then. */
export const RUN_SECONDS_MAX = 3_600;
