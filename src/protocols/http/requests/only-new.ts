import type { Action, Call } from './endpoint.ts';
import { Refusal } from './refusal.ts';

/** In RabbitMQ's API, one request both creates and changes. A client that only wants to create sends the header `If-None-Match: *`. */
export const mustBeNew = ({ headers }: Pick<Call, 'headers'>): boolean => headers['if-none-match'] === '*';

/** `find` is the action for GET at the same path. */
export async function refuseExisting(call: Call, find: Action): Promise<void> {
  try {
    await find.run(call as Call<never>);
  } catch (error) {
    if (error instanceof Refusal && error.status === 404) return;
    throw error;
  }
  throw new Refusal(412, 'precondition_failed', 'it exists already');
}
