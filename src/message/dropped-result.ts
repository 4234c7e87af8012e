/** A worker that cannot store the result of a job acknowledges it with a reason that begins with these words. The job is done. */
const DROPPED = 'the result is dropped: ';

export const droppedResult = (why: string): string => DROPPED + why;

export const tellsOfDroppedResult = (reason: string | undefined): boolean => reason?.startsWith(DROPPED) === true;
