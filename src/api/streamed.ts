import type { Context } from "hono";

/** The client that reads a streamed response. */
export interface Reader {
  /** Aborts when the client disconnects. */
  readonly signal: AbortSignal;
  /** Streams `source`, which is only read as fast as the client reads. */
  body(source: AsyncIterable<Uint8Array>): ReadableStream<Uint8Array>;
}

export function readerOf(context: Context): Reader {
  const controller = new AbortController();
  context.req.raw.signal.addEventListener("abort", () => controller.abort(), { once: true });
  return {
    signal: controller.signal,
    body(source) {
      const iterator = source[Symbol.asyncIterator]();
      return new ReadableStream<Uint8Array>({
        async pull(out) {
          const next = await iterator.next();
          if (next.done) out.close();
          else out.enqueue(next.value);
        },
        async cancel() {
          controller.abort();
          await iterator.return?.();
        },
      }, { highWaterMark: 0 });
    },
  };
}
