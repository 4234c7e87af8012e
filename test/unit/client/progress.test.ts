import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { Progress } from '../../../src/client/job-state/progress.ts';
import { PermanentError } from '../../../src/client/values/permanent-error.ts';
import { ODD_VALUES } from '../../harness/orders/odd-values.mjs';
import { FIRST_SEED, runs } from '../../harness/runs.ts';

/** Returns a function that begins the next attempt at one job. */
function attempts(hasRoom = () => true): () => Progress {
  let saved: string | undefined;
  const store = async (text: string): Promise<boolean> => {
    expect(Buffer.byteLength(text)).toBeLessThanOrEqual(4_096);
    if (hasRoom()) saved = text;
    return hasRoom();
  };
  return () => new Progress(saved, store, () => {});
}

it('runs no step twice, whatever parallel steps return', async () => {
  const value = fc.oneof(
    fc.constantFrom(
      ...Object.values(ODD_VALUES),
      () => Symbol(),
      () => Number.NaN,
    ),
    fc.nat(4_100).map(length => () => 'x'.repeat(length)),
  );
  const name = fc.oneof(
    fc.string(),
    fc.constant('__proto__'),
    fc.nat(900).map(length => 'é'.repeat(length)),
  );
  const calls = fc.uniqueArray(fc.record({ name, value, isAwaited: fc.boolean(), progress: value }), {
    selector: call => call.name,
    size: 'medium',
    maxLength: 30,
  });
  const property = fc.property(calls, async all => {
    const next = attempts();
    const ran: string[] = [];
    for (let i = 0; i < 2; i++) {
      const attempt = next();
      const steps: Promise<unknown>[] = [];
      for (const { name, value, isAwaited, progress } of all) {
        const step = attempt.step(name, () => ran.push(name) && value());
        steps.push(
          step.catch(error => expect(error).toBeInstanceOf(PermanentError)),
          attempt.save(progress(), undefined),
        );
        if (isAwaited) await Promise.all(steps);
      }
      await Promise.all(steps);
    }
    expect(ran).toEqual([...new Set(ran)]);
  });
  await fc.assert(property, { seed: FIRST_SEED, numRuns: runs(150) });
});

it('fails before a step for whose name there is no room', async () => {
  const attempt = attempts()();
  await attempt.step('first', () => 'x'.repeat(4_070));
  await expect(attempt.step('second', expect.unreachable)).rejects.toThrow("step 'second' is not run");
});

it('gives each attempt a result as it was when its step returned', async () => {
  const next = attempts();
  const first = next();
  ((await first.step('list', () => [1])) as unknown[]).push(2);
  await first.step('view', () => Uint8Array.of(1, 2, 3).subarray(1, 2));
  expect(await next().step('list', expect.unreachable)).toEqual([1]);
  // The bytes around a view can belong to somebody else.
  expect(((await next().step('view', expect.unreachable)) as Uint8Array).buffer.byteLength).toBe(1);
});

it('keeps a value that has no room for its JSON beside it', async () => {
  const next = attempts();
  await next().step('file', () => Buffer.alloc(1_400, 0xff));
  await next().save({ file: Buffer.alloc(1_400, 0xfe) }, undefined);
  const last = next();
  expect([await last.step('file', expect.unreachable), last.value]).toEqual([
    Buffer.alloc(1_400, 0xff),
    { file: Buffer.alloc(1_400, 0xfe) },
  ]);
});

it.each([new Date(0), undefined])('has as much room for a list beside %s as its JSON needs', async other => {
  const value = { other, ids: Array.from({ length: 550 }, (_, i) => 100_000 + i) };
  const [stepping, saving] = [attempts(), attempts()];
  await stepping().step('load', () => value);
  await saving().save(value, undefined);
  expect([await stepping().step('load', expect.unreachable), saving().value]).toStrictEqual([value, value]);
});

it('says that a result contains itself, and saves one that has a part twice', async () => {
  const warnings: string[] = [];
  const progress = new Progress(
    undefined,
    async () => true,
    text => warnings.push(text),
  );
  const part: { self?: unknown } = {};
  await progress.step('twice', () => [part, part]);
  await progress.step('cycle', () => Object.assign(part, { self: [part] }));
  expect(warnings).toEqual([expect.stringMatching(/'cycle' is dropped.*: it contains itself$/)]);
});

it('has room for as many steps without a result as their names allow', async () => {
  const next = attempts();
  const first = next();
  for (let i = 0; i < 250; i++) await first.step(`mail-${i}`, () => {});
  expect(await next().step('mail-249', expect.unreachable)).toBeUndefined();
});

it('reads what 1.1.0 and other clients have stored', async () => {
  const of = (text: string): Progress => new Progress(text, expect.unreachable, expect.unreachable);
  const earlier = of('{"$steps":{"a":null,"b":[1,100000000000000000000]},"$done":["c"],"progress":{"sent":3}}');
  const [a, b, c] = await Promise.all(['a', 'b', 'c'].map(name => earlier.step(name, expect.unreachable)));
  expect([a, b, earlier.value]).toEqual([null, [1, 1e20], { sent: 3 }]);
  expect(() => `${c}`).toThrow(PermanentError);
  expect(
    ['{"last": 4611686018427388905}', 'half', '{"$steps":{"$exact":{"progress":[["?"]]}},"progress":1}'].map(
      text => of(text).value,
    ),
  ).toEqual([{ last: 4611686018427388905n }, 'half', 1]);
});

it('refuses the name under which exact values are stored', async () => {
  await expect(attempts()().step('$exact', expect.unreachable)).rejects.toMatchObject({ code: 'INVALID' });
});

it('goes on when the broker has no room, and saves the step with the next one', async () => {
  let hasRoom = false;
  const next = attempts(() => hasRoom);
  const first = next();
  expect([await first.step('charge', () => 1), first.unsavedStep]).toEqual([1, 'charge']);
  hasRoom = true;
  await first.step('mail', () => 2);
  expect([await next().step('charge', () => 3), first.unsavedStep]).toEqual([1, undefined]);
});

it.each([false, 0, '', null, undefined, 'declined'])(
  'gives a later attempt the result %j or an error, however little room was left',
  async value => {
    const outcomes = new Set<unknown>();
    const failure = (error: unknown): unknown => (error instanceof PermanentError ? PermanentError : error);
    for (let length = 4_000; length < 4_096; length++) {
      const next = attempts();
      const first = next();
      await first.step('fetch', () => new Response());
      await first.save('x'.repeat(length), undefined);
      await first.step('check', () => value).catch(failure);
      outcomes.add(
        await next()
          .step('check', () => value)
          .catch(failure),
      );
    }
    expect([outcomes.has(value), outcomes.has(PermanentError), outcomes.size]).toEqual([true, true, 2]);
  },
);
