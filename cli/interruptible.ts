import type { CliEnvironment } from "./environment.ts";

/** Runs `work` with a signal that Ctrl-C aborts. Returns undefined if `work` fails after Ctrl-C. */
export async function interruptible<T>(
  env: Pick<CliEnvironment, "onInterrupt">,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T | undefined> {
  const controller = new AbortController();
  const stopListening = env.onInterrupt(() => controller.abort());
  try {
    return await work(controller.signal);
  } catch (error) {
    if (!controller.signal.aborted) throw error;
  } finally {
    stopListening();
  }
}
