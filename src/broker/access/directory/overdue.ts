/** The users whose entries were read before the interval began, the oldest first. */
export function overdueUsers<User extends { readonly readMs: number }>(
  users: Iterable<User>,
  { intervalMs, nowMs }: { readonly intervalMs: number; readonly nowMs: number },
): User[] {
  return [...users].filter(({ readMs }) => nowMs - readMs >= intervalMs).sort((a, b) => a.readMs - b.readMs);
}
