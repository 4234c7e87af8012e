import { refuse } from '../values/checks.ts';
import { invalid } from '../values/errors.ts';

interface Issue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

type Verdict<Output> = { readonly value: Output; readonly issues?: undefined } | { readonly issues: readonly Issue[] };

/** A schema of Zod, Valibot, ArkType, or another library that implements Standard Schema (standardschema.dev). */
export interface Schema<Input, Output = Input> {
  readonly '~standard': {
    readonly validate: (value: unknown) => Verdict<Output> | Promise<Verdict<Output>>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

/** The maximum number of issues in an error. */
const ISSUES_MAX = 10;

export const standardSchema = <Value>(name: string, value: unknown): Value =>
  typeof (value as Partial<Schema<unknown>>)['~standard']?.validate === 'function'
    ? (value as Value)
    : refuse(name, 'a Standard Schema', value);

function issueText({ message, path = [] }: Issue): string {
  const keys = Array.from(path, part => String(typeof part === 'object' ? part.key : part));
  return `${['data', ...keys].join('.')}: ${message}`;
}

/** Returns the schema's output for parsed JSON. */
export async function validated<Output>(schema: Schema<unknown, Output>, data: unknown): Promise<Output> {
  const verdict = await schema['~standard'].validate(data);
  if (verdict.issues) throw invalid([...verdict.issues].slice(0, ISSUES_MAX).map(issueText).join('; '));
  return verdict.value;
}
