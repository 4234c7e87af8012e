import { createServer, type Server, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { Readable } from 'node:stream';
import { whyNeeded } from '../../admin/diagnostics/needed-by.ts';
import { LoopShare } from '../../admin/lists/loop-share.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { HttpConnections } from '../socket/http-connections.ts';
import { CONTENT_TYPE } from './exposition.ts';
import {
  deadLetterMetrics,
  failedJobMetrics,
  identityMetrics,
  linkMetrics,
  type MetricsEndpoint,
  nodeMetrics,
  oldestJobMetrics,
  outboxMetrics,
  peerMetrics,
  problemMetrics,
  raftMetrics,
  sharedLimitMetrics,
  standbyMetrics,
  trafficMetrics,
  webhookMetrics,
  zoneMetrics,
} from './node-metrics.ts';
import { detailedMetrics, type Making, perObjectMetrics } from './object-metrics.ts';
import type { MonitorSources } from './sources.ts';
import { awaitPermission, readStopTimeouts } from './stop-permission.ts';

/** The maximum number of requests for metrics, and of those that wait for the permission to stop. A further one ends the oldest of its kind. */
const LONG_REQUESTS_MAX = 16;
/** The maximum number of connections of probes and Prometheus to one node. Long requests cannot take the last ones from the probes. */
export const MONITORS_MAX = 2 * LONG_REQUESTS_MAX + 8;
const REQUEST_TIMEOUT_MS = 10_000;

export interface MonitorServerOptions {
  /** A path that answers like `/metrics`. */
  readonly path: string;
  /** Whether `/metrics` includes `/metrics/per-object`. */
  readonly isPerObject: boolean;
}

export interface MonitorServerDeps extends MonitorSources {
  readonly clock: Clock;
  readonly logger: Logger;
}

interface MonitorAnswer {
  readonly status: number;
  readonly text: string | AsyncIterable<string>;
  readonly type?: string;
}

const GOOD: MonitorAnswer = { status: 200, text: 'ok\n' };
const bad = (reason: string): MonitorAnswer => ({ status: 503, text: `${reason}\n` });

/** The health of a node for probes, and its metrics for Prometheus. It needs no password and shows no secrets. */
export class MonitorServer {
  readonly #options: MonitorServerOptions;
  readonly #deps: MonitorServerDeps;
  readonly #share: LoopShare;
  readonly #server: Server;
  readonly #connections = new HttpConnections(MONITORS_MAX);
  readonly #scrapes = new Set<ServerResponse>();
  readonly #waits = new Set<ServerResponse>();
  #isClosing = false;

  constructor(options: MonitorServerOptions, deps: MonitorServerDeps) {
    this.#options = options;
    this.#deps = deps;
    this.#share = new LoopShare(deps.clock);
    const limits = { requestTimeout: REQUEST_TIMEOUT_MS, headersTimeout: REQUEST_TIMEOUT_MS, keepAliveTimeout: 65_000 };
    this.#server = createServer(limits, (request, response) => {
      void this.#connections.began(request.socket);
      response.once('close', () => this.#connections.ended(request.socket));
      request.resume();
      void this.#answer(request.method ?? '', request.url ?? '/', response).then(
        answer => send(response, answer),
        (err: Error) => {
          deps.logger.error({ err }, 'could not collect the metrics');
          response.destroy();
        },
      );
    });
    this.#server.on('connection', (socket: Socket) => this.#connections.accept(socket));
    // The server does not listen by itself, but this event starts its check for slow requests.
    this.#server.emit('listening');
  }

  accept(socket: Socket): void {
    this.#server.emit('connection', socket);
  }

  async close(): Promise<void> {
    this.#isClosing = true;
    this.#server.close();
    await this.#connections.close();
  }

  async #answer(method: string, url: string, response: ServerResponse): Promise<MonitorAnswer> {
    if (method !== 'GET' && method !== 'HEAD') return { status: 405, text: 'only GET is supported\n' };
    const { pathname, searchParams } = new URL(url, 'http://node');
    const asked = pathname.replace(/\/$/, '');
    const ending = ['', '/per-object', '/detailed'].find(one => asked === `${this.#options.path}${one}`);
    const path = ending === undefined ? asked : `/metrics${ending}`;
    if (path.startsWith('/metrics')) admit(this.#scrapes, response);
    switch (path) {
      case '/healthz':
        return GOOD;
      case '/readyz': {
        const reason = this.#deps.unreadiness();
        return reason === undefined ? GOOD : bad(reason);
      }
      case '/safe-to-stop':
        return this.#safeToStop(searchParams, response);
      case '/metrics':
        return metrics(this.#options.isPerObject ? this.#allMetrics() : this.#metrics());
      case '/metrics/per-object':
        return metrics(this.#ofObjects('per-object', perObjectMetrics));
      case '/metrics/detailed': {
        const vhosts = searchParams.getAll('vhost');
        return metrics(
          this.#ofObjects('detailed', making =>
            detailedMetrics(making, searchParams.getAll('family'), vhosts.length === 0 ? undefined : vhosts),
          ),
        );
      }
      default:
        return { status: 404, text: 'there are /metrics, /healthz, /readyz and /safe-to-stop\n' };
    }
  }

  async #safeToStop(query: URLSearchParams, response: ServerResponse): Promise<MonitorAnswer> {
    const timeouts = readStopTimeouts(query);
    if (!timeouts.ok) return { status: 400, text: `${timeouts.error}\n` };
    admit(this.#waits, response);
    const need = (): Promise<string | undefined> => this.#missedFor();
    const reason = await awaitPermission(timeouts.value, {
      // A caller that does not wait is a check, which stops no node.
      refusal: timeouts.value.waitMs === 0 ? need : () => this.#deps.askToStop(timeouts.value.pauseMs, need),
      isPointless: () => this.#isClosing || response.destroyed,
      clock: this.#deps.clock,
    });
    return reason === undefined ? GOOD : bad(reason);
  }

  /** Resolves with the reason for which the cluster needs the node; undefined if it does not, as before the node has joined. */
  async #missedFor(): Promise<string | undefined> {
    const management = this.#deps.management();
    if (management === undefined) return undefined;
    const [members, { brokenLinks }] = await Promise.all([management.members(), management.state()]);
    return whyNeeded(members, brokenLinks, this.#deps.serverInfo.nodeName);
  }

  async *#metrics(): AsyncGenerator<string> {
    const management = this.#deps.management();
    yield* this.#identity('aggregated');
    yield nodeMetrics(this.#deps, management?.lists.ledQueueCount() ?? 0);
    yield peerMetrics(this.#deps.peers());
    yield linkMetrics(this.#deps.links());
    yield outboxMetrics(this.#deps.shovels(), this.#deps.clock.wallMs());
    yield webhookMetrics(this.#deps.shovels());
    yield trafficMetrics(this.#deps);
    yield deadLetterMetrics(this.#deps);
    yield raftMetrics(this.#deps);
    if (management === undefined) return;
    const state = await management.state();
    yield zoneMetrics(state, this.#deps.serverInfo.nodeName);
    yield standbyMetrics(state);
    yield sharedLimitMetrics(await management.sharedLimits.list());
    yield oldestJobMetrics(await management.workQueues.oldestJobAgeMs(management.lists.ledWaitingQueues()));
    yield failedJobMetrics(await management.concerns.failedJobs());
    yield problemMetrics(await management.concerns.all(state));
  }

  /** The metrics of single objects replace the sums with their names. */
  async *#allMetrics(): AsyncGenerator<string> {
    const named = new Set<string>();
    for await (const text of this.#ofObjects('per-object', perObjectMetrics)) {
      for (const [line] of text.matchAll(/^# TYPE .*/gm)) named.add(line);
      yield text;
    }
    for await (const text of this.#metrics()) {
      const families = text.split(/^(?=# TYPE )/m);
      yield families.filter(family => !named.has(family.split('\n', 1)[0]!)).join('');
    }
  }

  async *#ofObjects(
    endpoint: MetricsEndpoint,
    make: (making: Making) => AsyncGenerator<string>,
  ): AsyncGenerator<string> {
    const management = this.#deps.management();
    yield* this.#identity(endpoint);
    if (management !== undefined)
      yield* make({ management, slices: this.#share.begin(), streamLags: this.#deps.streamLags });
  }

  async *#identity(endpoint: MetricsEndpoint): AsyncGenerator<string> {
    const state = await this.#deps.management()?.state();
    yield identityMetrics(this.#deps, state?.cluster.id ?? '', endpoint);
  }
}

/** Adds a request to the long ones of its kind, the oldest of which comes first. */
function admit(requests: Set<ServerResponse>, response: ServerResponse): void {
  requests.add(response);
  response.once('close', () => requests.delete(response));
  if (requests.size <= LONG_REQUESTS_MAX) return;
  const [oldest] = requests;
  requests.delete(oldest!);
  oldest!.destroy();
}

const metrics = (text: AsyncIterable<string>): MonitorAnswer => ({ status: 200, text, type: CONTENT_TYPE });

function send(response: ServerResponse, { status, text, type = 'text/plain; charset=utf-8' }: MonitorAnswer): void {
  response.writeHead(status, { 'content-type': type, 'cache-control': 'no-store' });
  if (typeof text === 'string') response.end(text);
  else
    Readable.from(text)
      .on('error', () => response.destroy())
      .pipe(response);
}
