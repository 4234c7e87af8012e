import { parseJson } from '../../broker/policies/json-value.ts';
import type { ParametersView } from '../../broker/policies/parameters.ts';
import { eventBridgeAdvice, SCHEDULE, scheduleOf } from './definition.ts';

/** Three letters, except for those that have one meaning and no summer time. */
const ABBREVIATION = /^(?!UTC|UCT|GMT)[a-z]{3}$/i;
/** A day in each half of a year. */
const DAYS = ['2026-01-15', '2026-07-15'];

type Fields = Readonly<Record<string, unknown>>;

const isAbbreviated = ({ cron, zone }: Fields): boolean => cron !== undefined && ABBREVIATION.test(String(zone));

/** Returns a warning if the zone of a valid schedule is an abbreviation. Most have several meanings: `BST` is read as the time of Bangladesh. */
function zoneWarning(schedule: Fields): string | undefined {
  if (!isAbbreviated(schedule)) return undefined;
  const zone = String(schedule.zone);
  const format = new Intl.DateTimeFormat('en', { timeZone: zone, timeZoneName: 'longOffset' });
  const [january, july] = DAYS.map(day => format.formatToParts(Date.parse(day)).at(-1)!.value.replace('GMT', 'UTC'));
  const offsets = january === july ? `${january} all year` : `${january} in January, ${july} in July`;
  const meant = `${format.resolvedOptions().timeZone} (${offsets})`;
  return `the time zone '${zone}' is an abbreviation, and is read as ${meant}; use a full name such as Europe/London`;
}

/** Returns the warnings about a valid schedule that may run at other times than its author means. */
export function scheduleWarnings(schedule: Fields): string[] {
  const advice = eventBridgeAdvice(String(schedule.cron));
  const ofForm = advice && `'${schedule.cron}' is read with the seconds as its first field, but ${advice}`;
  return [ofForm, zoneWarning(schedule)].filter(warning => warning !== undefined);
}

/** Returns warnings about at most `max` stored schedules. */
export function storedScheduleWarnings(parameters: Pick<ParametersView, 'list'>, max: number) {
  const fieldsOf = (value: string): Fields => Object(parseJson(value));
  const isSuspect = (fields: Fields): boolean =>
    isAbbreviated(fields) || eventBridgeAdvice(String(fields.cron)) !== undefined;
  return parameters
    .list()
    .filter(({ component, value }) => component === SCHEDULE && isSuspect(fieldsOf(value)))
    .slice(0, max)
    .filter(parameter => scheduleOf(parameter).ok)
    .flatMap(({ vhost = '', name, value }) =>
      scheduleWarnings(fieldsOf(value)).map(warning => ({ vhost, name, warning })),
    );
}
