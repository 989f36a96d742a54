import { sleep } from "../../base/clock.ts";
import { realClock } from "./real_clock.ts";

const RETRY_MS = 100;

/**
 * Yields connections until the listener is closed. A listener's own iterator ends for good at the
 * first failure, such as a moment without a free file descriptor.
 */
export async function* accepted<T>(listener: { accept(): Promise<T> }): AsyncGenerator<T> {
  for (;;) {
    try {
      yield await listener.accept();
    } catch (error) {
      const { BadResource, Interrupted } = Deno.errors;
      if (error instanceof BadResource || error instanceof Interrupted) return;
      await sleep(realClock, RETRY_MS);
    }
  }
}
