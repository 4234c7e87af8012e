import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Clock, pause, SystemClock } from '../../lib/clock.ts';
import { type Result, succeeded } from '../../lib/result.ts';
import { ProcessMemory } from '../../node/health/process-memory.ts';
import { createLogger } from '../../node/log/logging.ts';
import { type NodePorts, RunningNode } from '../../node/node.ts';
import { readConfig } from '../lib/configuration.ts';

const HOST = '127.0.0.1';
const LOGIN = 'guest:guest';
/** Ports that the system selects. */
const PORTS = ['amqp', 'grpc', 'mqtt', 'stomp', 'management'] as const;
const NO_PORTS = ['mqttWeb', 'stompWeb', 'metrics'] as const;
/** Shards jump to a time that is further ahead than this (R28). A shorter time must pass in reality. */
const JUMP_MS = 5_500;
/** The maximum delay of shard time behind the clock. */
const LATE_MS = 200;
const CHECK_MS = 5;
const DEFAULT_EXCHANGES = /^(amq\..*|)$/;

export interface TestAddresses {
  readonly amqpUrl: string;
  readonly httpUrl: string;
  readonly mqttUrl: string;
  readonly stompUrl: string;
  readonly grpcAddress: string;
}

/** A node with an empty directory, for the tests of a program. */
export class TestBroker {
  readonly addresses: TestAddresses;
  readonly #node: RunningNode;
  readonly #clock: AdvancingClock;

  private constructor(node: RunningNode, ports: NodePorts, clock: AdvancingClock) {
    this.#node = node;
    this.#clock = clock;
    this.addresses = {
      amqpUrl: `amqp://${LOGIN}@${HOST}:${ports.amqp}`,
      httpUrl: `http://${HOST}:${ports.management}`,
      mqttUrl: `mqtt://${LOGIN}@${HOST}:${ports.mqtt}`,
      stompUrl: `stomp://${LOGIN}@${HOST}:${ports.stomp}`,
      grpcAddress: `${HOST}:${ports.grpc}`,
    };
  }

  /** Returns an error text if the node cannot start. `fatal` is called if it cannot continue later. */
  static async start(fatal: (sentence: string) => void): Promise<Result<TestBroker, string>> {
    const directory = mkdtempSync(join(tmpdir(), 'warren-testing-'));
    // Runs even if the parent process has ended.
    process.once('exit', () => rmSync(directory, { recursive: true, force: true }));
    const variable = (name: string): string =>
      `WARREN_LISTEN_${name.replace(/[A-Z]/, letter => `_${letter}`).toUpperCase()}_PORT`;
    const read = readConfig(undefined, {
      WARREN_DATA_DIR: directory,
      WARREN_SHARDS_PER_NODE: '1',
      WARREN_LISTEN_CLUSTER_PORT: '0',
      WARREN_LOG_LEVEL: 'error',
      WARREN_AUTH_ANONYMOUS_USER: 'guest',
      ...Object.fromEntries(PORTS.map(name => [variable(name), '0'])),
      ...Object.fromEntries(NO_PORTS.map(name => [variable(name), 'off'])),
    });
    if (!read.ok) return read;
    const config = read.value;
    const clock = new AdvancingClock();
    const memoryGauge = new ProcessMemory(config.memoryBytesMax);
    const deps = { clock, logger: createLogger(config), fatal, memoryGauge };
    const started = await RunningNode.start(config, deps);
    if (!started.ok) return started;
    const ready = await started.value.ready();
    return ready.ok ? succeeded(new TestBroker(started.value, ready.value, clock)) : ready;
  }

  /** Resolves when everything that is due within this time has happened. */
  async advance(ms: number): Promise<void> {
    if (ms < JUMP_MS) await pause(this.#clock, ms);
    else this.#clock.advance(ms + LATE_MS);
    const reachedMs = this.#clock.wallMs() - LATE_MS;
    while (!this.#node.hasEnded(reachedMs)) await pause(this.#clock, CHECK_MS);
  }

  /** Deletes everything except for virtual hosts, users and exclusive queues. */
  async reset(): Promise<void> {
    interface Row {
      readonly vhost: string;
      readonly name: string;
      readonly exclusive?: boolean;
    }
    const list = (path: string): Promise<Row[]> => this.#ask(path) as Promise<Row[]>;
    const remove = (kind: string, rows: readonly Row[]): Promise<unknown> =>
      Promise.all(
        rows.map(({ vhost, name }) =>
          this.#ask(`${kind}/${encodeURIComponent(vhost)}/${encodeURIComponent(name)}`, 'DELETE'),
        ),
      );
    await Promise.all([
      remove('policies', await list('policies')),
      remove('warren/additive-policies', await list('warren/additive-policies')),
      remove('operator-policies', await list('operator-policies')),
      remove(
        'queues',
        (await list('queues')).filter(({ exclusive }) => !exclusive),
      ),
      remove(
        'exchanges',
        (await list('exchanges')).filter(({ name }) => !DEFAULT_EXCHANGES.test(name)),
      ),
    ]);
  }

  stop(): Promise<void> {
    return this.#node.stop();
  }

  async #ask(path: string, method = 'GET'): Promise<unknown> {
    const authorization = `Basic ${Buffer.from(LOGIN).toString('base64')}`;
    const answer = await fetch(`${this.addresses.httpUrl}/api/${path}`, { method, headers: { authorization } });
    const text = await answer.text();
    if (!answer.ok && answer.status !== 404) throw new Error(`${method} ${path}: ${text}`);
    return text === '' ? undefined : JSON.parse(text);
  }
}

interface Timer {
  readonly dueMs: number;
  readonly fire: () => void;
}

/**
 * The system's clock, whose time of day tests can advance. Shards follow it (R28). The monotonic time is not changed, so leases, elections
 * and timeouts of connections are not affected.
 */
class AdvancingClock implements Clock {
  readonly #system = new SystemClock();
  readonly #timers = new Set<Timer>();
  #aheadMs = 0;

  monotonicMs(): number {
    return this.#system.monotonicMs();
  }

  wallMs(): number {
    return this.#system.wallMs() + this.#aheadMs;
  }

  after(delayMs: number, callback: () => void): () => void {
    const cancelTimer = this.#system.after(delayMs, () => timer.fire());
    const cancel = (): void => {
      cancelTimer();
      this.#timers.delete(timer);
    };
    const timer: Timer = {
      dueMs: this.#passedMs() + delayMs,
      fire: () => {
        cancel();
        callback();
      },
    };
    this.#timers.add(timer);
    return cancel;
  }

  every(periodMs: number, callback: () => void): () => void {
    return this.#system.every(periodMs, callback);
  }

  /** Wakes callers whose time has passed, so that they check the time again. */
  advance(ms: number): void {
    this.#aheadMs += ms;
    const reachedMs = this.#passedMs();
    for (const timer of [...this.#timers]) if (timer.dueMs <= reachedMs) timer.fire();
  }

  #passedMs(): number {
    return this.monotonicMs() + this.#aheadMs;
  }
}
