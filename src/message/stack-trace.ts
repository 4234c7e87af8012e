import { FAILURE_TRACE } from './death-headers.ts';
import type { FieldTable } from './field-table.ts';
import { shortened } from './text.ts';

/** The maximum size of a stack trace in bytes of UTF-8; longer traces are cut. Changing it needs a new entry in `VERSIONS`. */
export const STACK_TRACE_BYTES_MAX = 8 * 1024;

/** Cuts a stack trace from a consumer to `STACK_TRACE_BYTES_MAX`. Returns undefined if the trace is missing or blank. */
export const stackTraceOf = (text: string | undefined): string | undefined =>
  shortened(text ?? '', STACK_TRACE_BYTES_MAX).trimEnd() || undefined;

/** Returns the headers without the stack trace. Frames may be too small for it, and lists without bodies must not show it. */
export const withoutStackTrace = (headers: FieldTable): FieldTable =>
  new Map([...headers].filter(([name]) => name !== FAILURE_TRACE));
