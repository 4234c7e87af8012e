/**
 * Lets the compiler compare the answer of each action with its declaration in `src/http-api`.
 *
 * An assignment alone would miss a renamed optional field, because objects may have more fields than their type. So the names of all fields
 * are compared, too. Functions that build answers have inferred return types, because a written one would hide their fields.
 */

import type { Answers } from '../../../http-api/answers.ts';
import type { Method } from '../../../http-api/paths.ts';
import type { Action, Endpoints } from './endpoint.ts';

/** A declared type before it is written as JSON, which leaves out fields that are undefined. */
export type Unwritten<T> = T extends readonly (infer Item)[]
  ? readonly Unwritten<Item>[]
  : T extends object
    ? { [Name in keyof T]: Unwritten<T[Name]> | (undefined extends T[Name] ? undefined : never) }
    : T;

type Item<T> = T extends readonly (infer One)[] ? One : T;
type FieldNames<T> = T extends object
  ? keyof { [Name in keyof T as string extends Name ? never : Name]: 0 } & string
  : never;
type Field<T, Name> = T extends object ? (Name extends keyof T ? Item<T[Name]> : never) : never;

/** The fields, at any depth, that only one of the types has. The content of a field of type `unknown` or `Table` is free. */
type Differences<Given, Declared, Name = FieldNames<Given> | FieldNames<Declared>> = [FieldNames<Declared>] extends [
  never,
]
  ? never
  : Name extends FieldNames<Given> & FieldNames<Declared>
    ? `${Name}.${Differences<Field<Given, Name>, Field<Declared, Name>>}`
    : `${Name & string} is not ${Name extends FieldNames<Given> ? 'declared' : 'sent'}`;

/** The type that the action of a route must have, or the text of an error. */
type Expected<Route, Given> = Route extends keyof Answers
  ? [Differences<Item<Given>, Item<Answers[Route]>>] extends [never]
    ? Action<Unwritten<Answers[Route]>>
    : Differences<Item<Given>, Item<Answers[Route]>>
  : [Given] extends [never]
    ? unknown
    : 'the answer is not declared in src/http-api/answers.ts';

type Checked<Table> = {
  [P in keyof Table]: {
    [M in keyof Table[P]]: [M, P, Table[P][M]] extends [Method, `/${infer Route}`, Action<infer Given>]
      ? Expected<`${M & Method} ${Route}`, Given>
      : unknown;
  };
};

/** Returns the endpoints. The call compiles only if their answers are as declared. */
export const declared = <Table extends Endpoints>(
  table: Table extends Checked<Table> ? Table : NoInfer<Checked<Table>>,
): Endpoints => table as Table;
