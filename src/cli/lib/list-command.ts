import { failed, type Result, succeeded } from '../../lib/result.ts';
import { type AdminClient, CONNECTION_FLAGS, withAdmin } from './admin-client.ts';
import { AdminError } from './admin-error.ts';
import type { FlagSpec, Given, Positional } from './arguments.ts';
import { type Command, complain, EXIT_OK, inform, print } from './command.ts';
import { type Column, fittingColumns, growingTable, jsonTable, sortRows, textTable, usualColumns } from './table.ts';

export const JSON_FLAG: FlagSpec = { name: 'json', help: 'print a JSON list of objects' };
/** For commands that print one object instead of a list. */
export const OBJECT_FLAG: FlagSpec = { name: 'json', help: 'print one JSON object' };
const COLUMNS_FLAG: FlagSpec = { name: 'columns', value: 'NAME,...', help: 'columns to show, in this order' };

/** One page of rows, and the nodes that did not answer, whose rows are missing. */
export interface ListedPage<Row> {
  readonly rows: readonly Row[];
  readonly silentNodes?: readonly string[];
  /** A note for the reader. */
  readonly remark?: string;
}

export interface ListSpec<Row> {
  readonly name: string;
  readonly help: string;
  readonly details?: string;
  readonly positionals?: readonly Positional[];
  readonly flags?: readonly FlagSpec[];
  readonly columns: readonly Column<Row>[];
  /** Columns that a terminal does without, in this order, if the table is too wide. Without this list, the table has any width. */
  readonly expendable?: readonly string[];
  /** Names of the columns by which the rows are sorted. With `asTheyCome`, each page is printed at once. */
  readonly order: readonly string[] | 'asTheyCome';
  readonly pages: (client: AdminClient, given: Given) => AsyncIterable<ListedPage<Row>>;
}

/** Returns a command that lists rows, as a table or as JSON. */
export function listCommand<Row>(spec: ListSpec<Row>): Command {
  const { name, help, columns } = spec;
  const names = (of: readonly Column<Row>[]): string => of.map(column => column.name).join(', ');
  const usual = usualColumns(columns, []);
  const others = columns.filter(column => !usual.includes(column));
  const known = `Columns: ${names(usual)}.${others.length === 0 ? '' : `\nWith --columns also: ${names(others)}.`}`;
  return {
    name,
    help,
    positionals: spec.positionals ?? [],
    details: `${spec.details === undefined ? '' : `${spec.details}\n\n`}${known}`,
    flags: [...(spec.flags ?? []), COLUMNS_FLAG, JSON_FLAG, ...CONNECTION_FLAGS],
    run: given => runList(spec, given),
  };
}

async function runList<Row>(spec: ListSpec<Row>, given: Given): Promise<number> {
  const isJson = given.flags.has('json');
  const columns = chosenColumns(spec, given.flags.get('columns'));
  if (!columns.ok) return complain(columns.error);
  return withAdmin(given.flags, async client => {
    if (spec.order === 'asTheyCome' && !isJson) return printAsTheyCome(spec, client, given, columns.value);
    const rows: Row[] = [];
    const silent = new Set<string>();
    for await (const page of spec.pages(client, given)) {
      if (page.remark !== undefined) complain(page.remark);
      rows.push(...page.rows);
      for (const node of page.silentNodes ?? []) silent.add(node);
    }
    if (rows.length === 0) await checkVhost(client, given.flags.get('vhost'));
    const order = spec.order === 'asTheyCome' ? [] : spec.order;
    sortRows(
      rows,
      order.map(name => spec.columns.find(column => column.name === name)!),
    );
    const shown = isJson || given.flags.has('columns') ? columns.value : defaultColumns(spec, rows);
    print(`${isJson ? jsonTable(shown, rows) : textTable(shown, rows)}\n`);
    if (silent.size > 0) {
      const nodes = [...silent].sort().join(', ');
      inform(`warren: ${nodes} did not answer: their clients are not listed`);
    }
    return EXIT_OK;
  });
}

/** The width of a table in a terminal is that of the terminal, within these bounds. */
const TERMINAL_WIDTH = { min: 80, max: 100 };

/** Files and pipes get all usual columns, because scripts rely on their positions. */
function defaultColumns<Row>({ columns, expendable }: ListSpec<Row>, rows: readonly Row[]): readonly Column<Row>[] {
  const usual = usualColumns(columns, rows);
  if (expendable === undefined || !process.stdout.isTTY) return usual;
  const { min, max } = TERMINAL_WIDTH;
  const widthMax = Math.min(max, Math.max(min, process.stdout.columns || max));
  return fittingColumns(usual, rows, { widthMax, expendable });
}

/** Checks the name of the virtual host, because an empty list may result from a wrong one. */
export async function checkVhost(client: AdminClient, vhost: string | undefined): Promise<void> {
  if (vhost === undefined) return;
  const vhosts = await client.api('GET', 'vhosts');
  if (vhosts.some(({ name }) => name === vhost)) return;
  const near = vhosts.find(({ name }) => name.toLowerCase() === vhost.toLowerCase());
  throw new AdminError(
    `there is no virtual host '${vhost}'${near === undefined ? '' : `; did you mean '${near.name}'?`}`,
  );
}

async function printAsTheyCome<Row>(
  { pages }: ListSpec<Row>,
  client: AdminClient,
  given: Given,
  columns: readonly Column<Row>[],
): Promise<number> {
  const tableOf = (rows: readonly Row[]) =>
    growingTable(given.flags.has('columns') ? columns : usualColumns(columns, rows));
  let textOf: ReturnType<typeof tableOf> | undefined;
  for await (const { rows, remark } of pages(client, given)) {
    if (rows.length > 0) {
      textOf ??= tableOf(rows);
      print(`${textOf(rows)}\n`);
    }
    if (remark !== undefined) complain(remark);
  }
  if (textOf === undefined) print(`${tableOf([])([])}\n`);
  return EXIT_OK;
}

function chosenColumns<Row>(
  { name, columns }: ListSpec<Row>,
  wanted: string | undefined,
): Result<readonly Column<Row>[], string> {
  if (wanted === undefined) return succeeded(columns);
  const chosen: Column<Row>[] = [];
  for (const text of wanted.split(',')) {
    const column = columns.find(candidate => candidate.name === text.trim());
    if (column === undefined) {
      const known = columns.map(candidate => candidate.name).join(', ');
      return failed(`warren ${name} has no column "${text}"; it has ${known}`);
    }
    chosen.push(column);
  }
  return succeeded(chosen);
}

/** Returns a list of the HTTP API as `pages`. */
export async function* onePage<Row>(rows: Promise<readonly Row[]>, isWanted = (_: NoInfer<Row>) => true) {
  yield { rows: (await rows).filter(isWanted) };
}
