/**
 * Settles like the promise, but rejects with the signal's reason if the signal is aborted first.
 * The work behind the promise is not cancelled.
 */
export function abortable<T>(promise: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (!signal) return promise;
  return new Promise<T>((resolve, reject) => {
    if (signal.aborted) {
      promise.catch(() => {});
      return reject(signal.reason);
    }
    const onAbort = () => reject(signal.reason);
    signal.addEventListener("abort", onAbort, { once: true });
    promise.then(resolve, reject).finally(() => signal.removeEventListener("abort", onAbort));
  });
}

/**
 * Sleeps for `ms` of real time; returns early, without an error, when the signal is aborted. Code
 * that has a `Clock` should call `sleep` instead.
 */
export function pause(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) return resolve();
    const done = () => {
      clearTimeout(timer);
      signal.removeEventListener("abort", done);
      resolve();
    };
    const timer = setTimeout(done, ms);
    signal.addEventListener("abort", done, { once: true });
  });
}

/** Lets timers and sockets run between two parts of a long computation. */
export const giveTurn = (): Promise<void> => new Promise((resolve) => setTimeout(resolve));

const RESPONSES = new WeakMap<ReadableStream, Response>();

/**
 * Keeps a response of `fetch` alive as long as its body. Deno forgets the request's signal when it
 * collects the response, and no abort would then end a stream that somebody still reads.
 */
export function keepAbortable(response: Response): void {
  if (response.body) RESPONSES.set(response.body, response);
}
