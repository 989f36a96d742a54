/** The program of the name server's thread. It writes to no file, not even to the log. */
import { realClock, realRandom } from "../host/real_clock.ts";
import { ContainerNamespaces } from "./container_namespaces.ts";
import { DefaultResolvers } from "./default_resolvers.ts";
import { DnsServer } from "./server.ts";
import type { FromThread, ToThread } from "./thread_messages.ts";

const COLLECT_EVERY_MS = 30_000;
/** V8's settings suit the main thread, and would let this heap gather 64 MiB of garbage. */
const MAX_GROWTH_BYTES = 2 * 1024 * 1024;

/** V8 defines this function only with its flag `--expose-gc`. */
declare const gc: ((options: { type: "major"; flavor: "last-resort" }) => void) | undefined;

const resolvers = new DefaultResolvers(realClock);
let server: DnsServer;

function reply(message: FromThread): void {
  self.postMessage(message);
}

self.onmessage = async ({ data }: MessageEvent<ToThread>) => {
  switch (data.kind) {
    case "start":
      server = new DnsServer({
        clock: realClock,
        random: realRandom,
        resolvers,
        namespaces: new ContainerNamespaces(realClock),
        counts: data.counts,
      });
      return;
    case "table":
      server.setTable(() => data.table);
      return reply({ kind: "table taken" });
    case "list refused":
      return reply({ kind: "refused", names: server.refused.of(data.service) });
    case "listen":
      resolvers.asksHostsInside = data.asksHostsInside;
      return reply({ kind: "listens", failures: await server.listenOn(data.addresses) });
  }
};

let keptBytes = 0;
setInterval(() => {
  if (typeof gc !== "function") return;
  if (Deno.memoryUsage().heapTotal < keptBytes * 1.25 + MAX_GROWTH_BYTES) return;
  gc({ type: "major", flavor: "last-resort" });
  keptBytes = Deno.memoryUsage().heapTotal;
}, COLLECT_EVERY_MS);
