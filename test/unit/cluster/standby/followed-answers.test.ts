import { expect, it } from 'vitest';
import { FollowedAnswers } from '../../../../src/cluster/standby/followed-answers.ts';

const withStandbys = () => new FollowedAnswers(() => true);

it('says that the standbys have what was answered before the last recovery point that they have', () => {
  const answers = withStandbys();
  const times = [answers.now];
  for (const [recoveryPoint, followed] of [
    [1, 0],
    [2, 0],
    [3, 1],
  ] as const) {
    answers.began(recoveryPoint, followed);
    times.push(answers.now);
  }
  expect(times.map(time => time < answers.before)).toEqual([true, false, false, false]);
  answers.began(4, 3);
  expect(times.map(time => time < answers.before)).toEqual([true, true, true, false]);
});

it('relies on no recovery point that began without this node', () => {
  const answers = withStandbys();
  const { now } = answers;
  answers.began(1, 0);
  answers.began(3, 2);
  expect(now < answers.before).toBe(false);
});

it('remembers a limited number of recovery points', () => {
  const answers = withStandbys();
  const { now } = answers;
  for (let recoveryPoint = 1; recoveryPoint <= 1_000; recoveryPoint++) answers.began(recoveryPoint, 0);
  answers.began(1_001, 1);
  expect(now < answers.before).toBe(false);
  answers.began(1_002, 1_000);
  expect(now < answers.before).toBe(true);
});

it('waits for nobody without standbys', () => {
  const answers = new FollowedAnswers(() => false);
  expect(answers.now < answers.before).toBe(true);
});
