import type { Clock } from "../../base/clock.ts";

/**
 * Time between two checks of a client's rights. A request can go on for this long after the client
 * has lost its rights.
 */
const LOOK_MS = 5_000;

/**
 * Checks every 5 s whether a client still has the rights that its request began with. If not, calls
 * `end` and stops checking. Call the returned function when the request is over.
 */
export function whileStanding(
  clock: Pick<Clock, "after">,
  isStanding: () => boolean | Promise<boolean>,
  end: () => void,
): () => void {
  let isOver = false;
  let cancel = () => {};
  const look = async () => {
    // If the rights cannot be checked because no manager answers, let the client's request continue
    // until the next check.
    const stands = await Promise.resolve().then(isStanding).catch(() => true);
    if (isOver) return;
    if (stands) cancel = clock.after(LOOK_MS, () => void look());
    else end();
  };
  cancel = clock.after(LOOK_MS, () => void look());
  return () => {
    isOver = true;
    cancel();
  };
}

/** Wraps `source` in a stream that ends early if the client loses its rights. */
export function standingStream(
  clock: Pick<Clock, "after">,
  isStanding: () => boolean | Promise<boolean>,
  source: ReadableStream<Uint8Array>,
): ReadableStream<Uint8Array> {
  const reader = source.getReader();
  // When the client loses its rights, cancel the reader. A pending read then reports the end of the
  // stream.
  const stop = whileStanding(clock, isStanding, () => void reader.cancel().catch(() => {}));
  return new ReadableStream<Uint8Array>({
    async pull(out) {
      try {
        const { done, value } = await reader.read();
        if (!done) return out.enqueue(value);
        stop();
        out.close();
      } catch (error) {
        stop();
        throw error;
      }
    },
    async cancel(reason) {
      stop();
      await reader.cancel(reason);
    },
  }, { highWaterMark: 0 });
}
