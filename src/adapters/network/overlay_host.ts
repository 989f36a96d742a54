import { FleetError, kindOf, messageOf, withCause } from "../../base/errors.ts";
import type { IpvsService } from "../../core/network/balancing/ipvs.ts";
import type { DesiredNetwork } from "../../core/network/desired_network.ts";
import { TABLE } from "../../core/network/nftables/table.ts";
import type { EngineNetwork, ObservedState } from "../../core/network/observed.ts";
import type { Operation } from "../../core/network/operations.ts";
import {
  type IPAMConfig,
  NETWORK_LABEL,
  OPTION,
  type ShownNetwork,
} from "../../model/networks/network.ts";
import { type EngineApi, engineCall, engineGet } from "../docker/engine.ts";
import { EngineError } from "../docker/engine_error.ts";
import { taskPorts } from "../docker/host_ports.ts";
import { closeEchoes } from "../health/paths.ts";
import { refreshOpenings } from "../wireguard/firewall.ts";
import { portUsers, type UsedPort } from "../host/port_users.ts";
import type { Flow } from "../../core/network/balancing/stale_flows.ts";
import { forgetFlows, listFlows } from "./conntrack.ts";
import { observeEngineFirewall, repairForwarding } from "./engine_firewall.ts";
import { EspHost } from "./esp_host.ts";
import type { IpvsHost } from "./ipvs_host.ts";
import { parseAddresses, parseForwarding, parseLinks, parseNeighbours } from "./parse.ts";
import { batchFailures, batchLines, explain, isDoneAlready } from "./render.ts";
import { answers } from "./answers.ts";
import { ensureGuards, ensureMeshOpen } from "./machine_firewall.ts";
import type {
  FirewallListing,
  Guarded,
  NodePorts,
} from "../../core/network/firewall/guard_plan.ts";
import { followEvents } from "../docker/event_stream.ts";
import { mtuAt } from "./overlay_support.ts";
import { maybeMergePackets } from "./merged_packets.ts";
import { mustRun, runTool } from "./run_tool.ts";
import { restoreBridge } from "./restore_bridge.ts";
import { BLOCK_LENGTH, ipv6For } from "../../model/networks/ipv6_addresses.ts";
import { LAN_DRIVERS } from "../../model/networks/node_networks.ts";
import type { OwnRoutes } from "../../model/networks/hidden_routes.ts";
import { ownRoutes } from "./own_routes.ts";
import { announceAddresses } from "./announce.ts";

const BRIDGE_NAME = "com.docker.network.bridge.name";
const GATEWAY_MODE = "com.docker.network.bridge.gateway_mode_ipv4";
/**
 * The gateway mode that opens a network to packets from outside the node. It is needed when the
 * engine's firewall uses nftables.
 */
const OPEN_MODE = "nat-unprotected";

export interface Failure {
  readonly operation: Operation;
  readonly reason: string;
}

/**
 * The overlay networks of this machine: engine networks, links, forwarding entries and nftables.
 */
export class OverlayHost {
  readonly #engine: EngineApi;
  readonly #ipvs: IpvsHost;
  readonly #esp: EspHost;
  readonly #isMesh: (port: number) => boolean;
  #forgetsSoon = false;
  #engineFilters = false;

  /**
   * @param isMesh returns true for a TCP port on which the agent itself listens, either for the
   * routing mesh or for DNS
   */
  constructor(
    engine: EngineApi,
    ipvs: IpvsHost,
    isMesh: (port: number) => boolean = () => false,
    esp: EspHost = new EspHost(),
  ) {
    this.#esp = esp;
    this.#engine = engine;
    this.#isMesh = isMesh;
    this.#ipvs = ipvs;
  }

  /**
   * Reads the whole state of the networks from the engine and the kernel. If this node is leaving
   * the cluster (`leaving`), missing IPVS support is not an error.
   * @throws FleetError unavailable if the engine or a required tool is missing
   */
  async observe(signal: AbortSignal, leaving = false): Promise<ObservedState> {
    const readDevices = async () => ({
      ...parseLinks(await this.#show(["ip", "-j", "-d", "link", "show"], signal)),
      addresses: parseAddresses(await this.#show(["ip", "-j", "-4", "addr", "show"], signal)),
      neighbours: parseNeighbours(
        await this.#show(["ip", "-j", "neigh", "show", "nud", "permanent"], signal),
      ),
      forwarding: parseForwarding(await this.#show(["bridge", "-j", "fdb", "show"], signal)),
    });
    const readRules = async () => ({
      ruleset: await this.listRules([["list", "table", "ip", TABLE]], signal),
      ipvs: await this.#ipvs.observe(signal).catch((error: unknown) => {
        if (!leaving) throw error;
      }),
      tables: await runTool(["nft", "list", "tables"], signal),
    });
    // Two programs run at a time. On a slow machine, more would delay the probes of other nodes.
    const [devices, { ruleset, ipvs, tables }, networks] = await Promise.all([
      readDevices(),
      readRules(),
      engineGet<ShownNetwork[]>(this.#engine, "/networks", signal),
    ]);
    const firewall = await observeEngineFirewall(networks, tables.stdout, signal, leaving);
    this.#engineFilters = firewall.usesNftables;
    // The next audit tries again, and the loss of the engine's rules is reported anyway.
    await repairForwarding(firewall, signal).catch(() => signal.throwIfAborted());
    // A leftover table of this name forwards frames past the bridges. Each audit tries again.
    if (tables.stdout.split("\n").includes(`table netdev ${TABLE}`)) {
      await runTool(["nft", "delete", "table", "netdev", TABLE], signal);
    }
    const ours = networks.filter(({ Labels, Driver = "" }) =>
      Labels?.[NETWORK_LABEL] !== undefined && !LAN_DRIVERS.includes(Driver)
    );
    return {
      ...devices,
      ruleset,
      hasIpv6Rules: tables.stdout.split("\n").includes(`table ip6 ${TABLE}`),
      ...(ipvs ? { ipvs } : {}),
      engineNetworks: ours.map(engineNetwork).map((network) =>
        firewall.lost?.masquerading.includes(network.bridge)
          ? { ...network, routed: true }
          : network
      ),
      ...(firewall.lost ? { engineRulesGone: true } : {}),
      engineFilters: this.#engineFilters,
      foreignNames: new Set(
        networks.filter((network) => !ours.includes(network)).map(({ Name }) => Name),
      ),
    };
  }

  /**
   * Executes the operations in order; a failed operation does not stop the others. Consecutive
   * operations that do not involve the engine form a batch, in which all `ip` commands run before
   * all `bridge` commands.
   * @throws FleetError unavailable if the engine or a required tool is missing
   */
  async execute(operations: readonly Operation[], signal: AbortSignal): Promise<Failure[]> {
    const failures: Failure[] = [];
    let batch: Operation[] = [];
    for (const operation of operations) {
      if (batchLines(operation).length > 0) {
        batch.push(operation);
        continue;
      }
      failures.push(...await this.#batch(batch, signal));
      batch = [];
      try {
        await this.#engineOperation(operation, signal);
      } catch (error) {
        signal.throwIfAborted();
        if (error instanceof FleetError && error.kind === "unavailable") throw error;
        failures.push({ operation, reason: messageOf(error) });
      }
    }
    failures.push(...await this.#batch(batch, signal));
    return failures;
  }

  /**
   * Sets up encryption between nodes for the networks that have encryption enabled. Returns the
   * number of changes that it made.
   */
  async applyEncryption(
    networks: readonly DesiredNetwork[],
    signal: AbortSignal,
  ): Promise<number> {
    return await this.#esp.apply(networks, signal);
  }

  /** Applies the script that shortens conntrack's timeouts; false when `nft` refuses it. */
  async shortenMemory(script: string, signal: AbortSignal): Promise<boolean> {
    this.#forgetsSoon = (await runTool(["nft", "-f", "-"], signal, script)).success;
    return this.#forgetsSoon;
  }

  /**
   * True if conntrack still has an entry for a TCP connection to any of the addresses. Always false
   * unless {@link shortenMemory} has succeeded: with the default timeouts, the caller would wait
   * too long for the entries to expire.
   */
  async remembers(addresses: readonly string[], signal: AbortSignal): Promise<boolean> {
    if (!this.#forgetsSoon) return false;
    for (const address of addresses) {
      const { stdout } = await runTool(["conntrack", "-L", "-p", "tcp", "-r", address], signal);
      if (stdout.trim() !== "") return true;
    }
    return false;
  }

  flows(signal: AbortSignal): Promise<Flow[]> {
    return listFlows(signal);
  }

  forget(flows: readonly Flow[], signal: AbortSignal): Promise<void> {
    return forgetFlows(flows, signal);
  }

  /** The programs that listen at these ports on this machine, by `protocol/port`. */
  portUsers(ports: readonly UsedPort[]): Promise<Map<string, string>> {
    return portUsers(ports, this.#isMesh);
  }

  /** Ports that tasks publish on this machine in host mode, by `protocol/port`. */
  taskPorts(signal: AbortSignal): Promise<ReadonlySet<string>> {
    return taskPorts(this.#engine, signal);
  }

  /** Applies changes to the rules atomically. */
  async patchRuleset(script: string, signal: AbortSignal): Promise<void> {
    const { success, stderr } = await runTool(["nft", "-f", "-"], signal, script);
    if (!success) {
      throw new FleetError("internal", withCause("nft refused the rules", stderr.trim()));
    }
  }

  /** Sets fleet's IPVS services to this list, without touching the services of other programs. */
  async applyIpvs(services: readonly IpvsService[], signal: AbortSignal): Promise<void> {
    await this.#ipvs.apply(services, signal);
  }

  /** The output of `nft` for each of these argument lists; empty for missing rules. */
  async listRules(listings: readonly (readonly string[])[], signal: AbortSignal): Promise<string> {
    let listed = "";
    try {
      for (const what of listings) listed += (await runTool(["nft", ...what], signal)).stdout;
    } catch (error) {
      // Rules that take too long to list must not keep new ones from being written.
      if (kindOf(error) === "timeout" && !signal.aborted) return "";
      throw error;
    }
    return listed;
  }

  /**
   * Lets packets from outside and from other bridges reach `bridge`, the bridge of the ingress
   * network, which the engine would drop. Also lets containers reach the name server.
   * @throws FleetError when iptables rejects a rule, or would drop packets that the engine accepts
   */
  async openMesh(
    bridge: string | undefined,
    patterns: readonly string[],
    signal: AbortSignal,
  ): Promise<void> {
    if (bridge !== undefined) await admitLoopback(bridge);
    await ensureMeshOpen({ bridge, patterns, engineFilters: this.#engineFilters }, signal);
  }

  async sealBridge(bridge: string): Promise<void> {
    await admitLoopback(bridge);
    try {
      // A container that turns IPv6 on would reach the host at the bridge's link-local address.
      await Deno.writeTextFile(`/proc/sys/net/ipv6/conf/${bridge}/disable_ipv6`, "1");
    } catch (error) {
      // The kernel has no IPv6.
      if (!(error instanceof Deno.errors.NotFound)) throw error;
    }
  }

  guardPorts(ports: NodePorts, signal: AbortSignal, recent?: FirewallListing): Promise<Guarded> {
    return ensureGuards(ports, signal, recent);
  }

  /** The engine inserts its rules above fleet's when it starts, and for each new network. */
  watchEngineRules(changed: () => void, signal: AbortSignal): Promise<void> {
    const listener = { onEvent: changed, onOpen: changed, onGap: () => {} };
    return followEvents(this.#engine, { type: ["network"], event: ["create"] }, listener, signal);
  }

  ownRoutes(signal: AbortSignal): Promise<OwnRoutes> {
    return ownRoutes(signal);
  }

  /** The MTU of the interface that has `address`, this node's data path address. */
  async dataPathMtu(address: string, signal: AbortSignal): Promise<number> {
    return mtuAt(address, await this.#show(["ip", "-j", "addr", "show"], signal));
  }

  /**
   * Sends a UDP query from the local address `from` to the name server at `to`. Returns true if the
   * server answers.
   */
  answers(from: string, to: string, signal: AbortSignal): Promise<boolean> {
    return answers(from, to, signal);
  }

  /** Whether transmit checksum offload is enabled on the device. */
  async leavesChecksums(device: string, signal: AbortSignal): Promise<boolean> {
    const shown = await runTool(["ethtool", "-k", device], signal);
    return !/^tx-checksumming: off/m.test(shown.stdout);
  }

  async leaveChecksums(device: string, leave: boolean, signal: AbortSignal): Promise<void> {
    const { success, stderr } = await runTool(
      ["ethtool", "-K", device, "tx", leave ? "on" : "off"],
      signal,
    );
    if (!success) throw new FleetError("internal", `ethtool -K ${device} tx: ${stderr.trim()}`);
  }

  async #show(argv: readonly string[], signal: AbortSignal): Promise<string> {
    return await mustRun(argv, signal);
  }

  async #batch(operations: readonly Operation[], signal: AbortSignal): Promise<Failure[]> {
    for (const one of operations) if (one.op === "add-vxlan") closeEchoes(one.spec.port);
    const lines = operations.flatMap(batchLines);
    const failures: Failure[] = [];
    for (const tool of ["ip", "bridge"] as const) {
      const own = lines.filter((line) => line.tool === tool);
      if (own.length === 0) continue;
      const script = own.map(({ line }) => line).join("\n") + "\n";
      const { success, stderr } = await runTool([tool, "-force", "-batch", "-"], signal, script);
      if (success) continue;
      for (const [number, said] of batchFailures(stderr)) {
        const line = own[number - 1];
        if (!line || isDoneAlready(line.operation, said)) continue;
        failures.push({ operation: line.operation, reason: explain(line.operation, said) });
      }
    }
    await announceAddresses(operations, signal);
    if (operations.some(({ op }) => op === "add-vxlan")) await refreshOpenings();
    for (const one of operations) {
      if (one.op === "add-vxlan") maybeMergePackets(one.spec.vxlan, one.spec.local);
    }
    return failures;
  }

  async #engineOperation(operation: Operation, signal: AbortSignal): Promise<void> {
    if (operation.op === "create-engine-network") {
      await engineCall(this.#engine, "POST", "/networks/create", {
        body: engineRequest(operation.spec, operation.open === true),
        signal,
      });
    } else if (operation.op === "remove-engine-network") {
      try {
        await engineCall(this.#engine, "DELETE", `/networks/${operation.engineId}`, { signal });
      } catch (error) {
        if (!(error instanceof EngineError)) throw error;
        if (error.status === 404) return;
        if (operation.network === undefined || !/active endpoints/.test(error.message)) throw error;
        throw new Error(
          `the engine's network has to be recreated, but containers are using it: disconnect your own (docker network disconnect ${operation.name} CONTAINER), or drain this node once (fleet node drain)`,
        );
      }
    } else if (operation.op === "restore-bridge") {
      await restoreBridge(this.#engine, operation.spec, operation.engineId, signal);
    }
  }
}

function engineNetwork({ Id, Name, Labels, Options, IPAM }: ShownNetwork): EngineNetwork {
  const config = IPAM?.Config?.find(({ Subnet }) => !Subnet?.includes(":"));
  return {
    engineId: Id,
    name: Name,
    id: Labels?.[NETWORK_LABEL] ?? "",
    bridge: Options?.[BRIDGE_NAME] ?? "",
    subnet: config?.Subnet ?? "",
    gateway: config?.Gateway ?? "",
    open: Options?.[GATEWAY_MODE] === OPEN_MODE,
    routed: Options?.[GATEWAY_MODE] === "routed",
  };
}

/**
 * Lets the node reach its published ports at 127.0.0.1. Without this setting, the kernel does not
 * send packets from 127.0.0.1 to the bridge.
 */
function admitLoopback(bridge: string): Promise<void> {
  return Deno.writeTextFile(`/proc/sys/net/ipv4/conf/${bridge}/route_localnet`, "1");
}

/**
 * The request that makes the engine create a network's bridge, with this node's address as the
 * gateway. It explicitly sets every option that the engine's `default-network-opts` could change.
 * Engines ignore options that they do not know.
 */
function engineRequest(network: DesiredNetwork, open: boolean): Record<string, unknown> {
  return {
    Name: network.name,
    Driver: "bridge",
    CheckDuplicate: true,
    EnableIPv6: network.subnet6 !== undefined,
    IPAM: {
      Driver: "default",
      Config: engineSubnets(network),
    },
    Options: {
      [BRIDGE_NAME]: network.bridge,
      [OPTION.mtu]: String(network.mtu),
      "com.docker.network.bridge.enable_ip_masquerade": String(!network.internal),
      "com.docker.network.bridge.enable_icc": "true",
      "com.docker.network.bridge.inhibit_ipv4": "false",
      [GATEWAY_MODE]: open ? OPEN_MODE : "nat",
    },
    Labels: { [NETWORK_LABEL]: network.id },
  };
}

/**
 * Confines the engine's own choice of addresses to this node's range, because it does not know the
 * addresses on other nodes. Without a range, it gets only the address that is taken by the node.
 */
function engineSubnets({ subnet, subnet6, gateway, engineRange }: DesiredNetwork): IPAMConfig[] {
  const four = { Subnet: subnet, Gateway: gateway, IPRange: engineRange ?? `${gateway}/32` };
  if (!subnet6) return [four];
  const Gateway = ipv6For(gateway, subnet, subnet6);
  return [four, { Subnet: subnet6, Gateway, IPRange: `${Gateway}/${BLOCK_LENGTH}` }];
}
