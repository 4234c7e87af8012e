import { statfsSync } from 'node:fs';
import { availableParallelism, hostname } from 'node:os';
import type {
  ConfigurationProblem,
  ListenerFacts,
  LoginFacts,
  NodeFacts,
  NodeTotals,
  TracingFacts,
  Trends,
} from '../../broker/operators/node-facts.ts';
import type { NodeMemory } from '../../broker/operators/node-memory.ts';
import type { LoginCounts } from '../../broker/service/login-attempts.ts';
import type { ClientCounts } from '../../broker/session/listing/client-listing.ts';
import type { NodeStop } from '../../broker/session/listing/node-stop.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Config } from '../config/config.ts';
import { isPod } from '../config/pod-variables.ts';
import { VERSION } from '../config/version.ts';
import type { MachineLevels } from './node-totals.ts';
import { countOpen, openFiles } from './open-files.ts';
import { heldMemory, residentBytes, usableBytes } from './process-memory.ts';

/** How long the number of open files is cached, because counting takes a millisecond or two with many clients. */
const COUNT_AGAIN_MS = 5_000;

export interface OwnFactsDependencies {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly clients: () => ClientCounts;
  readonly reachedLimit: () => string | undefined;
  readonly memory: () => NodeMemory;
  readonly stop: () => NodeStop | undefined;
  readonly totals: () => NodeTotals;
  readonly trends: () => Trends;
  readonly listeners: () => readonly ListenerFacts[];
  readonly certificateEndMs: () => number | undefined;
  readonly logins: () => LoginFacts;
  readonly loginAttempts: () => LoginCounts;
  readonly tracing: () => TracingFacts | undefined;
  readonly problems: () => readonly ConfigurationProblem[];
}

function diskFreeBytes(dataDir: string): number {
  const { bavail, bsize } = statfsSync(dataDir);
  return bavail * bsize;
}

export const machineLevels = ({ dataDir }: Pick<Config, 'dataDir'>, neededBytes: number): MachineLevels => ({
  disk_free: diskFreeBytes(dataDir),
  mem_resident: residentBytes() ?? 0,
  mem_needed: neededBytes,
});

/** The data of this node and its machine for operators. */
export class OwnFacts {
  readonly #config: Config;
  readonly #deps: OwnFactsDependencies;
  readonly #startedMs: number;
  readonly #filesMax = openFiles().max;
  #filesOpen = 0;
  #countedMs = Number.NEGATIVE_INFINITY;

  constructor(config: Config, deps: OwnFactsDependencies) {
    this.#config = config;
    this.#deps = deps;
    this.#startedMs = deps.clock.monotonicMs();
  }

  now(): NodeFacts {
    const { dataDir, memoryBytesMax, memoryHighWatermarkPercent, diskFreeBytesMin, connectionsMax } = this.#config;
    const bytesMax = memoryBytesMax > 0 ? memoryBytesMax : usableBytes();
    return {
      version: VERSION,
      runtime: `Node.js ${process.versions.node}`,
      uptimeMs: Math.round(this.#deps.clock.monotonicMs() - this.#startedMs),
      processors: availableParallelism(),
      ...heldMemory(),
      residentBytes: residentBytes(),
      memoryBytesMax: Math.floor((bytesMax * memoryHighWatermarkPercent) / 100),
      memory: this.#deps.memory(),
      diskFreeBytes: diskFreeBytes(dataDir),
      diskFreeBytesMin,
      filesOpen: this.#countFiles(),
      filesMax: Number.isFinite(this.#filesMax) ? this.#filesMax : Number.MAX_SAFE_INTEGER,
      connectionsMax,
      reachedLimit: this.#deps.reachedLimit(),
      clients: this.#deps.clients(),
      hostName: hostname().split('.', 1)[0]!,
      machine: this.#config.pod.machine,
      isPod: isPod(this.#config.pod),
      dataDir,
      listeners: this.#deps.listeners(),
      certificateEndMs: this.#deps.certificateEndMs(),
      loginAttempts: this.#deps.loginAttempts(),
      tracing: this.#deps.tracing(),
      stop: this.#deps.stop(),
      totals: this.#deps.totals(),
      trends: this.#deps.trends(),
      logins: this.#deps.logins(),
      configurationProblems: [this.#config.volumeProblem ?? [], this.#deps.problems()].flat(),
    };
  }

  #countFiles(): number {
    const nowMs = this.#deps.clock.monotonicMs();
    if (nowMs - this.#countedMs > COUNT_AGAIN_MS) {
      this.#filesOpen = countOpen();
      this.#countedMs = nowMs;
    }
    return this.#filesOpen;
  }
}
