/** Lists and ends the TCP connections of this machine and its containers, with `conntrack` and `ss`. */
import { type Connection, ticklePacket } from "../../core/network/resets/tickle.ts";
import { listContainers } from "../docker/container_lists.ts";
import { type EngineApi, engineGet } from "../docker/engine.ts";
import type { Inspection } from "../docker/inspection.ts";
import { runTool } from "./run_tool.ts";
import { addressBytes } from "../../base/addresses.ts";
import { FleetError } from "../../base/errors.ts";

const AF_INET = 2;
/** SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC */
const SOCKET_TYPE = 0x3 | 0x800 | 0x80000;
/** With this protocol, a packet brings its own IP header. */
const IPPROTO_RAW = 255;

interface Servers {
  readonly addresses: readonly string[];
  /** Names of engine networks. */
  readonly networks: readonly string[];
}

/** The addresses and ports of the request, then the source of the reply. */
const ENTRY = /^tcp .*?src=(\S+) dst=(\S+) sport=(\d+) dport=(\d+) .*?src=(\S+)/gm;
/** The local and the remote end. A socket for both families writes IPv4 as `[::ffff:10.0.0.1]`. */
const SOCKET = /([\d.]+)\]?(?:%\S+)?:(\d+) +(?:\[::ffff:)?([\d.]+)\]?:(\d+) *$/gm;
/** A client whose server has closed waits for nothing, and may still have to read the answer. */
const WAITING = ["established", "fin-wait-1", "fin-wait-2"].flatMap((state) => ["state", state]);
/** The kernel limits the length of a filter. */
const ADDRESSES_PER_RUN = 100;

/** The translated connections in the output of `conntrack -L`. */
export function parseTranslated(text: string): (Connection & { task: string })[] {
  return Array.from(text.matchAll(ENTRY), ([, client = "", server = "", from, to, task = ""]) => ({
    client,
    clientPort: Number(from),
    server,
    serverPort: Number(to),
    task,
  })).filter(({ server, task }) => server !== task);
}

/** Parses the output of `ss -Htn`. */
export function parseSockets(text: string): Connection[] {
  return Array.from(text.matchAll(SOCKET), ([, client = "", from, server = "", to]) => ({
    client,
    clientPort: Number(from),
    server,
    serverPort: Number(to),
  }));
}

export class KernelConnections {
  readonly #engine: EngineApi;

  constructor(engine: EngineApi) {
    this.#engine = engine;
  }

  async translated(signal: AbortSignal): Promise<(Connection & { task: string })[]> {
    const open = ["-f", "ipv4", "-p", "tcp", "--state", "ESTABLISHED"];
    return parseTranslated((await runTool(["conntrack", "-L", ...open], signal)).stdout);
  }

  async forget(addresses: readonly string[], signal: AbortSignal): Promise<void> {
    // Ignore a failure: `conntrack -D` fails when it finds no entry.
    for (const address of addresses) {
      await runTool(["conntrack", "-D", "-p", "tcp", "-r", address], signal);
    }
  }

  async direct(servers: Servers, signal: AbortSignal): Promise<Connection[]> {
    return parseSockets(await this.#sockets([], servers, signal));
  }

  /** Does nothing on a kernel without `CONFIG_INET_DIAG_DESTROY`. */
  async abort(servers: Servers, signal: AbortSignal): Promise<void> {
    await this.#sockets(["--kill"], servers, signal);
  }

  tickle(connections: readonly Connection[]): void {
    sendTickles(connections);
  }

  /** Runs `ss` on the machine and in each container of the networks. */
  async #sockets(
    flags: readonly string[],
    { addresses, networks }: Servers,
    signal: AbortSignal,
  ): Promise<string> {
    let output = "";
    for (const pid of [Deno.pid, ...await this.#containerPids(networks, signal)]) {
      for (let i = 0; i < addresses.length; i += ADDRESSES_PER_RUN) {
        const filter = addresses.slice(i, i + ADDRESSES_PER_RUN).map((one) => `dst ${one}`);
        const ss = ["ss", "-Htn", ...flags, ...WAITING, `( ${filter.join(" or ")} )`];
        // Ignore a failure: the container may have ended.
        output += (await runTool(["nsenter", "-t", `${pid}`, "-n", ...ss], signal)).stdout;
      }
    }
    return output;
  }

  async #containerPids(networks: readonly string[], signal: AbortSignal): Promise<number[]> {
    if (networks.length === 0) return [];
    const query = { all: false, filters: { network: [...networks] } };
    const pids: number[] = [];
    for (const { Id } of await listContainers(this.#engine, query, signal)) {
      const found = await engineGet<Inspection>(this.#engine, `/containers/${Id}/json`, signal)
        .catch(() => undefined);
      if (found?.State.Pid) pids.push(found.State.Pid);
    }
    return pids;
  }
}

/** A packet that cannot be sent counts as lost. @throws FleetError unavailable */
function sendTickles(connections: readonly Connection[]): void {
  const libc = Deno.dlopen("libc.so.6", {
    socket: { parameters: ["i32", "i32", "i32"], result: "i32" },
    sendto: { parameters: ["i32", "buffer", "usize", "i32", "buffer", "u32"], result: "isize" },
    close: { parameters: ["i32"], result: "i32" },
  });
  try {
    const socket = libc.symbols.socket(AF_INET, SOCKET_TYPE, IPPROTO_RAW);
    if (socket < 0) {
      throw new FleetError("unavailable", "the agent has no raw socket: give it CAP_NET_RAW");
    }
    const sockaddr = new Uint8Array(16).fill(AF_INET, 0, 1);
    for (const connection of connections) {
      const packet = ticklePacket(connection);
      sockaddr.set(addressBytes(connection.client), 4);
      libc.symbols.sendto(socket, packet, BigInt(packet.length), 0, sockaddr, sockaddr.length);
    }
    libc.symbols.close(socket);
  } finally {
    libc.close();
  }
}
