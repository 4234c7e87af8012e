import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Call } from './scene.ts';

/** The programs of `celery_calls.py`, each with each kind of result backend, and with the `warren_celery` of its side. */

const PROGRAMS = [
  'succeeds',
  'fails',
  'retries',
  'chains',
  'has_an_invalid_next_step',
  'is_unknown',
  'is_revoked_while_it_waits',
  'is_revoked_while_it_runs',
  'is_revoked_as_a_dead_letter',
];
const BACKENDS = ['warren', 'cache+memory://', 'disabled'];
const PYTHON = process.env.PYTHON ?? '/usr/bin/python3';
const PROGRAM_MS_MAX = 25_000;

export const celeryCalls = (): Call[] =>
  PROGRAMS.flatMap(name =>
    BACKENDS.map(backend => ({
      text: `a Celery task ${name.replaceAll('_', ' ')}, with the backend ${backend}`,
      async run({ program, node, vhost, http }) {
        await http.ask('PUT', `/api/warren/job-queues/${vhost}/celery`, {});
        const places = [`amqp://127.0.0.1:${node.amqp}/${vhost}`, backend];
        const env = {
          ...process.env,
          PYTHONPATH: join(program, '../../integrations/celery/src'),
          PYTHONDONTWRITEBYTECODE: '1',
          C_FORCE_ROOT: '1',
        };
        const words = [join(import.meta.dirname, 'celery_calls.py'), name, ...places];
        await promisify(execFile)(PYTHON, words, { env, timeout: PROGRAM_MS_MAX });
      },
    })),
  );
