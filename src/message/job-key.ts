/** The header with a job's key. */
export const KEY_HEADER = 'x-warren-key';

/** The header that differs for each job with a key, and for each run of a schedule with an id. */
export const RUN_HEADER = 'x-warren-run';
