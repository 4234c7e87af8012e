/** A user's entry in a directory. */
export interface DirectoryEntry {
  /** Distinguished name of the user, in the spelling of the directory. */
  readonly name: string;
  /** Values by attribute name. The names are in lower case. */
  readonly attributes: ReadonlyMap<string, readonly string[]>;
}

/** The flag ACCOUNTDISABLE of Active Directory. */
const DISABLED = 0x2;
/** Active Directory counts steps of 100 ns since 1601. */
const STEPS_PER_MS = 10_000;
const FROM_1601_TO_1970_MS = 11_644_473_600_000;
const DAYS_TO_1970 = 719_469;
/** OpenLDAP's value for an account that an administrator has locked. Other values are locks after wrong passwords. */
const LOCKED_FOR_GOOD = '000001010000Z';

/** The attributes that say whether an account is locked. */
export const LOCK_ATTRIBUTES = [
  'userAccountControl',
  'accountExpires',
  'pwdAccountLockedTime',
  'pwdStartTime',
  'pwdEndTime',
  'nsAccountLock',
] as const;

/** Whether wrong passwords have locked the account. The mark stays until the next login, even if the lock is over. */
export function isLockedByFailures({ attributes }: DirectoryEntry): boolean {
  const since = attributes.get('pwdaccountlockedtime')?.[0];
  return since !== undefined && since !== LOCKED_FOR_GOOD;
}

/**
 * Returns the reason if the account is not valid at this time, or an administrator has locked it. Locks after wrong passwords do
 * not count, or strangers could end a program's connections.
 */
export function lockReasonOf({ attributes }: DirectoryEntry, nowMs: number): string | undefined {
  const first = (name: (typeof LOCK_ATTRIBUTES)[number]): string | undefined => attributes.get(name.toLowerCase())?.[0];
  const isDisabled = (Number(first('userAccountControl') ?? 0) & DISABLED) !== 0;
  if (isDisabled || first('pwdAccountLockedTime') === LOCKED_FOR_GOOD) return 'the account is locked';
  if (first('nsAccountLock')?.toLowerCase() === 'true') return 'the account is locked';
  if (timeMsOf(first('pwdStartTime')) > nowMs) return 'the account is not valid yet';
  // 0 and the largest number mean never; the latter is far in the future.
  const expires = Number(first('accountExpires') ?? 0);
  const isExpired = expires > 0 && expires / STEPS_PER_MS - FROM_1601_TO_1970_MS <= nowMs;
  return isExpired || timeMsOf(first('pwdEndTime')) <= nowMs ? 'the account has expired' : undefined;
}

/** Reads a Generalized Time (RFC 4517, section 3.3.13), without its fraction. NaN if there is none. */
function timeMsOf(text = ''): number {
  const found = /^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)?(\d\d)?(?:[.,]\d+)?(?:Z|([+-])(\d\d)(\d\d)?)$/.exec(text);
  if (found === null) return Number.NaN;
  const at = (group: number): number => Number(found[group] ?? 0);
  const offset = (found[7] === '-' ? -1 : 1) * (at(8) * 60 + at(9));
  // Years begin in March here, so that leap days come last.
  const [year, month] = at(2) > 2 ? [at(1), at(2) - 3] : [at(1) - 1, at(2) + 9];
  const leapDays = Math.floor(year / 4) - Math.floor(year / 100) + Math.floor(year / 400);
  const days = 365 * year + leapDays + Math.floor((153 * month + 2) / 5) + at(3) - DAYS_TO_1970;
  return (((days * 24 + at(4)) * 60 + at(5) - offset) * 60 + at(6)) * 1_000;
}
