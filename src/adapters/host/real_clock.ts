import { networkInterfaces } from "node:os";
import { parseHostPort } from "../../base/addresses.ts";
import type { Clock } from "../../base/clock.ts";
import type { Random } from "../../base/random.ts";

export const realClock: Clock = {
  now: () => Date.now(),
  monotonic: () => performance.now(),
  after(ms, fn) {
    const timer = setTimeout(fn, ms);
    return () => clearTimeout(timer);
  },
};

/** Use only `bytes`, not `float`, to generate keys. `bytes` returns at most 64 KiB per call. */
export const realRandom: Random = {
  float: () => Math.random(),
  bytes: (n) => crypto.getRandomValues(new Uint8Array(n)),
};

const TOWARDS_TIMEOUT_MS = 5_000;

export const realInterfaces = {
  list(): { name: string; address: string }[] {
    return Object.entries(networkInterfaces()).flatMap(([name, entries]) =>
      (entries ?? []).map(({ address }) => ({ name, address }))
    );
  },

  /**
   * The local address from which this machine connects to `remote`; undefined if no server answers
   * there.
   */
  async towards(remote: string): Promise<string | undefined> {
    const { host, port } = parseHostPort(remote, 0);
    try {
      const signal = AbortSignal.timeout(TOWARDS_TIMEOUT_MS);
      using connection = await Deno.connect({ hostname: host, port, signal });
      return connection.localAddr.hostname;
    } catch {
      return undefined;
    }
  },
};
