/** The type of a path keeps its route, so a request gets the type of its answer from its path. */

import type { Answers } from './answers.ts';
import type { Page } from './common.ts';

export type Method = 'GET' | 'PUT' | 'POST' | 'DELETE';

/** The type of the paths of a route. A star stands for each name: `queues/:vhost` has `queues/*`. */
export type Path<Route extends string> = Route extends `${infer Start}:${string}/${infer Rest}`
  ? `${Start}*/${Path<Rest>}`
  : Route extends `${infer Start}:${string}`
    ? `${Start}*`
    : Route;

/** A name for each parameter of a route. */
export type Names<Route> = Route extends `${string}:${infer Rest}` ? [string, ...Names<Rest>] : [];

/** Returns the path of a route with encoded names: `at('queues/:vhost', '/')` is `queues/%2F`. */
export function at<Route extends string>(route: Route, ...names: Names<Route>): Path<Route> {
  return String.raw({ raw: route.split(/:\w+/) }, ...names.map(encodeURIComponent)) as Path<Route>;
}

type ByPath = { [Route in keyof Answers as Path<Route>]: Answers[Route] };
/** An interface with an index signature is much faster to check than a conditional type over all routes. */
interface Declared extends ByPath {
  [request: string]: unknown;
}
type Place<P> = P extends `${infer Start}?${string}` ? Start : P & string;

/** The answer to a request; `unknown` if none is declared. A query that begins with `page` asks for a page of a list. */
export type Answer<M extends Method, P extends string> = P extends `${string}?page=${string}`
  ? Extract<Declared[`${M} ${Place<P>}`], Page<unknown>>
  : Exclude<Declared[`${M} ${Place<P>}`], Page<unknown>>;

/** A row of the list at a path. */
export type RowAt<P extends string> = RowIn<Declared[`GET ${P}`]>;
type RowIn<List> = List extends readonly (infer Row)[] ? Row : never;

/** The paths that can have such an answer. */
export type PathTo<M extends Method, Wanted> = {
  [Request in keyof ByPath]: Request extends `${M} ${infer P}`
    ? [Extract<ByPath[Request], Wanted>] extends [never]
      ? never
      : P
    : never;
}[keyof ByPath];
