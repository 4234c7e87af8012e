import type { PolicyRow } from '../../../admin/parameters/parameter-administration.ts';
import type { SettingsChange } from '../../../admin/parameters/policy-change.ts';
import { type PolicyPreview, type PolicyWarnings, withinShown } from '../../../admin/parameters/policy-preview.ts';
import { isJsonObject, type JsonObject as PolicyFields, parseJson } from '../../../broker/policies/json-value.ts';
import {
  ADDITIVE_POLICY,
  JOB_SETTINGS,
  OPERATOR_POLICY,
  POLICY,
  type PolicyComponent,
} from '../../../broker/policies/parameter-records.ts';
import { policyValue } from '../../../broker/policies/policy.ts';
import { boundedJson } from '../../../lib/relaxed-json.ts';
import { orRefuse, setterOf } from '../requests/broker-session.ts';
import type { Tag } from '../requests/caller.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, NO_CONTENT, ok, stored, withWarnings } from '../requests/endpoint.ts';
import { anything, fields, flag, integer, listOf, oneOf, optional, string, withDefault } from '../requests/fields.ts';
import { fieldJson } from '../requests/json.ts';
import { answerList } from '../requests/list-answer.ts';
import { notFound } from '../requests/refusal.ts';
import { compareNames, vhostOf, visible } from '../requests/vhost-scope.ts';

const policyJson = ({ vhost, name, pattern, applyTo, definition, priority }: PolicyRow) => ({
  vhost,
  name,
  pattern,
  'apply-to': applyTo,
  definition,
  priority,
});

const policyBody = fields({
  pattern: optional(string),
  definition: optional(anything),
  priority: optional(integer()),
  'apply-to': optional(string),
});

const givenIn = (body: object): PolicyFields =>
  Object.fromEntries(Object.entries(body).filter(([, value]) => value !== undefined));

export const lossesJson = ({ warnings, deletesData, messages, shown }: PolicyWarnings) => ({
  warnings,
  deletes_data: deletesData,
  messages,
  shown,
});

/** Returns the warnings about a change. Throws a `Refusal` if it deletes more than `shown` in the query allows. */
export const warningsAsShown = async (
  { management, query }: Call,
  change: SettingsChange,
): Promise<readonly string[]> =>
  orRefuse(withinShown(await management.policyPreviews.warningsOf([change]), query.shown)).warnings;

const previewJson = ({ first, losses, remarks, deletesData, ...counts }: PolicyPreview) => ({
  ...counts,
  deletes_data: deletesData,
  remarks: remarks.length === 0 ? undefined : remarks,
  losses,
  first: first.map(({ queue, policyBefore, changes, losses: ownLosses, surplus: own }) => ({
    queue,
    policy_before: policyBefore ?? null,
    surplus: own,
    losses: ownLosses.map(({ isWhole, ...loss }) => loss),
    changes: changes.map(({ name, before, after }) => ({
      name,
      before: before === undefined ? null : fieldJson(before),
      after: after === undefined ? null : fieldJson(after),
    })),
  })),
});

function policyEndpoints(component: PolicyComponent, writer: Tag) {
  const list = action('management', (call: Call) => {
    const vhost = call.path.vhost === undefined ? undefined : vhostOf(call);
    return answerList(call, {
      items: visible(call, call.management.parameters.policies(component, vhost)),
      rowOf: policyJson,
      nameOf: ({ name }) => name,
      compare: compareNames,
    });
  });
  const find = (call: Call): PolicyRow => {
    const policies = call.management.parameters.policies(component, vhostOf(call));
    const policy = policies.find(({ name }) => name === call.path.name);
    if (policy === undefined) throw notFound(`policy '${call.path.name}'`);
    return policy;
  };
  const preview = action(
    writer,
    async (call: Call<ReturnType<typeof policyBody.read>>) => {
      const policy = { vhost: vhostOf(call), component, name: call.path.name!, value: policyValue(givenIn(call.body)) };
      return ok(previewJson(orRefuse(await call.management.policyPreviews.of(policy))));
    },
    policyBody,
  );

  return {
    preview: {
      about:
        'Previews a policy without applying it: the queues that it would change, and the number of messages that would be deleted',
      POST: preview,
    },
    removal: {
      about:
        'Previews the removal of a policy: the queues that would change, and the number of messages that would be deleted',
      GET: action(writer, async (call: Call) => {
        const { vhost, name } = find(call);
        return ok(previewJson(orRefuse(await call.management.policyPreviews.of({ vhost, component, name }))));
      }),
    },
    all: { about: 'Lists the [policies](operate/policies.md)', GET: list },
    one: {
      about: '`GET` returns a policy, `PUT` creates or changes it, `DELETE` removes it',
      GET: action('management', (call: Call) => ok(policyJson(find(call)))),
      PUT: action(
        writer,
        async call => {
          const key = { vhost: vhostOf(call), name: call.path.name! };
          const { parameters } = call.management;
          const given = givenIn(call.body);
          const warnings = await warningsAsShown(call, { ...key, component, value: policyValue(given) });
          const isThere = parameters.get({ ...key, component }) !== undefined;
          const own = orRefuse(await parameters.setPolicy(component, key, given, setterOf(call)));
          return stored(isThere, [...warnings, ...own]);
        },
        policyBody,
      ),
      DELETE: action(writer, async (call: Call) => {
        const { vhost, name } = find(call);
        const warnings = await warningsAsShown(call, { vhost, name, component });
        orRefuse(await call.management.parameters.clear({ vhost, name, component }));
        return withWarnings(NO_CONTENT, warnings);
      }),
    },
  };
}

const changeBody = fields({
  vhost: string,
  component: oneOf(POLICY, ADDITIVE_POLICY, OPERATOR_POLICY, JOB_SETTINGS),
  name: string,
  value: optional(string),
  is_declared: optional(flag),
});

/** A policy may leave out the fields that have defaults, as it may when it is set. */
function storedValue({ component, value }: { readonly component: string; readonly value?: string | undefined }) {
  const given =
    component !== JOB_SETTINGS && value !== undefined && boundedJson(value).ok ? parseJson(value) : undefined;
  return isJsonObject(given) ? policyValue(given) : value;
}

const listWarnings = action(
  'administrator',
  async ({ body, management: { policyPreviews } }) => {
    const changes = body.changes.map(({ is_declared: isDeclared, ...change }) => ({
      ...change,
      value: storedValue(change),
      isDeclared,
    }));
    const found = body.is_import ? policyPreviews.warningsOfImport(changes) : policyPreviews.warningsOf(changes);
    return ok(lossesJson(orRefuse(withinShown(await found, body.shown))));
  },
  fields({ changes: listOf(changeBody), is_import: withDefault(false, flag), shown: optional(string) }),
);

const usual = policyEndpoints(POLICY, 'policymaker');
const additive = policyEndpoints(ADDITIVE_POLICY, 'policymaker');
const ofOperators = policyEndpoints(OPERATOR_POLICY, 'administrator');

export const POLICIES = declared({
  '/warren/policy-warnings': {
    about:
      'Returns the [warnings](operate/policies.md#warnings) that changes of several policies or job settings would cause; each change has the new `value` as a JSON string, or none for a removal',
    POST: listWarnings,
  },
  '/warren/policies/:vhost/:name/preview': usual.preview,
  '/warren/policies/:vhost/:name/removal': usual.removal,
  '/policies': usual.all,
  '/policies/:vhost': usual.all,
  '/policies/:vhost/:name': usual.one,
  '/warren/additive-policies/:vhost/:name/preview': additive.preview,
  '/warren/additive-policies/:vhost/:name/removal': additive.removal,
  '/warren/additive-policies': additive.all,
  '/warren/additive-policies/:vhost': additive.all,
  '/warren/additive-policies/:vhost/:name': additive.one,
  '/warren/operator-policies/:vhost/:name/preview': ofOperators.preview,
  '/warren/operator-policies/:vhost/:name/removal': ofOperators.removal,
  '/operator-policies': ofOperators.all,
  '/operator-policies/:vhost': ofOperators.all,
  '/operator-policies/:vhost/:name': ofOperators.one,
});
