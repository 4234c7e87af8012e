import { reportOf } from '../values/causes.ts';
import type { Warn } from '../values/checks.ts';
import { WarrenError } from '../values/errors.ts';

/** `connected`: a node serves this client. `reconnecting`: calls wait for one. `closed`: the application has closed the client. */
export type ConnectionState = 'connected' | 'reconnecting' | 'closed';

/** The functions through which a client informs its application. */
export interface Listeners {
  /** Called after each change of `Warren.state`. `reconnecting` comes with its reason. */
  readonly onState?: (state: ConnectionState, reason?: WarrenError) => void;
  /** Receives failed attempts and warnings, which no call throws. Default: they are written to standard error. */
  readonly onError?: (error: WarrenError) => void;
}

/** The maximum number of remembered warnings. Beyond it, they are forgotten, and can be given again. */
const WARNINGS_MAX = 1_000;

const print = (error: unknown): void => console.error(`warren: ${reportOf(error)}`);

/** Informs the application. A listener that fails, or that calls the client, does not disturb the caller. */
export class Notices {
  readonly #listeners: Listeners;
  readonly #warnings = new Set<string>();

  constructor(listeners: Listeners) {
    this.#listeners = listeners;
  }

  /** Gives each warning once. */
  readonly warn: Warn = text => {
    if (this.#warnings.has(text)) return;
    if (this.#warnings.size >= WARNINGS_MAX) this.#warnings.clear();
    this.#warnings.add(text);
    this.error(new WarrenError('WARNING', text));
  };

  error(error: WarrenError): void {
    Promise.resolve(error)
      .then(this.#listeners.onError ?? print)
      .catch(print);
  }

  state(state: ConnectionState, reason?: WarrenError): void {
    Promise.resolve()
      .then(() => this.#listeners.onState?.(state, reason))
      .catch(print);
  }
}
