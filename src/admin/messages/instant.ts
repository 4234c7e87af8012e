const FORM =
  /^(?<date>\d{4}-\d\d-\d\d)(?:[T ](?<time>\d\d:\d\d(?::[0-5]\d(?:\.\d{1,3})?)?)(?: ?(?<zone>Z|UTC|[+-]\d\d:?\d\d))?)?$/i;

/** A time in a text. */
export interface Instant {
  readonly ms: number;
  /** If false, it is in the time zone of this machine. */
  readonly hasZone: boolean;
}

/** Parses `2026-12-01`, `2026-12-01 08:00` or `2026-12-01T08:00:30+01:00`. Undefined for other texts and impossible dates. */
export function parseInstant(text: string): Instant | undefined {
  const { date, time = '00:00', zone } = FORM.exec(text)?.groups ?? {};
  if (date === undefined) return undefined;
  try {
    const plain = Temporal.PlainDateTime.from(`${date}T${time}`);
    // `Date` knows the machine's zone. `Temporal.Now` takes a zone without a name, such as `TZ=UTC-3`, for UTC.
    if (zone === undefined) return { ms: new Date(plain.toString()).getTime(), hasZone: false };
    return { ms: plain.toZonedDateTime(zone.replace(/z/i, 'UTC')).epochMilliseconds, hasZone: true };
  } catch {
    return undefined;
  }
}
