import { setImmediate } from 'node:timers/promises';
import { beforeEach, expect, it } from 'vitest';
import { TaskAdministration } from '../../../../src/admin/tasks/task-administration.ts';
import { endTask, forgetTask, type TaskKey } from '../../../../src/service-definitions/task.ts';
import { LocalGateway } from '../../../harness/broker/local-gateway.ts';

const TASKS_MAX = 100;
const DAY_MS = 86_400_000;
const ORDER = { kind: 'redrive', queue: 'parked', user: 'ann', total: 5, request: {} };

let gateway: LocalGateway;
let tasks: TaskAdministration;
/** Done while the nodes are asked what they work on. */
let meanwhile: () => Promise<unknown>;

beforeEach(() => {
  gateway = new LocalGateway();
  meanwhile = async () => {};
  let last = 0;
  tasks = new TaskAdministration({
    gateway,
    queries: {
      running: async () => {
        await meanwhile();
        return [
          { vhost: '/', id: '1', state: 'running', reason: undefined, done: 3, remarks: [], node: gateway.self.node },
        ] as never;
      },
    },
    ordered: () => {},
    nodeName: () => 'warren-0',
    newId: () => String(++last),
    clock: gateway.clock,
  });
});

async function start(): Promise<TaskKey> {
  const started = await tasks.start('/', ORDER);
  if (!started.ok) throw new Error(JSON.stringify(started.error));
  return started.value;
}

const end = (place: TaskKey) =>
  endTask(gateway, place, { state: 'done', done: 5, remarks: [], endedMs: gateway.clock.wallMs() });
const ids = async (): Promise<string[]> => (await tasks.list()).map(({ id }) => id);

it('a task is seen while it runs, while it stops, and when it has ended', async () => {
  const place = await start();
  expect(await tasks.list('/')).toMatchObject([{ id: '1', state: 'running', node: 'warren-0', done: 3 }]);
  expect(await tasks.list('other')).toEqual([]);
  await tasks.stop('1');
  expect(await tasks.list()).toMatchObject([{ state: 'stopping' }]);
  await end(place);
  expect(await tasks.list()).toMatchObject([{ state: 'done', done: 5, node: undefined }]);
  await tasks.stop('1');
  expect(await tasks.list()).toEqual([]);
  expect(gateway.parameters.list()).toEqual([]);
  expect(await tasks.stop('1')).toMatchObject({ ok: false });
});

it('a node that is behind answers a start only when it lists the task', async () => {
  const change = gateway.changeParameter.bind(gateway);
  let catchUp!: () => Promise<unknown>;
  gateway.changeParameter = async command => {
    catchUp = () => change(command);
    return { ok: true, value: undefined };
  };
  const listed = start().then(ids);
  await setImmediate();
  await catchUp();
  gateway.clock.advance(1_000);
  expect(await listed).toEqual(['1']);
});

it('a task that ends while its node is asked has ended', async () => {
  const place = await start();
  meanwhile = () => end(place);
  expect(await tasks.list()).toMatchObject([{ state: 'done', done: 5 }]);
});

it('what has ended is forgotten after a day', async () => {
  await end(await start());
  gateway.clock.advance(DAY_MS + 1);
  expect(await ids()).toEqual([]);
  await start();
  expect(gateway.parameters.list()).toHaveLength(1);
});

it('two nodes may forget the same task at the same time', async () => {
  const place = await start();
  await end(place);
  const known = gateway.parameters.list();
  // The other node has not heard yet that the task is forgotten.
  const other = {
    parameters: { get: ({ name }: { readonly name: string }) => known.find(one => one.name === name) },
    changeParameter: gateway.changeParameter.bind(gateway),
  };
  expect(await forgetTask(gateway, place)).toMatchObject({ ok: true });
  expect(await forgetTask(other, place)).toMatchObject({ ok: true });
});

it('remembers a limited number: the first that has ended makes room, and none that has not', async () => {
  const places: TaskKey[] = [];
  for (let i = 0; i < TASKS_MAX; i++) places.push(await start());
  expect(await tasks.start('/', ORDER)).toMatchObject({
    ok: false,
    error: { text: expect.stringMatching(/^100 bulk operations/) },
  });
  await end(places[7]!);
  gateway.clock.advance(1);
  await end(places[3]!);
  await start();
  const left = await ids();
  expect(left).toHaveLength(TASKS_MAX);
  expect(left).not.toContain('8');
  expect(left).toContain('4');
});
