import type { NameInVhost } from '../../../../src/http-api/common.ts';
import type { Message } from '../../../../src/http-api/messages.ts';
import { href } from '../../lib/route.ts';
import type { JobTab } from '../jobs/work-queue.ts';

/** The placeholder in a job's URL if the job has no id. Such a job is identified by its position in the queue. */
export const NO_ID = '-';

/** The URL of a job's page. The query says where the job is now, so that the page can fetch the job there instead of searching. */
export const jobAddress = (
  { vhost, name }: NameInVhost,
  { job_id: id, position, on_hold: isOnHold }: Message,
  tab: JobTab,
): string =>
  href(['jobs', vhost, name, id ?? NO_ID], {
    at: position,
    in: (tab === 'failed' && !isOnHold) || tab === 'done' ? tab : undefined,
  });
