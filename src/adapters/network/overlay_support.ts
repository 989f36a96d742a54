import { inRange } from "../../base/address_range.ts";
import type { Clock } from "../../base/clock.ts";
import { FleetError, messageOf, withCause } from "../../base/errors.ts";
import type { OverlaySupport } from "../../model/nodes/node.ts";
import type { EspHost } from "./esp_host.ts";
import { interfaceOf, parseLinks, parseNeighbourhood, parseRoutes } from "./parse.ts";
import { NO_VXLAN } from "./render.ts";
import { runTool } from "./run_tool.ts";
import { textOrEmpty } from "../host/maybe_file.ts";
import { parseNameservers } from "../dns/default_resolvers.ts";

/**
 * The machine's resolver configuration, and the files in which systemd-resolved and NetworkManager
 * list their upstream name servers.
 */
const RESOLVER_FILES = [
  "/etc/resolv.conf",
  "/run/systemd/resolve/resolv.conf",
  "/run/NetworkManager/no-stub-resolv.conf",
];

/**
 * The maximum number of subnets that a node reports to the managers. The same limit applies to the
 * routes that it reports. In practice, nodes stay below the limit.
 */
const MAX_SUBNETS = 64;
/**
 * Arguments of `ip` that create a VXLAN device, to check whether the kernel supports VXLAN. The
 * device is deleted at once. It has the highest possible VNI, which no network uses.
 */
const PROBE = ["link", "add", "fl-probe", "type", "vxlan", "id", "16777215", "dstport", "0"];
/** A cached result expires after this time, even if the machine seems unchanged. */
const MAX_AGE_MS = 5 * 60_000;

interface Checked {
  readonly support: OverlaySupport;
  readonly machine: string;
  readonly atMs: number;
}

/** Checks what this machine supports for overlay networks. */
export class OverlaySupportCheck {
  readonly #esp: EspHost;
  readonly #clock: Clock;
  readonly #run: typeof runTool;
  readonly #machineState: () => string;
  #last: Checked | undefined;

  /** @param machineState returns a fingerprint of the machine state that a check depends on */
  constructor(
    esp: EspHost,
    clock: Clock,
    run: typeof runTool = runTool,
    machineState: () => string = networkAndModules,
  ) {
    this.#esp = esp;
    this.#clock = clock;
    this.#run = run;
    this.#machineState = machineState;
  }

  /**
   * Returns the cached result of the last check. Checks again if that result is a failure or has
   * expired, or if the machine has changed. The cache is needed because a check starts up to nine
   * processes, too many to run for every report of an idle node.
   */
  async recent(dataPathAddr: string, signal: AbortSignal): Promise<OverlaySupport> {
    const last = this.#last;
    const isValid = last?.support.Addr === dataPathAddr && last.support.Problem === undefined &&
      this.#clock.monotonic() - last.atMs < MAX_AGE_MS && last.machine === this.#machineState();
    return isValid ? last.support : await this.check(dataPathAddr, signal);
  }

  /** Runs all checks now, bypassing the cache. A failure is returned in the `Problem` field. */
  async check(dataPathAddr: string, signal: AbortSignal): Promise<OverlaySupport> {
    const [machine, atMs] = [this.#machineState(), this.#clock.monotonic()];
    const support = await this.#check(dataPathAddr, signal);
    this.#last = { support, machine, atMs };
    return support;
  }

  async #check(dataPathAddr: string, signal: AbortSignal): Promise<OverlaySupport> {
    try {
      await this.#probe(signal);
      const addresses = await this.#show(["ip", "-j", "addr", "show"], signal);
      mtuAt(dataPathAddr, addresses);
      const routes = await this.#show(["ip", "-j", "-4", "route", "show"], signal);
      const { own, routed } = parseRoutes(routes);
      const single = parseNeighbourhood(addresses, routes)
        .filter((address) => !own.some((subnet) => inRange(address.slice(0, -3), subnet)));
      const Interfaces = machineInterfaces();
      const Resolvers = machineResolvers();
      const EncryptionProblem = await this.#esp.problem(signal);
      return {
        Addr: dataPathAddr,
        ...(EncryptionProblem === undefined ? {} : { EncryptionProblem }),
        Subnets: [...own, ...single].slice(0, MAX_SUBNETS),
        ...(Interfaces.length <= MAX_SUBNETS ? { Interfaces } : {}),
        ...(Resolvers.length > 0 ? { Resolvers } : {}),
        ...(routed.length > 0 ? { Routes: routed.slice(0, MAX_SUBNETS) } : {}),
      };
    } catch (error) {
      signal.throwIfAborted();
      return { Addr: dataPathAddr, Problem: messageOf(error) };
    }
  }

  async #probe(signal: AbortSignal): Promise<void> {
    const { success } = await this.#run(["nft", "-j", "list", "tables"], signal);
    if (!success) {
      throw new FleetError("unavailable", "nftables does not work here: nft list tables fails");
    }
    const { links } = parseLinks(await this.#show(["ip", "-j", "-d", "link", "show"], signal));
    // An existing VXLAN device proves that the kernel supports VXLAN.
    if ([...links.values()].some(({ vxlan }) => vxlan)) return;
    const made = await this.#run(["ip", ...PROBE], signal);
    await this.#run(["ip", "link", "del", "fl-probe"], signal);
    if (made.success || /File exists/.test(made.stderr)) return;
    const unknown = /not supported|Unknown device type/.test(made.stderr);
    throw new FleetError(
      "unavailable",
      unknown ? NO_VXLAN : withCause("cannot create a VXLAN device", made.stderr.trim()),
    );
  }

  async #show(argv: readonly string[], signal: AbortSignal): Promise<string> {
    const { success, stdout, stderr } = await this.#run(argv, signal);
    if (!success) throw new FleetError("internal", `${argv.join(" ")}: ${stderr.trim()}`);
    return stdout;
  }
}

/**
 * Finds the MTU of the interface that has `address`, this node's data path address. `addresses` is
 * the output of `ip -j addr show`.
 * @throws FleetError unavailable when no interface has the address
 */
export function mtuAt(address: string, addresses: string): number {
  const found = interfaceOf(addresses, address);
  if (found) return found.mtu;
  throw new FleetError(
    "unavailable",
    `no interface of this node has the data path's address ${address}: restore it, or run fleet address NEW-ADDRESS`,
  );
}

/**
 * Reads this machine's addresses, routes, name servers and loaded kernel modules, without spawning
 * a process.
 */
function networkAndModules(): string {
  const modules = textOrEmpty("/proc/modules").replace(/ .*/g, "");
  return [
    textOrEmpty("/proc/net/fib_trie"),
    textOrEmpty("/proc/net/route"),
    machineResolvers(),
    modules,
  ].join();
}

/** The machine's interfaces, without those that come and go with containers and their networks. */
function machineInterfaces(): string[] {
  const names = Deno.readTextFileSync("/proc/self/net/dev").match(/[^\s:]+(?=:)/g) ?? [];
  return names.filter((name) => !/^(veth[\da-f]{7}$|flx?-|br-[\da-f]{12}$)/.test(name)).sort();
}

/**
 * The sorted IPv4 addresses of the name servers that this machine uses, excluding loopback
 * addresses.
 */
function machineResolvers(files: readonly string[] = RESOLVER_FILES): string[] {
  const found = new Set<string>();
  for (const file of files) {
    // Most machines lack some of these files.
    for (const address of parseNameservers(textOrEmpty(file))) {
      if (!address.includes(":") && !address.startsWith("127.")) found.add(address);
    }
  }
  return [...found].sort();
}
