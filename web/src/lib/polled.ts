import { useCallback, useEffect, useRef, useState } from 'preact/hooks';
import type { Answer } from '../../../src/http-api/paths.ts';
import { ApiError, api, changeCount, onSignedOut } from './api.ts';
import type { Shown } from './counts.ts';

/** The interval between requests. The nodes measure their numbers equally often. */
export const EVERY_MS = 5_000;
const REMEMBERED_MAX = 60;
const SLOW_MS = 4_000;

/** Nothing is requested while no user is logged in. */
let isSignedOut = false;
onSignedOut(() => {
  isSignedOut = true;
});

/** Called after a login: everything on the web UI is requested again. */
export function lookAgain(): void {
  isSignedOut = false;
  document.dispatchEvent(new Event('visibilitychange'));
}

/** The last answers, shown at once when the user returns to a page. */
const remembered = new Map<string, unknown>();

export function forgetAnswers(): void {
  remembered.clear();
}

function remember(path: string, answer: unknown): void {
  remembered.delete(path);
  remembered.set(path, answer);
  if (remembered.size > REMEMBERED_MAX) remembered.delete(remembered.keys().next().value!);
}

/** Requests without an answer, with their start times. */
const waiting = new Set<{ readonly sinceMs: number }>();

/** The time for which the web UI has waited for new numbers; undefined if it is short. */
export function useSlowness(): number | undefined {
  const [slowMs, setSlowMs] = useState<number | undefined>();
  useEffect(() => {
    const look = (): void => {
      const ms = Date.now() - Math.min(...Array.from(waiting, ({ sinceMs }) => sinceMs));
      setSlowMs(ms >= SLOW_MS && !document.hidden ? ms : undefined);
    };
    const timer = setInterval(look, 1_000);
    return () => clearInterval(timer);
  }, []);
  return slowMs;
}

export interface Polled<Data> {
  readonly data: Data | undefined;
  /** The error of the last request; `data` is then from an earlier one. */
  readonly error: ApiError | undefined;
  /** Whether `data` is only remembered from an earlier visit. */
  readonly isOld: boolean;
  readonly reload: () => void;
}

/** Calls `run` at once, periodically, and when the user returns to the web UI; never twice at the same time. */
export function useRepeated(run: (signal: AbortSignal) => Promise<void>, everyMs: number, key: string): () => void {
  const latest = useRef(run);
  latest.current = run;
  const again = useRef<() => void>(() => {});
  useEffect(() => {
    const abort = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    let isRunning = false;
    let isWanted = false;
    let request = { sinceMs: 0 };
    const tick = async (): Promise<void> => {
      clearTimeout(timer);
      if (isRunning) {
        isWanted = true;
        return;
      }
      isRunning = true;
      isWanted = false;
      request = { sinceMs: Date.now() };
      waiting.add(request);
      try {
        if (!document.hidden && !isSignedOut) await latest.current(abort.signal);
      } finally {
        waiting.delete(request);
        isRunning = false;
        if (!abort.signal.aborted) timer = setTimeout(tick, isWanted ? 0 : everyMs);
      }
    };
    const looked = (): void => {
      if (!document.hidden) void tick();
    };
    again.current = () => void tick();
    document.addEventListener('visibilitychange', looked);
    void tick();
    return () => {
      abort.abort();
      waiting.delete(request);
      clearTimeout(timer);
      document.removeEventListener('visibilitychange', looked);
    };
  }, [key, everyMs]);
  return useCallback(() => again.current(), []);
}

/** Requests without an answer, by path. Equal ones share an answer, unless the web UI has changed something in between. */
const shared = new Map<string, Promise<unknown>>();

function ask(path: string): Promise<unknown> {
  const key = `${changeCount()} ${path}`;
  const known = shared.get(key);
  if (known !== undefined) return known;
  const answer = api('GET', path).finally(() => shared.delete(key));
  shared.set(key, answer);
  return answer;
}

/** The answer to a GET request, repeated while the web UI is visible. */
export function usePolled<P extends string>(path: P | undefined, everyMs = EVERY_MS): Polled<Shown<Answer<'GET', P>>> {
  const [, setTurn] = useState(0);
  const error = useRef<ApiError | undefined>(undefined);
  const asked = useRef(path);
  const answered = useRef<string | undefined>(undefined);
  if (asked.current !== path) {
    asked.current = path;
    error.current = undefined;
  }
  const run = async (signal: AbortSignal): Promise<void> => {
    if (path === undefined) return;
    try {
      const answer = await ask(path);
      if (signal.aborted) return;
      remember(path, answer);
      answered.current = path;
      error.current = undefined;
    } catch (thrown) {
      if (signal.aborted) return;
      error.current = thrown instanceof ApiError ? thrown : new ApiError(0, String(thrown));
    }
    setTurn(turn => turn + 1);
  };
  const reload = useRepeated(run, everyMs, path ?? '');
  return {
    data: path === undefined ? undefined : (remembered.get(path) as Shown<Answer<'GET', P>>),
    error: error.current,
    isOld: answered.current !== path,
    reload,
  };
}

/** Like `usePolled`, but never with a remembered answer, because a dialog must not state an outdated number. */
export function useCurrent<P extends string>(path: P | undefined): Polled<Shown<Answer<'GET', P>>> {
  const polled = usePolled(path);
  return polled.isOld ? { ...polled, data: undefined } : polled;
}
