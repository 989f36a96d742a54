import { FleetError, messageOf, withCause } from "../../base/errors.ts";
import { MissingProgram } from "../../base/installed.ts";
import type { Logger } from "../../base/log.ts";
import type { MeshKind } from "../../core/network/balancing/balancer.ts";
import {
  ipvsLine,
  type IpvsService,
  parseIpvs,
  planIpvs,
} from "../../core/network/balancing/ipvs.ts";
import { runTool } from "./run_tool.ts";

const NO_TOOL =
  "the mesh needs the program ipvsadm for IPVS: install the package ipvsadm, or start the agent with --mesh-backend nftables";
const NO_MODULE =
  "the kernel has no IPVS: load the modules ip_vs and ip_vs_rr (modprobe -a ip_vs ip_vs_rr), or start the agent with --mesh-backend nftables";

/**
 * The IPVS sysctls for this network namespace:
 * - `conntrack` gives IPVS connections a conntrack entry, so that their source addresses can be
 *   translated.
 * - `expire_nodest_conn` ends a connection to a removed task at its next packet.
 * - `expire_quiescent_template` stops sending a sticky client to a task whose weight is 0.
 * - `conn_reuse_mode` balances a reused client port as a new connection. It is off before Linux
 *   5.9, as in kube-proxy: combined with conntrack, it would drop the first packet of the new
 *   connection, and the client would wait a second (moby#35082).
 *
 * @param release of the kernel, as `uname -r` prints it
 */
export function ipvsSettings(release: string): Readonly<Record<string, string>> {
  const [major = 0, minor = 0] = release.split(".").map((part) => parseInt(part) || 0);
  return {
    conntrack: "1",
    expire_nodest_conn: "1",
    expire_quiescent_template: "1",
    conn_reuse_mode: major > 5 || (major === 5 && minor >= 9) ? "1" : "0",
  };
}
/**
 * IPVS timeouts for idle TCP connections, in seconds:
 * - `kernels` is the kernel's default of 15 minutes. With this value, idle connections hang or are
 *   reset, especially in database pools (moby#31208).
 * - `ours` is fleet's setting, which equals conntrack's timeout.
 */
const IDLE_S = { kernels: 900, ours: 432_000 };
const SETTINGS_FOLDER = "/proc/sys/net/ipv4/vs";
/** Maximum attempts to bring the kernel to the desired state, before `apply` throws. */
const MAX_ATTEMPTS = 3;

export interface IpvsHostOptions {
  /** `auto` uses IPVS if the kernel has it and its tool is installed. */
  readonly backend: "auto" | MeshKind;
  readonly logger: Logger;
  /** Folder of the kernel's IPVS settings. */
  readonly settings?: string;
}

/** Manages this machine's IPVS through `ipvsadm`, and decides whether to use IPVS at all. */
export class IpvsHost {
  readonly #options: IpvsHostOptions;
  #told: string | undefined;
  /** What the kernel has, as far as is known. Undefined during a change, and after a failed one. */
  #known: readonly IpvsService[] | undefined;

  constructor(options: IpvsHostOptions) {
    this.#options = options;
  }

  /**
   * Applies fleet's IPVS settings and returns the kernel's IPVS services; undefined when nftables
   * does the load balancing instead.
   * @throws FleetError unavailable when IPVS is required and missing
   */
  async observe(signal: AbortSignal): Promise<IpvsService[] | undefined> {
    const { backend } = this.#options;
    if (backend === "nftables") {
      if (this.#told === undefined) await this.#clean(signal);
      return this.#use("nftables", "set by --mesh-backend");
    }
    try {
      const known = this.#known;
      const services = await this.#list(signal);
      // A change that ran meanwhile is newer than the listing.
      if (known && known === this.#known) this.#known = services;
      await prepare(this.#options.settings ?? SETTINGS_FOLDER);
      await keepIdleConnections(signal);
      this.#use("ipvs", "the kernel has IPVS");
      return services;
    } catch (error) {
      signal.throwIfAborted();
      if (backend === "ipvs") throw error;
      return this.#use("nftables", messageOf(error));
    }
  }

  /**
   * Updates the kernel's IPVS services to match `desired`, without touching the services of other
   * programs. Only after a failure, it reads the services and makes the remaining changes.
   * @throws FleetError internal, with the error from `ipvsadm`, when differences remain
   */
  async apply(desired: readonly IpvsService[], signal: AbortSignal): Promise<void> {
    let observed = this.#known;
    this.#known = undefined;
    let reason = "";
    for (let attempt = 0;; attempt++) {
      const lines = planIpvs(desired, observed ?? await this.#list(signal)).map(ipvsLine);
      if (lines.length === 0) break;
      if (attempt === MAX_ATTEMPTS) throw new FleetError("internal", `ipvsadm -R: ${reason}`);
      const { success, stderr } = await runTool(["ipvsadm", "-R"], signal, lines.join("\n") + "\n");
      // Its exit code is only about the last line.
      if (success && stderr === "") break;
      observed = undefined;
      reason = stderr.trim().split("\n")[0] ||
        `${lines.length} differences remain, such as ${lines[0]}`;
    }
    this.#known = [...desired];
  }

  /** Removes any IPVS services that an earlier run of the agent left behind. */
  async #clean(signal: AbortSignal): Promise<void> {
    const loaded = await Deno.stat("/proc/net/ip_vs").then(() => true, () => false);
    if (loaded) await this.apply([], signal).catch(() => {});
  }

  async #list(signal: AbortSignal): Promise<IpvsService[]> {
    const first = await this.#save(signal);
    if (first.success) return parseIpvs(first.stdout);
    // The module may not be loaded, so load it and try again.
    await runTool(["modprobe", "-a", "ip_vs", "ip_vs_rr"], signal).catch(() => undefined);
    const { success, stdout } = await this.#save(signal);
    if (!success) throw new FleetError("unavailable", NO_MODULE);
    return parseIpvs(stdout);
  }

  async #save(signal: AbortSignal) {
    try {
      const output = await runTool(["ipvsadm", "-Sn"], signal);
      // If the IPVS kernel module is missing, some versions of `ipvsadm` print one of these errors
      // but still exit with success.
      const failed = /Can't initialize ipvs|Protocol not available/i.test(output.stderr);
      return { ...output, success: output.success && !failed };
    } catch (error) {
      if (error instanceof MissingProgram) throw new FleetError("unavailable", NO_TOOL);
      throw error;
    }
  }

  #use(kind: MeshKind, reason: string): undefined {
    if (this.#told !== kind) {
      this.#options.logger.log("info", `published ports are balanced by ${kind}`, { reason });
    }
    this.#told = kind;
    return undefined;
  }
}

async function prepare(folder: string): Promise<void> {
  for (const [name, value] of Object.entries(ipvsSettings(Deno.osRelease()))) {
    const path = `${folder}/${name}`;
    try {
      const text = await Deno.readTextFile(path);
      if (text.trim() !== value) await Deno.writeTextFile(path, value);
    } catch (error) {
      // Older kernels lack some of these settings; only conntrack is indispensable.
      if (name === "conntrack") {
        throw new FleetError("unavailable", withCause(`IPVS without ${path}`, error));
      }
    }
  }
}

/**
 * Sets the IPVS timeout for idle connections to fleet's value, but only if the timeout is still at
 * the kernel's default.
 */
async function keepIdleConnections(signal: AbortSignal): Promise<void> {
  const { stdout } = await runTool(["ipvsadm", "-l", "--timeout"], signal);
  if (Number(/\): (\d+) /.exec(stdout)?.[1]) !== IDLE_S.kernels) return;
  // `--set` also takes the TCP FIN and UDP timeouts. A value of 0 leaves them unchanged.
  await runTool(["ipvsadm", "--set", String(IDLE_S.ours), "0", "0"], signal);
}
