import { shownUrl } from '../../lib/shown-url.ts';
import { integer, type Option, type OptionValue, text, texts, url } from './option-kinds.ts';

const SPANS_PATH = '/v1/traces';
/** Replaced by the id of the trace in `tracing.link`. */
const TRACE_PLACEHOLDER = '{trace}';

/** Settings for the spans of messages whose traces are recorded. */
export interface TracingConfig {
  /** The address of the collector. If empty, no spans are reported. */
  readonly endpoint: string;
  readonly headers: Readonly<Record<string, string>>;
  /** The certificate authority of the collector. Empty for those that Node.js trusts. */
  readonly authorityFile: string;
  readonly perSecond: number;
  /** A trace's URL in the tracing system. If empty, the web UI has no links to traces. */
  readonly link: string;
}

export const TRACING_OPTIONS: readonly Option[] = [
  url('tracing.endpoint', `address of an OpenTelemetry collector (OTLP/HTTP); ${SPANS_PATH} is appended`),
  {
    ...texts('tracing.headers', 'headers of requests to the collector, for example for authentication'),
    isSecret: true,
  },
  text('tracing.authorityFile', '', 'certificate authority of the collector (PEM), if it is not a public one'),
  integer('tracing.perSecond', 1_000, 1, 1_000_000, 'maximum number of spans that a node reports per second'),
  url(
    'tracing.link',
    `address of a trace in your tracing system, with ${TRACE_PLACEHOLDER} for its id; the web UI links messages to it`,
  ),
];

export function buildTracing(values: ReadonlyMap<string, OptionValue>): TracingConfig {
  const string = (name: string): string => values.get(`tracing.${name}`) as string;
  return {
    endpoint: withPath(string('endpoint')),
    headers: values.get('tracing.headers') as Readonly<Record<string, string>>,
    authorityFile: string('authorityFile'),
    perSecond: values.get('tracing.perSecond') as number,
    link: string('link'),
  };
}

/** Some collectors document their address with the path, and others without it. */
function withPath(endpoint: string): string {
  const base = endpoint.trim().replace(/\/+$/, '');
  return base === '' || base.endsWith(SPANS_PATH) ? base : `${base}${SPANS_PATH}`;
}

/** Returns an error text if the options are invalid or contradictory. */
export function checkTracing({ endpoint, headers, authorityFile, link }: TracingConfig): string | undefined {
  const names = Object.keys(headers);
  if (endpoint === '' && (names.length > 0 || authorityFile !== '')) {
    return `"tracing.${names.length > 0 ? 'headers' : 'authorityFile'}" has no effect without "tracing.endpoint"`;
  }
  if (endpoint !== '' && !isWebAddress(endpoint)) {
    return `"tracing.endpoint" is ${JSON.stringify(shownUrl(endpoint.slice(0, -SPANS_PATH.length)))}; it must begin with http:// or https://`;
  }
  for (const name of names) {
    if (!isHeader(name, headers[name]!))
      return `"tracing.headers" has the header ${JSON.stringify(name)}, which cannot be sent`;
  }
  if (link !== '' && !(isWebAddress(link) && link.includes(TRACE_PLACEHOLDER))) {
    return `"tracing.link" must be an address that begins with http:// or https:// and contains ${TRACE_PLACEHOLDER}`;
  }
  return undefined;
}

const isWebAddress = (address: string): boolean =>
  URL.canParse(address) && ['http:', 'https:'].includes(new URL(address).protocol);

function isHeader(name: string, value: string): boolean {
  // An import would load `fetch`, too, at the start of each command.
  const { validateHeaderName, validateHeaderValue } = process.getBuiltinModule('node:http');
  try {
    validateHeaderName(name);
    validateHeaderValue(name, value);
    return true;
  } catch {
    return false;
  }
}
