import { attempt } from '../../../lib/attempt.ts';
import type { Endpoints } from './endpoint.ts';
import { badRequest } from './refusal.ts';

interface Route {
  readonly parts: readonly string[];
  readonly actions: Endpoints[string];
}

export interface FoundRoute {
  /** The path with the names of its parameters: `queues/:vhost`. */
  readonly pattern: string;
  readonly actions: Endpoints[string];
  readonly parameters: Record<string, string>;
}

/** Parameters that can be empty, except at the end of a path: the default exchange has no name. */
const OF_EXCHANGES: ReadonlySet<string> = new Set([':exchange', ':source']);

/** Finds the endpoint of a path. A slash at its end has no meaning. */
export class Routes {
  readonly #routes: readonly Route[];

  constructor(endpoints: Endpoints) {
    const routes = Object.entries(endpoints).map(([path, actions]) => ({ parts: path.slice(1).split('/'), actions }));
    this.#routes = routes.sort(wordsFirst);
  }

  /** `path` is relative to `/api/`. Returns undefined if there is no endpoint. */
  find(path: string): FoundRoute | undefined {
    const [, , ...given] = wholePath(path).replace(/\/$/, '').split('/').map(decoded);
    const isMeant = (part: string, i: number): boolean =>
      isParameter(part) ? given[i] !== '' || (OF_EXCHANGES.has(part) && i < given.length - 1) : part === given[i];
    const route = this.#routes.find(({ parts }) => parts.length === given.length && parts.every(isMeant));
    if (route === undefined) return undefined;
    const named = route.parts.flatMap((part, i) => (isParameter(part) ? [[part.slice(1), given[i]!]] : []));
    return { pattern: route.parts.join('/'), actions: route.actions, parameters: Object.fromEntries(named) };
  }
}

/** Adds `/api/`, which callers may leave out. */
export const wholePath = (path: string): string => path.replace(/^\/?(api\/)?/, '/api/');

const isParameter = (part = ''): boolean => part.startsWith(':');

/** Fixed words come before parameters, so the path `/queues/detailed` does not name a virtual host. */
function wordsFirst(a: Route, b: Route): number {
  const at = a.parts.findIndex((part, i) => isParameter(part) !== isParameter(b.parts[i]));
  return Number(isParameter(a.parts[at])) - Number(isParameter(b.parts[at]));
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    throw badRequest('the path is malformed');
  }
}

/** Cuts a path after the word of the one route that has a password in its path. Routes are found by their decoded words. */
export function withoutPassword(path: string): string {
  const parts = path.split('/');
  const at = parts.findIndex(part => attempt(() => decodeURIComponent(part)) === 'hash_password');
  return at < 0 ? path : [...parts.slice(0, at + 1), '...'].join('/');
}
