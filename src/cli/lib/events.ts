import type { Answer } from '../../http-api/paths.ts';
import type { AdminClient } from './admin-client.ts';

/** Returns the data of server-sent events. `isLast`: no further event can follow. */
export async function* eventsAt<P extends string>(
  client: AdminClient,
  path: P,
): AsyncGenerator<{ readonly data: Answer<'GET', P>; readonly isLast: boolean }> {
  for await (const { body } of client.stream('callApi', { method: 'GET', path })) {
    // Each piece has complete events.
    for (const event of Buffer.from(body).toString().split('\n\n')) {
      const start = event.indexOf('data: ');
      if (start !== -1) yield { data: JSON.parse(event.slice(start + 6)), isLast: event.startsWith('id: end\n') };
    }
  }
}
