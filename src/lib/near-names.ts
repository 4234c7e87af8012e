/** Whether the texts differ by one missing, additional, changed or swapped letter. */
export function isOneEditApart(a: string, b: string): boolean {
  let start = 0;
  while (start < a.length && a[start] === b[start]) start++;
  const rest = (text: string, skip: number): string => text.slice(start + skip);
  const swapped = a[start] === b[start + 1] && a[start + 1] === b[start] && rest(a, 2) === rest(b, 2);
  return swapped || rest(a, 1) === rest(b, 1) || rest(a, 1) === rest(b, 0) || rest(a, 0) === rest(b, 1);
}

/** The number of missing, additional, changed or swapped letters between two texts (optimal string alignment). */
function editsBetween(a: string, b: string): number {
  const rows = [Array.from({ length: b.length + 1 }, (_, j) => j)];
  for (let i = 1; i <= a.length; i++) {
    const [row, above] = [[i], rows[i - 1]!];
    for (let j = 1; j <= b.length; j++) {
      const swap = i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1] ? rows[i - 2]![j - 2]! + 1 : i + j;
      row.push(Math.min(above[j]! + 1, row[j - 1]! + 1, above[j - 1]! + (a[i - 1] === b[j - 1] ? 0 : 1), swap));
    }
    rows.push(row);
  }
  return rows[a.length]![b.length]!;
}

/** A longer name is compared only up to this length. */
const COMPARED_MAX = 100;

/**
 * Returns the name that was probably meant, if one is near: with other capitals or separators, with one edit, with a longer or shorter end
 * or beginning, or with two edits.
 */
export function nearestName(given: string, names: readonly string[]): string | undefined {
  const lettersOf = (name: string): string => name.slice(0, COMPARED_MAX).toLowerCase().replace(/[-_ ]/g, '');
  const a = lettersOf(given);
  const distanceTo = (name: string): number => {
    const b = lettersOf(name);
    const edits = editsBetween(a, b);
    if (edits <= 1 || Math.min(a.length, b.length) < 2) return edits <= 1 ? edits : Number.POSITIVE_INFINITY;
    if (a.startsWith(b) || b.startsWith(a)) return COMPARED_MAX + edits;
    if (a.endsWith(b) || b.endsWith(a)) return 2 * COMPARED_MAX + edits;
    return edits === 2 && a.length > 2 ? 3 * COMPARED_MAX : Number.POSITIVE_INFINITY;
  };
  const distances = names.map(distanceTo);
  const least = Math.min(...distances);
  return Number.isFinite(least) ? names[distances.indexOf(least)] : undefined;
}
