import { OWN_QUEUE_ARGUMENTS } from '../../broker/arguments/own-queue-arguments.ts';
import {
  ADDITIVE_POLICY,
  JOB_SETTINGS,
  OPERATOR_POLICY,
  QUEUE_SETTINGS,
} from '../../broker/policies/parameter-records.ts';
import { settingName } from '../../broker/policies/policy-keys.ts';
import { SHARED_LIMIT } from '../../broker/policies/shared-limits.ts';
import { SCHEDULE } from '../../service-definitions/schedule/definition.ts';
import { SHOVEL } from '../../service-definitions/shovel/consent.ts';
import { type Entry, entriesOf, isWarren, itemOf } from './moved-definitions.ts';
import type { Definitions } from './other-broker.ts';
import type { PlanRow } from './plan.ts';

const ADDITIVE = 'only Warren has additive policies; set its keys in an ordinary policy there';
const COMPONENTS: ReadonlyMap<unknown, string> = new Map([
  [ADDITIVE_POLICY, ADDITIVE],
  [
    JOB_SETTINGS,
    'only Warren has job queues and serves warren-client; the queue there has no retry delays, job states or deduplication, and deletes rejected jobs unless a policy gives it a dead-letter exchange',
  ],
  [SCHEDULE, 'only Warren has schedules; publish these messages with another scheduler'],
  [SHARED_LIMIT, 'only Warren has shared limits'],
  [QUEUE_SETTINGS, 'only Warren has message groups'],
]);

const OWN = [...OWN_QUEUE_ARGUMENTS.map(({ name }) => name), 'x-delayed-retry-multiplier', 'x-delayed-retry-jitter'];
const SINCE_4_3 = ['x-delayed-retry-type', 'x-delayed-retry-min', 'x-delayed-retry-max'];
const OF_QUORUM_QUEUES = ['x-delivery-limit', 'x-dead-letter-strategy', ...SINCE_4_3];

/** Returns a row for each feature in `wanted` that RabbitMQ lacks, if `there` are the definitions of RabbitMQ. */
export function lackingFeatures(wanted: Definitions, there: Definitions): PlanRow[] {
  if (isWarren(there)) return [];
  const isOld = /^(3|4\.[0-2])\./.test(String(there.rabbitmq_version ?? there.rabbit_version));
  const lacking = isOld ? [...OWN, ...SINCE_4_3] : OWN;
  const ofPolicy = ({ definition }: Entry): string[] =>
    Object.keys(definition ?? {})
      .filter(key => lacking.includes(settingName(key)))
      .map(key => `this RabbitMQ has no '${key}' of its own, and refuses a policy with an unknown key`);
  const ofQueue = (queue: Entry): string[] =>
    lacking.filter(name => name in Object(queue.arguments)).map(name => `this RabbitMQ has no ${name} of its own`);
  const ofClassicQueue = ({ arguments: given }: Entry): string[] =>
    (Object(given)['x-queue-type'] === 'quorum' ? [] : OF_QUORUM_QUEUES)
      .filter(name => name in Object(given) && !lacking.includes(name))
      .map(name => `RabbitMQ accepts ${name} only for quorum queues`);
  const ofParameter = ({ component, value }: Entry): string[] => {
    if (component === OPERATOR_POLICY) return ofPolicy(Object(value));
    const why = component === SHOVEL ? ofShovel(Object(value)) : COMPONENTS.get(component);
    return why === undefined ? [] : [why];
  };
  const rows = (section: string, verdict: PlanRow['verdict'], reasons: (entry: Entry) => string[]): PlanRow[] =>
    entriesOf(wanted, section).flatMap(entry =>
      reasons(entry).map(why => ({ item: itemOf(section, entry), verdict, why })),
    );
  return [
    ...rows('parameters', 'left', ofParameter),
    ...rows('additive_policies', 'left', () => [ADDITIVE]),
    ...rows('policies', 'left', ofPolicy),
    ...rows('queues', 'left', ofClassicQueue),
    ...rows('queues', 'different', ofQueue),
  ];
}

function ofShovel(value: Entry): string | undefined {
  if ('src-table' in value) return 'only Warren has outboxes';
  return /^https?:/i.test(String(value['dest-uri'])) ? 'only Warren has webhooks' : undefined;
}
