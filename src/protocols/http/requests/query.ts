import { parse } from 'node:querystring';
import { badRequest } from './refusal.ts';

/** Parses the query of a URL. A parameter with several values is refused when an endpoint reads it, so RabbitMQ's routes ignore unknown ones. */
export function parseQuery(text: string): Record<string, string> {
  const query = parse(text, '&', '=', { maxKeys: 0 });
  for (const [name, values] of Object.entries(query)) {
    if (!Array.isArray(values)) continue;
    const get = (): string => {
      if (new Set(values).size > 1) throw badRequest(`the parameter ${name} is given more than once`);
      return values[0]!;
    };
    Object.defineProperty(query, name, { get });
  }
  return query as Record<string, string>;
}
