import { RABBITMQ_VERSION } from '../../broker/port/rabbitmq-version.ts';
import { PAGING, QUERY_PARAMETERS } from './query-parameters.ts';
import { type Action, type Endpoint, type Endpoints, methodsOf } from './requests/endpoint.ts';
import type { JsonObject } from './requests/json.ts';

const PARAMETER = /:(\w+)/g;

/** The parts of OpenAPI's schemas that describe answers. */
export type Schema = {
  readonly $ref?: string;
  readonly type?: string;
  readonly nullable?: boolean;
  readonly enum?: readonly (string | boolean | null)[];
  readonly anyOf?: readonly Schema[];
  readonly items?: Schema;
  readonly properties?: Schemas;
  readonly required?: readonly string[];
  readonly additionalProperties?: Schema;
};
type Schemas = Readonly<Record<string, Schema>>;

/** The answers by the keys of `Answers`, and the named types to which they refer. */
export type AnswerSchemas = Readonly<Record<'routes' | 'schemas', Schemas>>;

/** Describes the endpoints below `/api` in OpenAPI 3.0. */
export const openApi = (endpoints: Endpoints, { routes, schemas }: AnswerSchemas): JsonObject => ({
  openapi: '3.0.3',
  info: { title: 'The HTTP API of Warren', version: RABBITMQ_VERSION },
  servers: [{ url: '/api' }],
  components: {
    schemas,
    securitySchemes: { password: { type: 'http', scheme: 'basic' }, token: { type: 'http', scheme: 'bearer' } },
  },
  security: [{ password: [] }, { token: [] }],
  paths: Object.fromEntries(
    Object.entries(endpoints).map(([path, endpoint]) => [
      path.replace(PARAMETER, '{$1}'),
      pathItem(path, endpoint, routes),
    ]),
  ),
});

function pathItem(path: string, endpoint: Endpoint, answers: Schemas): JsonObject {
  const names = Array.from(path.matchAll(PARAMETER), ([, name]) => name!);
  const about = endpoint.about.replace(/\[([^\]]*)\]\([^)]*\)/g, '$1');
  const media = path.endsWith('/events') ? 'text/event-stream' : 'application/json';
  const methods = methodsOf(endpoint).map(method => {
    const route = `${method} ${path.slice(1)}`;
    const schema = answers[route];
    const parameters = queryOf(route, schema);
    const described = operation(about, endpoint[method]!, schema && { [media]: { schema } });
    return [method.toLowerCase(), parameters.length > 0 ? { ...described, parameters } : described];
  });
  return {
    ...(names.length > 0 && {
      parameters: names.map(name => ({ name, in: 'path', required: true, schema: { type: 'string' } })),
    }),
    ...Object.fromEntries(methods),
  };
}

function queryOf(route: string, answer: Schema | undefined): JsonObject[] {
  const hasPages = answer?.anyOf?.some(({ properties }) => properties?.page_count !== undefined);
  const all = Object.entries({ ...(hasPages && PAGING), ...QUERY_PARAMETERS[route] });
  return all.map(([name, [type, description]]) => ({ name, in: 'query', description, schema: { type } }));
}

const DEFINITIONS = { type: 'object', additionalProperties: true, description: 'Definitions, as `GET` exports them.' };

const jsonBody = (schema: JsonObject): JsonObject => ({ requestBody: { content: { 'application/json': { schema } } } });

const operation = (about: string, { tag, body, bodyKind }: Action, content: JsonObject | undefined): JsonObject => ({
  summary: about,
  ...(tag === 'anybody' ? { security: [] } : tag !== 'user' && { description: `The user needs the tag \`${tag}\`.` }),
  ...(bodyKind === 'definitions' ? jsonBody(DEFINITIONS) : body && jsonBody(body.schema)),
  responses: {
    '2XX': { description: 'Success', content },
    default: { description: 'An error, which the field `reason` of the body describes' },
  },
});
