import type { Clock } from "../../base/clock.ts";
import { messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import { relayedKey, type RelayedPort } from "../../core/network/relay/relayed_ports.ts";
import { localIpv6 } from "./local_addresses.ts";

const PROGRAM = "docker-proxy";
/**
 * Folders where distributions and Docker's packages install `docker-proxy`. PATH is searched, too,
 * but a system service's PATH may lack some of these folders.
 */
const FOLDERS = ["/usr/bin", "/usr/sbin", "/usr/local/bin", "/usr/libexec/docker"];
/**
 * `docker-proxy` forwards clients to this address, because every node serves its published ports on
 * the loopback address.
 */
const TARGET = "127.0.0.1";
/** Maximum number of concurrent processes; each port has its own process. */
const MAX_PROCESSES = 256;
/** Minimum time between two starts of the program for one port. */
const RESTART_MS = 5_000;
/** Maximum number of characters to keep from a process's output. */
const MAX_TOLD = 1_000;

/**
 * A shell script that runs its arguments as a program, and kills the program when the script's
 * stdin closes. The agent holds the other end of that pipe, so the program never outlives the
 * agent, even after a crash.
 *
 * The script ignores signals from a terminal or a service manager. It closes its own stdout, so
 * that the agent reads EOF when the program exits. `docker-proxy` writes its status to descriptor
 * 3: "0" if it is listening, or "1" and the reason if it is not.
 */
const HELD = `trap "" INT TERM HUP
"$@" 3>&1 2>&1 &
exec >&- 2>&-
read -r _
kill -9 $!
wait`;

export interface EngineProxyOptions {
  readonly clock: Pick<Clock, "monotonic">;
  readonly logger: Logger;
  /** The address to listen at; by default all IPv6 addresses of the machine. */
  readonly hostname?: string;
  /** Folders to look for the program in, for tests. */
  readonly folders?: readonly string[];
}

interface Process {
  readonly startedAt: number;
  readonly stop: AbortController;
  /**
   * The reason why the port is not being served, if any. A restarted process inherits the previous
   * process's error until it has finished starting.
   */
  problem: string | undefined;
  ended: boolean;
}

/**
 * Serves published ports over IPv6 with `docker-proxy`, the program that Docker Engine uses for its
 * own ports. `docker-proxy` also supports SCTP, for which Deno has no sockets. It forwards clients
 * to the same port of this node over IPv4. The kernel load-balances the IPv4 port, so the proxy
 * needs no restart when the tasks change.
 */
export class EngineProxy {
  readonly #options: EngineProxyOptions;
  readonly #processes = new Map<number, Process>();
  /**
   * For each published port, a promise that resolves when all of the port's processes have ended. A
   * new process for the port is started only after this promise has resolved.
   */
  readonly #work = new Map<number, Promise<void>>();

  constructor(options: EngineProxyOptions) {
    this.#options = options;
  }

  /**
   * Serves exactly these ports, without waiting for the processes to start or stop. Call this
   * regularly to restart processes that have exited. Returns an error message for each port that is
   * not served, keyed by `protocol/port`.
   */
  serve(ports: readonly RelayedPort[]): ReadonlyMap<string, string> {
    const problems = new Map<string, string>();
    const wanted = ports.length > 0 && this.#hasIpv6() ? ports : [];
    const published = new Set(wanted.map((port) => port.published));
    for (const [port, { stop }] of this.#processes) {
      if (published.has(port)) continue;
      this.#processes.delete(port);
      stop.abort();
    }
    for (const port of wanted) {
      const problem = this.#ensure(port);
      if (problem !== undefined) problems.set(relayedKey(port), problem);
    }
    return problems;
  }

  async close(): Promise<void> {
    this.serve([]);
    await Promise.all(this.#work.values());
  }

  #hasIpv6(): boolean {
    return this.#options.hostname !== undefined || localIpv6(Deno.networkInterfaces()).length > 0;
  }

  #ensure(port: RelayedPort): string | undefined {
    const now = this.#options.clock.monotonic();
    const known = this.#processes.get(port.published);
    if (known && !(known.ended && now - known.startedAt >= RESTART_MS)) return known.problem;
    if (!known && this.#processes.size >= MAX_PROCESSES) {
      return `the agent already runs ${MAX_PROCESSES} processes of ${PROGRAM}`;
    }
    const process: Process = {
      startedAt: now,
      stop: new AbortController(),
      problem: known?.problem,
      ended: false,
    };
    this.#processes.set(port.published, process);
    const before = this.#work.get(port.published);
    const work: Promise<void> = this.#run(port, process, before).finally(() => {
      if (this.#work.get(port.published) === work) this.#work.delete(port.published);
    });
    this.#work.set(port.published, work);
    return process.problem;
  }

  async #run(port: RelayedPort, process: Process, before?: Promise<void>): Promise<void> {
    try {
      await before;
      const program = await this.#find();
      if (!process.stop.signal.aborted) await this.#hold(program, port, process);
    } catch (error) {
      process.problem = messageOf(error);
    } finally {
      process.ended = true;
    }
    if (process.stop.signal.aborted) return;
    this.#options.logger.log("debug", `${PROGRAM} has ended`, {
      port: port.published,
      reason: process.problem ?? "",
    });
  }

  /** Starts the program, and resolves when it has ended. */
  async #hold(program: string, port: RelayedPort, process: Process): Promise<void> {
    const { hostname = "::" } = this.#options;
    const { signal } = process.stop;
    const child = new Deno.Command("sh", {
      args: [
        ...["-c", HELD, "sh", program, "-proto", port.protocol],
        ...["-host-ip", hostname, "-host-port", `${port.published}`],
        ...["-container-ip", TARGET, "-container-port", `${port.published}`],
      ],
      stdin: "piped",
      stdout: "piped",
      stderr: "null",
    }).spawn();
    const letGo = () => child.stdin.close().catch(() => {});
    const onAbort = () => void letGo();
    signal.addEventListener("abort", onAbort, { once: true });
    const reader = child.stdout.getReader();
    // Stop reading when the wrapper script exits. If the script was killed, `docker-proxy` may
    // still be running and keep the output pipe open.
    const watched = child.status.then(() => reader.cancel()).catch(() => {});
    try {
      const decoder = new TextDecoder();
      let told = "";
      for (;;) {
        const { value } = await reader.read();
        if (value === undefined) break;
        if (told.length < MAX_TOLD) told += decoder.decode(value, { stream: true });
        if (told.startsWith("0\n")) process.problem = undefined;
      }
      process.problem = reasonOf(told.slice(0, MAX_TOLD), port);
    } finally {
      signal.removeEventListener("abort", onAbort);
      await letGo();
      await watched;
    }
  }

  async #find(): Promise<string> {
    const folders = this.#options.folders ??
      [...new Set([...FOLDERS, ...(Deno.env.get("PATH") ?? "").split(":").filter(Boolean)])];
    for (const folder of folders) {
      const path = `${folder}/${PROGRAM}`;
      const found = await Deno.stat(path).catch(() => undefined);
      if (found?.isFile) return path;
    }
    throw new Error(
      `the engine's program ${PROGRAM} is not installed (looked for in ${folders.join(", ")})`,
    );
  }
}

/** Explains why a `docker-proxy` process exited, based on its output. */
function reasonOf(told: string, { protocol }: RelayedPort): string {
  if (told.startsWith("0\n")) return `${PROGRAM} has ended; it will be restarted`;
  const reason = told.replace(/^1\n/, "").trim().split("\n")[0] || `${PROGRAM} does not start`;
  // EPROTONOSUPPORT, ESOCKTNOSUPPORT or EAFNOSUPPORT: the protocol's kernel module is not loaded,
  // and the kernel does not load it by itself.
  return /not supported/.test(reason)
    ? `the kernel has no ${protocol.toUpperCase()} (${reason}): modprobe ${protocol}`
    : reason;
}
