import type { Clock } from "../../base/clock.ts";
import { FleetError } from "../../base/errors.ts";
import type { FeedReader, LiveFeed } from "./live_feed.ts";

/** Maximum number of open streams, so that idle streams cannot exhaust memory. */
export const MAX_STREAMS = 256;
/**
 * Maximum number of bytes buffered for a slow reader. Beyond this limit, the stream is closed and
 * the reader must start over.
 */
const MAX_WAITING_BYTES = 4 * 1024 * 1024;
/** How often a heartbeat is sent; proxies close silent connections. */
const BEAT_MS = 5_000;
const encoder = new TextEncoder();

export interface EventStreamOptions {
  readonly feed: LiveFeed;
  readonly clock: Clock;
  /** The reader's last position in the feed. */
  readonly from: string;
  /** Polled to check whether the reader's session still exists. */
  readonly valid: () => boolean;
  readonly signal: AbortSignal;
}

/**
 * Streams the feed as server-sent events. The event types are:
 * - `change`: a change, with an id from which the reader can resume.
 * - `beat`: a heartbeat.
 * - `expired`: the session has ended.
 * - `again`: the reader must load a new snapshot.
 */
export function eventStream(options: EventStreamOptions): Response {
  const { feed, clock, from, valid, signal } = options;
  if (feed.readers >= MAX_STREAMS) {
    throw new FleetError("unavailable", `${MAX_STREAMS} pages are open already: close some`);
  }
  let leave = () => {};
  const body = new ReadableStream<Uint8Array>({
    start(out) {
      let cancelBeat = () => {};
      let over = false;
      const end = (last?: string) => {
        if (over) return;
        over = true;
        leave();
        if (last) out.enqueue(encoder.encode(last));
        out.close();
      };
      const reader: FeedReader = {
        send(at, text) {
          if (over) return;
          if ((out.desiredSize ?? 0) < -MAX_WAITING_BYTES) return end(event("again", "slow"));
          out.enqueue(encoder.encode(`id: ${at}\n${event("change", text)}`));
        },
      };
      leave = () => {
        over = true;
        cancelBeat();
        feed.leave(reader);
      };
      const beat = () => {
        if (over) return;
        if (!valid()) return end(event("expired", "the session has ended"));
        out.enqueue(encoder.encode(event("beat", String(clock.now()))));
        cancelBeat = clock.after(BEAT_MS, beat);
      };
      out.enqueue(encoder.encode("retry: 1000\n\n"));
      if (!feed.join(reader, from)) return end(event("again", "too old"));
      beat();
      signal.addEventListener("abort", () => leave(), { once: true });
    },
    cancel() {
      leave();
    },
  }, new ByteLengthQueuingStrategy({ highWaterMark: 0 }));
  return new Response(body, {
    headers: { "content-type": "text/event-stream", "cache-control": "no-store" },
  });
}

function event(name: string, data: string): string {
  return `event: ${name}\ndata: ${data}\n\n`;
}
