import { NAME_PORT } from "../../core/network/nftables/name_port.ts";
import { PingSocket } from "./ping_socket.ts";

/** With the rate of probes, this time bounds the number of open sockets. */
const KNOCK_TIMEOUT_MS = 1_000;

/** Probes that a peer's kernel answers, whichever version its agent has and whether it runs. */
export class KernelProbes {
  #pings: PingSocket | undefined;
  readonly #knocked = new Set<string>();
  readonly #knocks: boolean;

  constructor({ knocks } = { knocks: true }) {
    this.#knocks = knocks;
  }

  /** A firewall can drop pings, so a doubted peer also gets a {@link knock}. */
  send(address: string, isDoubted: boolean): void {
    (this.#pings ??= PingSocket.open())?.send(address);
    if (!isDoubted || !this.#knocks) return;
    void knock(address).then((isThere) => isThere && this.#knocked.add(address));
  }

  answered(): string[] {
    const found = [...this.#pings?.replies().keys() ?? [], ...this.#knocked];
    this.#knocked.clear();
    return found;
  }

  close(): void {
    this.#pings?.close();
    this.#pings = undefined;
  }
}

/**
 * Whether a node's kernel accepts or refuses a TCP connection to the name server's port. Every
 * node's firewall must leave that port open on overlay networks.
 */
export async function knock(hostname: string): Promise<boolean> {
  try {
    const signal = AbortSignal.timeout(KNOCK_TIMEOUT_MS);
    (await Deno.connect({ hostname, port: NAME_PORT, signal })).close();
    return true;
  } catch (error) {
    return error instanceof Deno.errors.ConnectionRefused;
  }
}
