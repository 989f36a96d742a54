import type { Clock } from "../../base/clock.ts";
import { type Random, randomInt } from "../../base/random.ts";
import type { Upstream } from "../../core/network/names/upstreams.ts";
import { NAME_PORT } from "../../core/network/nftables/name_port.ts";
import type { ContainerNamespaces } from "./container_namespaces.ts";
import { type Exchange, type Origin, startExchange } from "./exchange.ts";
import { isRefusal, withId } from "./wire.ts";

/**
 * How long to wait for one name server before asking the next. The engine waits 4 s for any server,
 * also for fleet. The rest of that time is for the next server's answer.
 */
const SERVER_TIMEOUT_MS = 3_800;
/** Maximum number of concurrent queries, as in Docker's resolver. Further queries get SERVFAIL. */
const MAX_FORWARDED = 1_024;
/**
 * A server that fails to answer moves to the end of the server list for this long, so that it does
 * not delay later queries.
 */
const SILENT_MS = 30_000;
/** Maximum number of unresponsive servers to remember. Above it, the oldest entry is dropped. */
const MAX_SILENT = 64;

const FROM_HOST: Origin = (make) => make();

export interface ForwarderOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly namespaces: Pick<ContainerNamespaces, "find">;
  /** Default 53; tests use other ports. */
  readonly port?: number;
}

/**
 * Asks other name servers one after the other, over the same transport as the original question.
 */
export class Forwarder {
  #underWay = 0;
  /** Maps the key of each unresponsive server to the monotonic time until which it is asked last. */
  readonly #silent = new Map<string, number>();
  readonly #port: number;

  constructor(readonly options: ForwarderOptions) {
    this.#port = options.port ?? NAME_PORT;
  }

  get underWay(): number {
    return this.#underWay;
  }

  /**
   * Returns the first answer that is not SERVFAIL or REFUSED. If every answer is one of those
   * errors, returns the first answer. The answer carries the original question's id. Returns
   * undefined if no server answered, `signal` was aborted or too many questions are in progress.
   */
  async ask(
    asker: string,
    servers: readonly Upstream[],
    transport: "udp" | "tcp",
    question: Uint8Array,
    signal: AbortSignal,
  ): Promise<Uint8Array | undefined> {
    if (this.#underWay >= MAX_FORWARDED) return undefined;
    this.#underWay++;
    try {
      let refusal: Uint8Array | undefined;
      for (const server of this.#inOrder(asker, servers)) {
        const { address, isInside } = server;
        // A question for the container's side never leaves from the host: it would bypass a VPN.
        const origin = isInside ? await this.options.namespaces.find(asker) : FROM_HOST;
        if (signal.aborted) return undefined;
        if (!origin) continue;
        // A random id and a new port for each request make it hard to forge an answer (RFC 5452).
        const request = withId(question, randomInt(this.options.random, 65_536));
        const exchange = { transport, origin, address, port: this.#port, request };
        const answer = await this.#exchange(exchange, keyOf(asker, server), signal);
        if (!answer) continue;
        const mine = withId(answer, (question[0]! << 8) | question[1]!);
        if (!isRefusal(mine)) return mine;
        refusal ??= mine;
      }
      return refusal;
    } finally {
      this.#underWay--;
    }
  }

  #inOrder(asker: string, servers: readonly Upstream[]): Upstream[] {
    const now = this.options.clock.monotonic();
    const isSilent = (one: Upstream) => (this.#silent.get(keyOf(asker, one)) ?? -Infinity) > now;
    return [...servers.filter((s) => !isSilent(s)), ...servers.filter(isSilent)];
  }

  #noteSilent(key: string): void {
    this.#silent.delete(key);
    this.#silent.set(key, this.options.clock.monotonic() + SILENT_MS);
    for (const oldest of this.#silent.keys()) {
      if (this.#silent.size <= MAX_SILENT) break;
      this.#silent.delete(oldest);
    }
  }

  /** A server that refuses at once delays nothing, so only a timeout changes the order. */
  #exchange(exchange: Exchange, key: string, signal: AbortSignal): Promise<Uint8Array | undefined> {
    return new Promise((resolve) => {
      const finish = (answer?: Uint8Array) => {
        cancel();
        signal.removeEventListener("abort", onAbort);
        close?.();
        if (answer) this.#silent.delete(key);
        resolve(answer);
      };
      const close = startExchange(exchange, finish);
      if (!close) return resolve(undefined);
      const onAbort = () => finish();
      const cancel = this.options.clock.after(SERVER_TIMEOUT_MS, () => {
        this.#noteSilent(key);
        finish();
      });
      signal.addEventListener("abort", onAbort, { once: true });
    });
  }
}

/** One address can be another server in each container, as 127.0.0.1 is. */
function keyOf(asker: string, { address, isInside }: Upstream): string {
  return isInside ? `${address} in ${asker}` : address;
}
