import type { ParametersView } from '../../broker/policies/parameters.ts';
import { DIRECT } from '../../broker/port/broker.ts';
import { SCHEDULE } from '../../service-definitions/schedule/definition.ts';
import { SingletonController, type SingletonControllerDependencies } from '../singleton/singleton-controller.ts';
import type { SingletonDefinition } from '../singleton/singleton-service.ts';
import { ScheduleRunner, type ScheduleRunnerDependencies } from './schedule-runner.ts';

export type ScheduleController = SingletonController<SingletonDefinition, ScheduleRunner>;
export interface ScheduleControllerDependencies extends SingletonControllerDependencies, ScheduleRunnerDependencies {
  readonly gateway: () => ReturnType<SingletonControllerDependencies['gateway']> &
    ReturnType<ScheduleRunnerDependencies['gateway']>;
}

/** One node publishes for all schedules of a virtual host. If it is lost, another one takes over. */
export const newScheduleController = (deps: ScheduleControllerDependencies): ScheduleController =>
  new SingletonController(
    {
      kind: 'schedule',
      protocol: DIRECT,
      wanted: vhostsWithSchedules,
      begin: (one, holder) => new ScheduleRunner(one, holder, deps),
    },
    deps,
  );

function vhostsWithSchedules(parameters: ParametersView): SingletonDefinition[] {
  const vhosts = parameters.list().flatMap(({ component, vhost }) => (component === SCHEDULE && vhost ? vhost : []));
  return [...new Set(vhosts)].map(vhost => ({ vhost, name: 'all', text: '' }));
}
