import { Ajv } from 'ajv';
import { ANSWER_SCHEMAS } from '../../../src/gen/answer-schemas.ts';
import { ENDPOINTS } from '../../../src/protocols/http/endpoints.ts';
import type { AnswerSchemas, Schema } from '../../../src/protocols/http/open-api.ts';
import { methodsOf } from '../../../src/protocols/http/requests/endpoint.ts';

/** Returns all routes of this build with their answers. A route without JSON in its answer has an empty schema. */
export function httpContract(): AnswerSchemas {
  const { routes, schemas }: AnswerSchemas = ANSWER_SCHEMAS;
  const all = Object.entries(ENDPOINTS).flatMap(([path, actions]) =>
    methodsOf(actions).map(method => `${method} ${path.slice(1)}`),
  );
  return { routes: Object.fromEntries(all.sort().map(route => [route, routes[route] ?? {}])), schemas };
}

const isNullable = ({ nullable = false }: Schema): boolean => nullable;

const formsOf = (schema: Schema, all: AnswerSchemas): Schema[] =>
  schema.$ref === undefined
    ? (schema.anyOf?.flatMap(one => formsOf(one, all)) ?? [schema])
    : formsOf(all.schemas[schema.$ref.split('/').at(-1)!]!, all);

/** Returns the routes, fields and values that are gone, have another type, or may now be missing. New ones are allowed. */
export function brokenAnswers(promised: AnswerSchemas, offered: AnswerSchemas): string[] {
  const compare = (path: string, before: Schema, now: Schema | undefined): string[] => {
    if (now === undefined) return [`${path} is gone`];
    const [old, young] = [formsOf(before, promised), formsOf(now, offered)];
    if (old.some(({ type }) => type === undefined)) return [];
    const [was, is] = [old, young].map(forms => [...new Set(forms.map(({ type }) => type))].sort().join(' or '));
    if (was !== is) return [`${path} was ${was} and is ${is || 'undeclared'}`];
    if ([now, ...young].some(isNullable) && ![before, ...old].some(isNullable)) return [`${path} may be null`];
    if (young.length > old.length) return [`${path} has a new form`];
    // Each earlier form is compared with the present form that is most like it.
    return old.flatMap(
      form =>
        young
          .filter(({ type }) => type === form.type)
          .map(one => compareParts(path, form, one))
          .sort((a, b) => a.length - b.length)[0]!,
    );
  };
  const compareParts = (path: string, before: Schema, now: Schema): string[] => [
    ...(before.enum ?? [])
      .filter(value => now.enum?.includes(value) === false)
      .map(value => `${path} is never ${value}`),
    ...(['items', 'additionalProperties'] as const).flatMap(part =>
      before[part] ? compare(`${path}[]`, before[part], now[part] ?? {}) : [],
    ),
    ...Object.entries(before.properties ?? {}).flatMap(([name, field]) =>
      now.properties?.[name] && before.required?.includes(name) && !now.required?.includes(name)
        ? `${path}.${name} may be missing`
        : compare(`${path}.${name}`, field, now.properties?.[name]),
    ),
  ];
  return Object.entries(promised.routes).flatMap(([route, schema]) => compare(route, schema, offered.routes[route]));
}

/** Returns a function that lists the faults of an answer. A field that its schema does not name is a fault, too. */
export function answerValidator(contract: AnswerSchemas): (route: string, answer: unknown) => string[] {
  const { routes, schemas }: AnswerSchemas = JSON.parse(JSON.stringify(contract), (name, value) => {
    if (name === '$ref') return value.split('/').at(-1);
    return value?.type === 'object' && value.properties ? { additionalProperties: false, ...value } : value;
  });
  const ajv = new Ajv({ schemas, allErrors: true, inlineRefs: false, code: { optimize: false } });
  return (route, answer) =>
    ajv.validate(routes[route]!, answer)
      ? []
      : ajv.errors!.map(
          ({ instancePath, message, params }) =>
            `${route}: ${instancePath} ${message} ${params.additionalProperty ?? ''}`,
        );
}
