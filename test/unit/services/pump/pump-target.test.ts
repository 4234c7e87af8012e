import { beforeEach, describe, expect, it } from 'vitest';
import { PumpRun, settled } from '../../../harness/shovels/pump-run.ts';

let run: PumpRun;

beforeEach(() => {
  run = new PumpRun();
});

describe('a pump whose target takes nothing', () => {
  const wait = async (seconds: number): Promise<void> => {
    for (let second = 0; second < seconds; second++) await run.pass(1_000);
  };

  it('does not open its source before the target is there', async () => {
    run.source.add('a');
    run.target.isAway = true;
    await run.begin();
    await wait(600);
    expect(run.source.openings).toBe(0);
    run.target.isAway = false;
    await wait(60);
    expect([run.source.openings, run.target.undecided]).toEqual([1, ['a']]);
  });

  it('gives back what it has taken within seconds when the target is lost, and goes on when it is there again', async () => {
    await run.begin();
    run.source.add('a', 'b');
    run.target.take(1);
    run.source.add('c');
    run.target.isAway = true;
    run.target.lose();
    await wait(4);
    expect(run.source.isOpen).toBe(true);
    await wait(1);
    expect([run.source.isOpen, run.source.left, run.pump.pending]).toEqual([false, ['b', 'c'], 0]);
    await wait(600);
    expect(run.source.openings).toBe(1);
    run.target.isAway = false;
    await wait(60);
    run.target.take();
    expect([run.target.got, run.source.left, run.pump.state.state]).toEqual([['a', 'b', 'c'], [], 'running']);
  });

  it('keeps what it has taken while the line of the target breaks for a moment', async () => {
    await run.begin();
    run.source.add('a');
    run.target.lose();
    await wait(1);
    run.target.take();
    await wait(60);
    expect([run.source.openings, run.target.got]).toEqual([1, ['a']]);
  });

  it('closes the source while the target says that it takes nothing', async () => {
    await run.begin();
    run.target.hold('low on disk');
    run.source.add('a');
    await wait(5);
    expect([run.source.isOpen, run.pump.state]).toEqual([false, { state: 'blocked', reason: 'low on disk' }]);
    run.target.hold(undefined);
    await settled();
    run.target.take();
    expect([run.target.got, run.source.left]).toEqual([['a'], []]);
  });

  it.each(['with ids', 'without'])(
    'gives back all but one message, and tries that one until the target takes it, %s',
    async how => {
      await run.begin();
      for (const body of ['a', 'b', 'c']) how === 'without' ? run.source.addWithoutId(body) : run.source.add(body);
      for (let second = 0; second < 3_600; second++) {
        run.target.refuse('full');
        await run.pass(1_000);
      }
      expect([run.source.openings, run.source.queue.map(({ returns }) => returns)]).toEqual([2, [1, 1]]);
      expect(run.pump.state.reason).toMatch(/^full: a message with/);
      await wait(60);
      expect([run.target.undecided, run.told.length]).toEqual([['a'], 2]);
      run.target.take();
      expect(run.target.undecided).toEqual(['b', 'c']);
      run.target.take();
      expect([run.target.got, run.source.left, run.pump.state.state]).toEqual([['a', 'b', 'c'], [], 'running']);
    },
  );

  it('publishes nothing that other consumers of the source have taken in the meantime', async () => {
    await run.begin();
    run.source.add('a', 'b', 'c');
    run.target.refuse('full');
    while (run.source.openings === 1) {
      run.target.refuse('full');
      await run.pass(1_000);
    }
    expect([run.source.left, run.source.queue.splice(0).length]).toEqual([['a', 'b', 'c'], 2]);
    await wait(60);
    run.target.take();
    await wait(60);
    expect([run.target.got, run.target.undecided, run.source.left]).toEqual([['a'], [], []]);
  });

  it('keeps refused messages that other queues may have stored, in their order, and lets those with other destinations pass', async () => {
    await run.begin({ closesSource: 'without the target', prefetch: 100 });
    run.source.add('a1', 'a2', 'b1');
    run.target.refuse('full', false, 2);
    run.target.take();
    expect(run.target.got).toEqual(['b1']);
    run.source.add('a3', 'b2');
    expect(run.target.undecided).toEqual(['b2']);
    run.target.hold('low on disk');
    await wait(600);
    run.target.hold(undefined);
    expect([run.source.openings, run.target.undecided]).toEqual([1, ['b2', 'a1']]);
    run.target.take();
    expect(run.target.undecided).toEqual(['a2', 'a3']);
    run.target.take();
    expect([run.source.left, run.pump.state.state]).toEqual([[], 'running']);
  });

  it('lets others pass one that is refused for what it is', async () => {
    await run.begin();
    run.source.add('odd', 'a');
    run.target.refuse('too large', true, 1);
    run.target.take();
    await wait(600);
    expect([run.source.isOpen, run.source.left, run.target.got]).toEqual([true, ['odd'], ['a']]);
  });

  it('finds the message with which the line breaks, and does not have the others return again and again', async () => {
    await run.begin();
    run.source.add('a', 'b', 'odd', 'c');
    let isOddTaken = false;
    for (let second = 0; second < 3_600; second++) {
      const at = run.target.undecided.indexOf('odd');
      if (at < 0 || isOddTaken) run.target.take();
      else {
        run.target.take(at);
        run.target.lose('406 invalid');
      }
      await run.pass(1_000);
    }
    expect([run.target.got, run.source.left]).toEqual([
      ['a', 'b'],
      ['odd', 'c'],
    ]);
    expect(run.pump.state.reason).toMatch(/^406 invalid: a message with/);
    expect(run.source.queue.map(({ returns }) => returns)).toEqual([1]);
    isOddTaken = true;
    await wait(60);
    for (let second = 0; second < 3; second++) {
      run.target.take();
      await settled();
    }
    expect([run.target.got, run.source.left]).toEqual([['a', 'b', 'odd', 'c'], []]);
  });
});

describe('a pump whose source takes back the messages that it holds', () => {
  /** The source has a consumer timeout of ten minutes. */
  async function passHours(hours: number, eachMinute: (minute: number) => void): Promise<void> {
    for (let minute = 1; minute <= 60 * hours; minute++) {
      eachMinute(minute);
      if (minute % 10 === 0 && run.source.isOpen && run.pump.pending > 0) run.source.lose();
      await run.pass(60_000);
    }
  }

  const returnsMax = (): number => Math.max(...run.source.queue.map(({ returns }) => returns));

  describe.each(['without the target', 'after any refusal'] as const)('and closes it %s', closesSource => {
    it.each([
      ['refuses', () => run.target.refuse('no queue takes it')],
      ['does not answer', () => {}],
    ])('stops taking them while the target %s', async (_, eachMinute) => {
      await run.begin({ closesSource });
      run.source.add('a', 'b');
      run.source.addWithoutId('c');
      await passHours(8, eachMinute);
      expect([run.source.isOpen, run.source.left, returnsMax()]).toEqual([false, ['a', 'b', 'c'], 2]);
      await passHours(1, () => run.target.take());
      expect([new Set(run.target.got), run.source.left]).toEqual([new Set(['a', 'b', 'c']), []]);
      expect(run.pump.state.state).toBe('running');
    });
  });

  it('transfers each once, also without ids and if the target accepts few', async () => {
    const bodies = ['a', 'b', 'c', 'c', 'd', 'e'];
    await run.begin({ closesSource: 'without the target' });
    for (const body of bodies) run.source.addWithoutId(body);
    await passHours(5, minute => (minute % 60 === 0 ? run.target.take(1) : run.target.refuse('full')));
    expect([returnsMax(), run.pump.state.reason]).toEqual([2, expect.stringMatching(/source counts deliveries$/)]);
    await passHours(1, () => run.target.take());
    expect([run.target.got, run.source.left]).toEqual([bodies, []]);
  });

  it('goes on taking from a source that does not count deliveries', async () => {
    run.source.countsDeliveries = false;
    await run.begin({ closesSource: 'without the target' });
    run.source.add('a1');
    await passHours(1, () => run.target.refuse('no queue takes it'));
    run.source.add('b1');
    expect(run.target.undecided).toContain('b1');
  });
});
