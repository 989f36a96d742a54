import { ApiFailure } from "./api.ts";

export type Loaded<T> =
  | { readonly kind: "loading" }
  | { readonly kind: "failed"; readonly message: string }
  | { readonly kind: "there"; readonly value: T };

/** Retry delay when the agent or a node is unreachable. */
const RETRY_MS = 3_000;
/**
 * Timeout for each polling request. It is longer than the time that the agent waits for other
 * nodes. Without this timeout, a request would hang forever on a dead connection after a phone
 * switches networks.
 */
const PATIENCE_MS = 30_000;
/** After this many timeouts without an answer, the last value is too old to show. */
const MAX_TIMEOUTS = 2;
/** The HTTP status that the agent returns if it cannot reach a node or the managers. */
const UNAVAILABLE = 503;

/**
 * Loads a value and passes it to `set`. If `everyMs` is given, loads the value again that long
 * after each response. The delay is counted from the response because a request can take longer
 * than `everyMs`: listing volumes, for example, waits for unresponsive nodes. Returns a function
 * that stops the loading.
 */
export function keepLoading<T>(
  load: (signal: AbortSignal) => Promise<T>,
  set: (next: (last: Loaded<T>) => Loaded<T>) => void,
  everyMs?: number,
): () => void {
  const controller = new AbortController();
  const { signal } = controller;
  let timer: ReturnType<typeof setTimeout> | undefined;
  let timeouts = 0;
  const again = (ms: number | undefined) => {
    if (ms !== undefined) timer = setTimeout(run, ms);
  };
  const limited = () =>
    everyMs === undefined ? signal : AbortSignal.any([signal, AbortSignal.timeout(PATIENCE_MS)]);
  const run = () =>
    load(limited()).then(
      (value) => {
        if (signal.aborted) return;
        timeouts = 0;
        set(() => ({ kind: "there", value }));
        again(everyMs);
      },
      (error) => {
        if (signal.aborted) return;
        const failed = { kind: "failed", message: String(error.message) } as const;
        if (error instanceof ApiFailure) {
          set(() => failed);
          return again(error.status === UNAVAILABLE ? RETRY_MS : everyMs);
        }
        // One route can hang while the live feed works, and then no banner appears.
        if (error.name === "TimeoutError" && ++timeouts >= MAX_TIMEOUTS) {
          set(() => ({ kind: "failed", message: "The manager does not answer in time." }));
          return again(RETRY_MS);
        }
        // The agent was not reached: keep the last value; a banner shows the problem.
        set((last) => last.kind === "there" ? last : failed);
        again(RETRY_MS);
      },
    );
  void run();
  return () => {
    clearTimeout(timer);
    controller.abort();
  };
}
