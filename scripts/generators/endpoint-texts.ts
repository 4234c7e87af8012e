import { ENDPOINTS } from '../../src/protocols/http/endpoints.ts';
import { type Action, methodsOf } from '../../src/protocols/http/requests/endpoint.ts';
import { replaceText } from './argument-texts.ts';

const isOwn = (path: string): boolean =>
  /^\/(warren|schedules|openapi)|\/(pause|resume|parts|rate|redrive|relocate|turns)$/.test(path);

/** docs/reference/http-api.md with the paths of RabbitMQ, and Warren's own routes by the tag that they need. */
export function withEndpointLists(page: string): string {
  const all = Object.keys(ENDPOINTS).sort();
  // The routes of the command line are not meant for applications; openapi.json describes them.
  const own = all.filter(path => isOwn(path) && !path.startsWith('/warren/cli/')).flatMap(routesAt);
  const lists = Array.from(
    Map.groupBy(own, headingOf),
    ([heading, routes]) => `- ${heading}: ${routes.map(linkOf).join(', ')}.`,
  );
  const others = all.filter(path => !isOwn(path)).map(path => `\`${pathText(path)}\``);
  return replaceText(
    replaceText(page, 'endpoints of RabbitMQ', `${others.join(', ')}.`),
    'endpoints',
    lists.sort().join('\n'),
  );
}

/** The methods of one path that need the same tag. */
interface Route {
  readonly path: string;
  readonly methods: readonly string[];
  readonly tag: Action['tag'];
  readonly about: string;
}

function routesAt(path: string): Route[] {
  const endpoint = ENDPOINTS[path]!;
  const byTag = Map.groupBy(methodsOf(endpoint), method => endpoint[method]!.tag);
  return Array.from(byTag, ([tag, methods]) => ({ path, methods, tag, about: endpoint.about }));
}

function headingOf({ tag, path }: Route): string {
  if (tag === 'anybody') return '**without login**';
  if (tag === 'user') return '**every user**';
  return tag === 'management' && path.includes('/queues/:vhost/:queue/') ? `**${tag}**, for one queue` : `**${tag}**`;
}

const pathText = (path: string): string => path.slice(1).replace(/:(\w+)/g, (_, name: string) => name.toUpperCase());

const nameOf = ({ methods, path }: Route): string => `\`${methods.join(', ')} ${pathText(path)}\``;

/** The name of a route, which leads to the first page that its description names. */
function linkOf(route: Route): string {
  const target = /\]\(([^)]*)\)/.exec(route.about)?.[1];
  return target === undefined ? nameOf(route) : `[${nameOf(route)}](../${target})`;
}
