import { reportOf } from '../values/causes.ts';
import type { Warn } from '../values/checks.ts';
import { WarrenError } from '../values/errors.ts';

/**
 * The state of a client's connection. It is `connected` while a node serves the client, `reconnecting` while the client looks for another
 * node (your calls wait meanwhile), and `closed` after the application has closed the client.
 */
export type ConnectionState = 'connected' | 'reconnecting' | 'closed';

/** The callbacks through which the client reports events to your application. */
export interface Listeners {
  /** Called after each change of `Warren.state`. With the state `reconnecting`, it also gets the error that caused the change. */
  readonly onState?: (state: ConnectionState, reason?: WarrenError) => void;
  /** Called with warnings, and with errors that no call can throw, such as those of job handlers. By default, they go to standard error. */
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
