import { expect, it } from 'vitest';
import { ANSWER_SCHEMAS } from '../../../../src/gen/answer-schemas.ts';
import { ENDPOINTS } from '../../../../src/protocols/http/endpoints.ts';
import { openApi } from '../../../../src/protocols/http/open-api.ts';
import { QUERY_PARAMETERS } from '../../../../src/protocols/http/query-parameters.ts';
import { action, NO_CONTENT } from '../../../../src/protocols/http/requests/endpoint.ts';
import { fields, flag, integer, optional, string } from '../../../../src/protocols/http/requests/fields.ts';
import { httpContract } from '../../../harness/clients/http-contract.ts';

const responses = {
  '2XX': { description: 'Success' },
  default: { description: 'An error, which the field `reason` of the body describes' },
};

it('describes the parameters, the tag and the fields of a request', () => {
  const body = fields({ name: string, count: integer(1, 9), force: optional(flag) });
  const described = openApi(
    {
      '/moves/:vhost': {
        about: 'Moves [queues](queues.md)',
        GET: action('anybody', () => NO_CONTENT),
        PUT: action('monitoring', () => NO_CONTENT, body),
      },
    },
    { routes: {}, schemas: {} },
  );
  expect(described.paths).toEqual({
    '/moves/{vhost}': {
      parameters: [{ name: 'vhost', in: 'path', required: true, schema: { type: 'string' } }],
      get: { summary: 'Moves queues', security: [], responses },
      put: {
        summary: 'Moves queues',
        description: 'The user needs the tag `monitoring`.',
        requestBody: {
          content: {
            'application/json': {
              schema: {
                type: 'object',
                properties: {
                  name: { type: 'string' },
                  count: { type: 'integer', minimum: 1, maximum: 9 },
                  force: { type: 'boolean' },
                },
                required: ['name', 'count'],
              },
            },
          },
        },
        responses,
      },
    },
  });
});

it('is served by each node, and describes each endpoint', async () => {
  const { status, body } = await ENDPOINTS['/openapi.json']!.GET!.run({} as never);
  expect(status).toBe(200);
  const { paths } = JSON.parse(body as string) as { readonly paths: object };
  expect(Object.keys(paths)).toEqual(Object.keys(ENDPOINTS).map(path => path.replace(/:(\w+)/g, '{$1}')));
});

it('declares answers and query parameters only for routes that exist', () => {
  const { routes } = httpContract();
  expect(Object.keys({ ...ANSWER_SCHEMAS.routes, ...QUERY_PARAMETERS }).filter(route => !(route in routes))).toEqual(
    [],
  );
});

it('describes how to wait for a job, to page, to delete an empty queue, and to import', () => {
  const takes = (name: string) => ({
    parameters: expect.arrayContaining([expect.objectContaining({ name, in: 'query' })]),
  });
  expect(openApi(ENDPOINTS, ANSWER_SCHEMAS).paths).toMatchObject({
    '/warren/messages/{vhost}/{id}': { get: takes('wait') },
    '/queues': { get: takes('page') },
    '/connections': { get: takes('page_size') },
    '/queues/{vhost}/{queue}': { delete: takes('if-empty') },
    '/warren/queues/{vhost}/{queue}/messages': { get: takes('after') },
    '/warren/delays/{vhost}/{exchange}': { get: takes('after'), delete: takes('all') },
    '/definitions': { post: { requestBody: { content: { 'application/json': { schema: { type: 'object' } } } } } },
  });
});
