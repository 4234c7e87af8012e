import type * as Api from '@opentelemetry/api';
import { type Check, refuse } from './checks.ts';
import { messageOf } from './errors.ts';
import type { Value } from './fields.ts';

/** The type of the option `otel`: the module that you get with `import * as otel from '@opentelemetry/api'`. */
export interface OpenTelemetry {
  readonly trace: object;
  readonly context: object;
  readonly propagation: object;
}

/** The values of `SpanKind` and `SpanStatusCode`. */
const KINDS = { send: 3, process: 4 } as const;
const FAILED = 2;

export const openTelemetry: Check<OpenTelemetry> = (name, value) => {
  const { trace, context, propagation } = value as Partial<typeof Api>;
  const isApi = [trace?.getTracer, context?.active, propagation?.inject].every(part => typeof part === 'function');
  return isApi ? (value as OpenTelemetry) : refuse(name, 'the module @opentelemetry/api', value);
};

interface TracedJob {
  readonly queue: string;
  readonly id: string | undefined;
  /** A publish adds the trace context to these headers, and a worker finds it there. */
  readonly headers: Record<string, Value>;
}

/** Runs a publish or an attempt in a span, with the names of OpenTelemetry's conventions for messaging. */
export function inSpan<Result>(
  otel: OpenTelemetry,
  operation: keyof typeof KINDS,
  { queue, id, headers }: TracedJob,
  run: () => Promise<Result>,
): Promise<Result> {
  const { trace, context, propagation } = otel as typeof Api;
  // The span in which a worker was started has nothing to do with its jobs.
  const parent =
    operation === 'send' ? context.active() : propagation.extract(trace.deleteSpan(context.active()), headers);
  const attributes = {
    'messaging.system': 'warren',
    'messaging.operation.name': operation,
    'messaging.operation.type': operation,
    'messaging.destination.name': queue,
    'messaging.message.id': id,
  };
  return trace
    .getTracer('warren')
    .startActiveSpan(`${operation} ${queue}`, { kind: KINDS[operation], attributes }, parent, async span => {
      try {
        if (operation === 'send') propagation.inject(trace.setSpan(parent, span), headers);
        return await run();
      } catch (error) {
        span.setStatus({ code: FAILED, message: messageOf(error) });
        throw error;
      } finally {
        span.end();
      }
    });
}
