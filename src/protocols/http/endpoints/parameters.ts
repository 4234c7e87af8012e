import { clusterParameters } from '../../../admin/definitions/export.ts';
import { policyChangeOf } from '../../../admin/parameters/policy-change.ts';
import { CLUSTER_NAME } from '../../../broker/policies/cluster-name.ts';
import { isJsonObject, type JsonValue, jsonText, parseJson } from '../../../broker/policies/json-value.ts';
import {
  ADDITIVE_POLICY,
  OPERATOR_POLICY,
  type Parameter,
  type ParameterKey,
  POLICY,
  VHOST_LIMITS,
} from '../../../broker/policies/parameter-records.ts';
import { RESTORE } from '../../../broker/policies/restore-note.ts';
import { SCHEDULE } from '../../../service-definitions/schedule/definition.ts';
import { SHOVEL } from '../../../service-definitions/shovel/consent.ts';
import { isOfMove } from '../../../service-definitions/shovel/move.ts';
import { orRefuse, setterOf } from '../requests/broker-session.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, created, NO_CONTENT, ok, stored, withWarnings } from '../requests/endpoint.ts';
import { anything, fields, flag, optional } from '../requests/fields.ts';
import { answerList } from '../requests/list-answer.ts';
import { badRequest, notFound } from '../requests/refusal.ts';
import { compareNames, vhostOf, visible } from '../requests/vhost-scope.ts';
import { limitsOfVhost, setLimitsOfVhost } from './limits.ts';
import { warningsAsShown } from './policies.ts';

interface VhostParameter extends Parameter {
  readonly vhost: string;
}

const parameterJson = ({ vhost, component, name, value }: Parameter) => ({
  ...(vhost === undefined ? {} : { vhost, component }),
  name,
  value: parseJson(value) ?? null,
});

/** `PUT` takes a row as its body, so paused work that is put back does not start. */
const shownJson = (call: Call, parameter: Parameter) => ({
  ...parameterJson(call.management.parameters.shownTo(parameter, setterOf(call))),
  ...(call.management.parameters.isPaused(parameter) && { paused: true }),
});

/** RabbitMQ keeps limits of vhosts as parameters with this name; here they are separate records. */
const LIMITS_NAME = 'limits';

const limitParameters = ({ management }: Call): VhostParameter[] =>
  management.administration.view.vhosts().flatMap(record => {
    const value = limitsOfVhost(record);
    const isLimited = Object.keys(value).length > 0;
    const key = { vhost: record.vhost, component: VHOST_LIMITS, name: LIMITS_NAME };
    return isLimited ? [{ ...key, value: JSON.stringify(value) }] : [];
  });

const isOfVhost = (parameter: Parameter): parameter is VhostParameter => parameter.vhost !== undefined;

/** Additive policies are listed only on request, because tools for RabbitMQ copy or delete the parameters that they find. */
function vhostParameters(call: Call, component: string | undefined): readonly VhostParameter[] {
  const all = [...call.management.parameters.parameters().filter(isOfVhost), ...limitParameters(call)];
  return visible(
    call,
    all.filter(parameter =>
      component === undefined ? parameter.component !== ADDITIVE_POLICY : parameter.component === component,
    ),
  );
}

const listParameters = action('policymaker', (call: Call) =>
  answerList(call, {
    items: vhostParameters(call, call.path.component),
    rowOf: parameter => shownJson(call, parameter),
    nameOf: ({ name }) => name,
    compare: compareNames,
  }),
);

/** Returns the global parameters, including those that RabbitMQ creates at its first start. */
async function globalParameters({ management, broker }: Call): Promise<readonly Parameter[]> {
  const given = management.parameters.globalParameters();
  const { cluster } = await management.state();
  return [...given, ...clusterParameters({ clusterId: cluster.id, clusterName: broker.serverInfo.clusterName }, given)];
}

const listGlobalParameters = action('policymaker', async (call: Call) =>
  ok((await globalParameters(call)).map(parameter => shownJson(call, parameter))),
);

function keyOf(call: Call): ParameterKey {
  const { component = '', name } = call.path;
  return { vhost: component === '' ? undefined : vhostOf(call), component, name: name! };
}

async function findParameter(call: Call, { vhost, component, name } = keyOf(call)): Promise<Parameter> {
  const all = vhost === undefined ? await globalParameters(call) : vhostParameters(call, component);
  const parameter = all.find(one => one.name === name);
  if (parameter === undefined) throw notFound(`parameter '${name}'`);
  return parameter;
}

/** The components of RabbitMQ, its plugins and this broker, with the required fields of their parameters. */
const COMPONENTS: Readonly<Record<string, readonly string[]>> = {
  [ADDITIVE_POLICY]: [],
  federation: [],
  'federation-upstream': ['uri'],
  'federation-upstream-set': [],
  [OPERATOR_POLICY]: [],
  [POLICY]: [],
  [SCHEDULE]: [],
  [SHOVEL]: [],
};

function checkValue(component: string, value: JsonValue): void {
  if (!Object.hasOwn(COMPONENTS, component)) {
    throw badRequest(`Validation failed\n\ncomponent ${component} not found\n`);
  }
  for (const name of COMPONENTS[component]!) {
    const given = isJsonObject(value) ? value[name] : undefined;
    if (given !== undefined && given !== null) continue;
    throw badRequest(`Validation failed\n\nKey "${name}" not found in ${component}`);
  }
}

const isLimits = ({ vhost, component }: ParameterKey): boolean => vhost !== undefined && component === VHOST_LIMITS;

/** The global parameters that hold the results of administrators' commands. */
const isOfAdministrators = (name: string): boolean =>
  [CLUSTER_NAME.name, RESTORE.name].includes(name) || isOfMove(name);

/** Returns the key of a parameter that the caller may change. Objects with routes of their own need the same tag here as there. */
function keyToChange(call: Call): ParameterKey {
  const key = keyOf(call);
  const isReserved =
    key.vhost === undefined ? isOfAdministrators(key.name) : key.component === OPERATOR_POLICY || isLimits(key);
  if (isReserved) call.caller.require('administrator');
  return key;
}

/** What the change takes away, if the parameter is a policy or the settings of a job queue. Without a value, it is removed. */
async function policyWarnings(call: Call, key: ParameterKey, value?: string): Promise<readonly string[]> {
  const change = policyChangeOf(key, value);
  return change === undefined ? [] : warningsAsShown(call, change);
}

const setParameter = action(
  'policymaker',
  async call => {
    const key = keyToChange(call);
    const value = call.body.value as JsonValue;
    const { parameters } = call.management;
    if (isLimits(key)) {
      if (key.name !== LIMITS_NAME)
        throw badRequest(`limits of a vhost are called '${LIMITS_NAME}', not '${key.name}'`);
      const isThere = vhostParameters(call, VHOST_LIMITS).length > 0;
      await setLimitsOfVhost(call, value);
      return isThere ? NO_CONTENT : created();
    }
    if (key.vhost !== undefined) checkValue(key.component, value);
    const isThere = parameters.get(key) !== undefined;
    const warnings = await policyWarnings(call, key, jsonText(value));
    const own = orRefuse(
      await parameters.setParameter({ ...key, value: jsonText(value) }, setterOf(call), call.body.paused),
    );
    return stored(isThere, [...warnings, ...own]);
  },
  fields({ value: anything, paused: optional(flag) }),
);

const clearParameter = action('policymaker', async (call: Call) => {
  const parameter = await findParameter(call, keyToChange(call));
  const warnings = await policyWarnings(call, parameter);
  const { vhost, component, name } = parameter;
  if (vhost !== undefined && component === SHOVEL)
    orRefuse(await call.management.removals.checkContainer({ vhost, shovel: name }, call.query.shown));
  if (isLimits(parameter)) await setLimitsOfVhost(call, {});
  else orRefuse(await call.management.parameters.clear(parameter));
  return withWarnings(NO_CONTENT, warnings);
});

const oneParameter = {
  GET: action('policymaker', async (call: Call) => ok(shownJson(call, await findParameter(call)))),
  PUT: setParameter,
  DELETE: clearParameter,
};

const someParameters = { about: 'Lists the runtime parameters of virtual hosts', GET: listParameters };

export const PARAMETERS = declared({
  '/parameters': someParameters,
  '/parameters/:component': someParameters,
  '/parameters/:component/:vhost': someParameters,
  '/parameters/:component/:vhost/:name': {
    about:
      '`GET` returns a runtime parameter of a virtual host, such as a `shovel` or a `schedule`; `PUT` sets it, `DELETE` deletes it',
    ...oneParameter,
  },
  '/global-parameters': { about: 'Lists the global runtime parameters', GET: listGlobalParameters },
  '/global-parameters/:name': {
    about: '`GET` returns a global runtime parameter, `PUT` sets it, `DELETE` deletes it',
    ...oneParameter,
  },
});
