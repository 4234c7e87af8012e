import { inspect } from 'node:util';
import type { Arbitrary } from 'fast-check';
import * as fc from 'fast-check';
import type { Job } from '../../../src/client/client.ts';
import { CALLS, connectOptions, FIELDS_OF_OPTIONS, WRONG_VALUES } from '../clients/sloppy-calls.ts';
import type { Call, Scene } from './scene.ts';

/** The calls of `warren/client`: each argument and option alone with each wrong value, and random combinations. */

const WAITING = ['next', 'consume', 'result', 'stop', 'work'];
const COMBINATIONS = 10;
const NODE = 'NODE';

const shown = (value: unknown): string =>
  inspect(value, { depth: 3, maxStringLength: 20, breakLength: Infinity })
    .replace(/\n\s*at .*/g, '')
    .replace(/\s+/g, ' ');

const draw = <Value>(values: Arbitrary<Value>, seed: number, numRuns: number): Promise<Value[]> =>
  fc.sample<Value>(values, { seed, numRuns, plugins: [fc.unbiased()] });

const good = async (values: Arbitrary<unknown>, seed: number): Promise<unknown> =>
  (await draw(values, seed, 30)).find(value => !WRONG_VALUES.includes(value));

async function plain(values: Arbitrary<unknown>): Promise<unknown> {
  const fields = FIELDS_OF_OPTIONS.get(values);
  if (fields === undefined) return good(values, 1);
  // A schedule is the only thing with a required option.
  return 'every' in fields ? { every: '1h' } : {};
}

async function* argumentLists(parameters: readonly Arbitrary<unknown>[], seed: number): AsyncGenerator<unknown[]> {
  const base = await Promise.all(parameters.map(plain));
  yield base;
  for (const [i, values] of parameters.entries()) {
    for (const value of WRONG_VALUES) yield base.with(i, value);
    for (const [name, field] of Object.entries(FIELDS_OF_OPTIONS.get(values) ?? {}))
      for (const value of [await good(field, seed), ...WRONG_VALUES])
        yield base.with(i, { ...Object(base[i]), [name]: value });
  }
  if (parameters.length > 0) yield* await draw(fc.tuple(...parameters), seed, COMBINATIONS);
}

function targetOf(scene: Scene, target: keyof typeof CALLS): object {
  if (target === 'job') return scene.jobs!.job('a');
  return target === 'worker' ? scene.jobs!.work(() => {}) : scene[target]!;
}

/** A publish reaches a queue that expires this soon only by chance. */
function expiresAtOnce(options: unknown): boolean {
  const { expiresMs } = Object(options);
  return (
    ['number', 'string', 'bigint'].includes(typeof expiresMs) && Number(expiresMs) > 0 && Number(expiresMs) < 1_000
  );
}

/** Uses what a call has returned, because an option can fail only then. */
async function use(name: string, args: readonly unknown[], result: Record<string, unknown>): Promise<void> {
  const { publish, next, ended } = Object(result);
  if ((name === 'queue' || name === 'jobs') && !expiresAtOnce(args[1])) await publish.call(result, 'first');
  await (next?.call(result) ?? ended);
}

const connectCall = (addresses: unknown, options: unknown): Call => ({
  text: `connect(${shown(addresses)}, ${shown(options)})`,
  waits: true,
  isLogin: true,
  async run({ client, address }) {
    const real = (one: unknown) => (typeof one === 'string' ? one.replace(NODE, address) : one);
    const given = Array.isArray(addresses) ? addresses.map(real) : real(addresses);
    await (await client.connect(given as never, options as never)).close();
  },
});

const HANDLERS: Readonly<Record<string, (value: unknown, job: Job) => unknown>> = {
  returns: value => value,
  'has a step that returns': (value, job) => job.step('a', () => value).then(() => {}),
  'saves the progress': (value, job) => job.saveProgress(value),
};

/** A job that fails leaves no fewer messages, and `work` goes on. So these calls wait for the result. */
function* jobCalls(): Generator<Call> {
  for (const [name, handler] of Object.entries(HANDLERS))
    for (const value of WRONG_VALUES)
      yield {
        text: `a job that ${name} ${shown(value)}`,
        async run({ warren }) {
          const jobs = await warren.jobs('once', { attempts: 1 });
          jobs.work((_, job) => handler(value, job));
          await (await jobs.publish({})).result();
        },
      };
}

export async function* clientCalls(seed: number): AsyncGenerator<Call> {
  yield* jobCalls();
  for (const other of ['', undefined, null, NODE]) yield connectCall([NODE, other], {});
  // The port has no TLS.
  for await (const [options] of argumentLists([connectOptions], seed))
    if (!Object(options).tls) yield connectCall(NODE, options);
  for (const [target, functions] of Object.entries(CALLS))
    for (const [name, parameters] of Object.entries(functions))
      for await (const args of argumentLists(parameters, seed))
        yield {
          text: `${target}.${name}(${args.map(shown).join(', ')})`,
          waits: WAITING.includes(name),
          async run(scene) {
            const object = targetOf(scene, target as keyof typeof CALLS);
            await use(name, args, await Reflect.apply(Reflect.get(object, name), object, args));
          },
        };
}
