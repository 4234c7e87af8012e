/** Ids, numbers and similar texts that differ between many names. */
const SERIAL = /[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}|(?<=\bgen-).+|[0-9a-f]{8,}|\d+/gi;
/** A part of a name with its separator, such as `payments.`. */
const PART = /[^./:_-]*[./:_-]|[^./:_-]+$/g;

/** The compared length of names after their common beginning, from fine to coarse. */
const LIKENESSES = [
  ...[5, 4, 3, 2, 1].map(count => ({ unit: 'parts', count }) as const),
  ...[2, 1, 0].map(count => ({ unit: 'characters', count }) as const),
];
type Likeness = (typeof LIKENESSES)[number];

/** More groups with the same name are separated more coarsely. */
const VARIANTS_MAX = 4;
/** The maximum number of `*` in a pattern. Names that differ more are shown by their beginning. */
const STARS_MAX = 3;

interface Edge<Id> {
  /** The role of this end, such as `binding to`. */
  readonly role: string;
  readonly other: Id;
}

export interface Things<Id> {
  readonly ids: readonly Id[];
  readonly nameOf: (id: Id) => string;
  /** Undefined for an object that is never grouped. Objects of different kinds are never in the same group. */
  readonly kindOf: (id: Id) => string | undefined;
  readonly waysOf: (id: Id) => Iterable<Edge<Id>>;
  /** Members of a group that the user has expanded. They must not form one group again. */
  readonly opened: readonly Id[] | undefined;
}

/**
 * Groups objects by name, as coarsely as necessary for at most `max` groups. Objects with similar names are separated by their connections,
 * whose other ends are grouped in the same way.
 */
export async function alike<Id extends string>(
  things: Things<Id>,
  max: number,
  pause: () => Promise<void>,
): Promise<readonly (readonly Id[])[]> {
  const { ids, nameOf, kindOf, opened } = things;
  const shared = commonStart((opened ?? ids.filter(id => kindOf(id) !== undefined)).map(nameOf));
  const shapes = new Map<Id, Shape>();
  for (const id of ids) {
    await pause();
    shapes.set(id, shapeOf(nameOf(id), shared));
  }
  let groups: (readonly Id[])[] = [];
  for (const likeness of LIKENESSES) {
    const families = new Map<Id, string>();
    for (const [id, shape] of shapes) {
      await pause();
      const kind = kindOf(id);
      families.set(id, kind === undefined ? id : `${kind} ${familyOf(shape, likeness)}`);
    }
    if (new Set(families.values()).size > max) continue;
    groups = [];
    for (const members of (await groupedBy(ids, id => families.get(id)!, pause)).values()) {
      groups.push(...(await variantsOf(members, things, families, pause)));
    }
    if (groups.length <= max && (opened === undefined || isFiner(groups, new Set(opened), nameOf, shared))) break;
  }
  return groups;
}

/** Separates objects by the other ends of their connections, or, if there are too many variants, only by the kinds of connections. */
async function variantsOf<Id extends string>(
  members: readonly Id[],
  { waysOf }: Things<Id>,
  families: ReadonlyMap<Id, string>,
  pause: () => Promise<void>,
): Promise<Iterable<readonly Id[]>> {
  if (members.length === 1) return [members];
  const keyOf = (id: Id, textOf: (way: Edge<Id>) => string): string =>
    JSON.stringify([...new Set(Array.from(waysOf(id), textOf))].sort());
  const exact = await groupedBy(members, id => keyOf(id, ({ role, other }) => `${role} ${families.get(other)}`), pause);
  if (exact.size <= VARIANTS_MAX) return exact.values();
  return (await groupedBy(members, id => keyOf(id, ({ role }) => role), pause)).values();
}

async function groupedBy<Id>(
  ids: readonly Id[],
  keyOf: (id: Id) => string,
  pause: () => Promise<void>,
): Promise<ReadonlyMap<string, readonly Id[]>> {
  const groups = new Map<string, Id[]>();
  for (const id of ids) {
    await pause();
    groups.getOrInsertComputed(keyOf(id), () => []).push(id);
  }
  return groups;
}

interface Shape {
  /** The name after the common beginning. Undefined for a name without it. */
  readonly rest: string | undefined;
  readonly parts: readonly string[];
}

function shapeOf(name: string, shared: string): Shape {
  const rest = name.startsWith(shared) ? name.slice(shared.length) : undefined;
  return { rest, parts: (rest ?? name).replace(SERIAL, '#').match(PART) ?? [] };
}

function familyOf({ rest, parts }: Shape, { unit, count }: Likeness): string {
  const start = unit === 'parts' ? parts.slice(0, count).join('') : (rest ?? parts.join('')).slice(0, count);
  return rest === undefined ? `other ${start}` : start;
}

/** Whether the expanded objects are now in groups with longer common beginnings, so that expanding shows more. */
function isFiner<Id>(
  groups: readonly (readonly Id[])[],
  opened: ReadonlySet<Id>,
  nameOf: (id: Id) => string,
  shared: string,
): boolean {
  return groups.every(group => {
    const members = group.filter(id => opened.has(id));
    return members.length < 2 || commonStart(members.map(nameOf)).length > shared.length;
  });
}

function commonStart(names: readonly string[]): string {
  let start = names[0] ?? '';
  for (const name of names) {
    let length = 0;
    while (length < start.length && start[length] === name[length]) length++;
    start = start.slice(0, length);
  }
  return start;
}

/** Returns the common pattern of names. `*` stands for the rest of a part, and `…` for the rest of the name. */
export async function patternOf(names: readonly string[], pause: () => Promise<void>): Promise<string> {
  const start = commonStart(names);
  const first = names[0]?.match(PART) ?? [];
  const ends = first.map(endOf);
  const areSame = first.map(() => true);
  for (const name of names) {
    await pause();
    const parts = name.match(PART) ?? [];
    if (parts.length !== first.length || !parts.every((part, i) => endOf(part) === ends[i])) return `${start}…`;
    for (const [i, part] of parts.entries()) areSame[i] &&= part === first[i];
  }
  if (areSame.filter(isSame => !isSame).length > STARS_MAX) return `${start}…`;
  let at = 0;
  const pieces = first.map((part, i) => {
    const known = start.slice(at, at + part.length);
    at += part.length;
    return areSame[i] ? part : `${known}*${ends[i]}`;
  });
  return pieces.join('');
}

const endOf = (part: string): string => ('./:_-'.includes(part.at(-1)!) ? part.at(-1)! : '');
