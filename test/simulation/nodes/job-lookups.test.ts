import { expect, it } from 'vitest';
import type { SearchOrder } from '../../../src/admin/messages/search-order.ts';
import { StoredIdentity } from '../../../src/broker/access/stored-users.ts';
import { DEFAULT_VHOST as vhost } from '../../../src/broker/port/names.ts';
import type { StateFilter } from '../../../src/http-api/job-states.ts';
import type { FieldValue } from '../../../src/message/field-table.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { table, text } from '../../harness/broker/metadata.ts';
import { endOfTask } from './task-controllers.ts';
import { Scene } from './watched-scene.ts';

/** Counts the bodies that the leader reads to find a few jobs among many. */

const JOBS = 300;

async function filled(settings: Record<string, FieldValue>) {
  const scene = await Scene.begin({ nodes: 1 });
  const { client, shell } = scene;
  await scene.queue('jobs', settings);
  await scene.queue('target');
  const tomorrow: FieldValue = { type: 'int64', value: BigInt(Math.round(client.node.clock.wallMs()) + 86_400_000) };
  for (let i = 0; i < JOBS; i++) {
    const headers = table(i === 200 ? { 'x-opt-delivery-time': tomorrow } : {});
    const properties = encodeProperties({ headers, messageId: i === 9 ? 'job-9#retry-1' : `job-${i}` });
    await shell.world.until('it may publish', () => client.connection.mayPublish);
    client.publish('jobs', `${i}`, '', { headers: () => headers, properties });
  }
  await shell.world.until('the confirms', () => client.unanswered === 0);
  const { management } = scene.watched;
  const { bodies } = client.node.cluster!.leaderOf(scene.recordOf('jobs').home)!;
  let reads = 0;
  const read = bodies.read.bind(bodies);
  bodies.read = pieces => {
    reads += pieces.length;
    return read(pieces);
  };
  /** Returns the result of a request, and the number of bodies that it has read. */
  async function counted<Value>(request: () => Promise<Value>): Promise<[Value, number]> {
    const before = reads;
    return [await request(), reads - before];
  }
  const find = (search: SearchOrder) =>
    counted(async () => {
      const request = { vhost, queue: 'jobs', from: undefined, count: 10, bodyBytesMax: 10 };
      return (await scene.done(management.messages.find(request, search))).rows.map(({ position }) => position);
    });
  const list = (state: StateFilter | undefined, id?: string) =>
    counted(async () => {
      const access = management.accessOf(new StoredIdentity('guest', client.gateway.access), vhost);
      const ids: unknown[] = [];
      let after: string | undefined;
      do {
        const page = await scene.done(
          management.jobOverview.list(access, scene.recordOf('jobs'), { state, id, after }),
        );
        ids.push(...page.jobs.map(job => job.id));
        after = page.next;
      } while (after !== undefined);
      return ids;
    });
  return { scene, management, counted, find, list };
}

it.each([true, false])('a search or a deletion by id reads one job, with x-track: %s', async isTracked => {
  const { scene, management, counted, find } = await filled(isTracked ? { 'x-track': text('1D') } : {});
  expect(await find({ where: { '@id': 'job-7' } })).toEqual([[7], isTracked ? 1 : JOBS]);
  expect(await find({ where: { '@id': 'job-9' } })).toEqual([[9], 1]);
  expect(await find({ also: [{ where: { '@id': 'job-250' } }] })).toEqual([[250], 1]);
  expect(await find({ where: { '@id': 'job-200' }, jobState: 'waiting' })).toEqual([[], 0]);
  expect(await find({ where: { '@id': 'nobody' } })).toEqual([[], 0]);
  const deletion = counted(async () => {
    const order = { vhost, queue: 'jobs', user: 'guest', search: { where: { '@id': 'job-200' } } };
    const task = await scene.done(management.redrives.delete(order));
    await scene.shell.world.until('the deletion ends', () => endOfTask(scene.shell, task) !== undefined);
    return endOfTask(scene.shell, task)!.done;
  });
  expect(await deletion).toEqual([1, 1]);
});

it('a list reads neither the backlog for delayed jobs, nor the history for one job', async () => {
  const { scene, list } = await filled({ 'x-track': text('1D'), 'x-history-max-age': text('1D') });
  for (const state of ['delayed', 'scheduled'] as const) expect(await list(state)).toEqual([['job-200'], 1]);
  expect(await list(undefined, 'job-100')).toEqual([['job-100'], 1]);
  expect(await list('delayed', 'job-100')).toEqual([[], 0]);
  for (let i = 0; i < 20; i++) {
    const got = await scene.client.get('jobs');
    if (typeof got === 'object') scene.client.settle(got, 'settle');
  }
  await scene.shell.world.run(1_000);
  expect(await list(undefined, 'job-5')).toEqual([['job-5'], 1]);
  expect(await list('done', 'nobody')).toEqual([[], 0]);
});
