import type { AgentOptions } from "../model/cluster/agent_options.ts";
import type { Logger } from "../base/log.ts";
import type { AgentHost } from "../roles/node/node_options.ts";
import { NameThread } from "../adapters/dns/name_thread.ts";
import { asksHostsInside, type Engine } from "../adapters/docker/engine.ts";
import { realClock } from "../adapters/host/real_clock.ts";
import { IpvsHost } from "../adapters/network/ipvs_host.ts";
import { KernelChanges } from "../adapters/network/kernel_changes.ts";
import { KernelConnections } from "../adapters/network/connection_host.ts";
import { KernelProbes } from "../adapters/network/kernel_probes.ts";
import { BridgePortHost } from "../adapters/network/bridge_port_host.ts";
import { HardwareAddressHost } from "../adapters/network/hardware_addresses.ts";
import { OverlayHost } from "../adapters/network/overlay_host.ts";
import { OverlaySupportCheck } from "../adapters/network/overlay_support.ts";
import { EspHost } from "../adapters/network/esp_host.ts";
import { DatagramRelay } from "../adapters/network/datagram_relay.ts";
import { EngineProxy } from "../adapters/network/engine_proxy.ts";
import { PortRelay } from "../adapters/network/port_relay.ts";
import { NAME_SOCKET_PORT } from "../model/networks/network.ts";
import { NetworkSync, type NetworkSyncOptions } from "../roles/agent/network_sync.ts";
import { BridgePorts } from "../roles/agent/bridge_ports.ts";
import { HardwareAddresses } from "../roles/agent/hardware_addresses.ts";
import { ConnectionResets } from "../roles/agent/connection_resets.ts";
import { PeerWatch } from "../roles/agent/peer_watch.ts";
import { OffloadProbe } from "../roles/agent/offload_probe.ts";
import type { OverlaySupport } from "../model/nodes/node.ts";
import { engineNetworkNames } from "../adapters/docker/node_networks.ts";
import { ipv6Subnets } from "../adapters/network/ipv6_subnets.ts";
import { ownAddresses } from "../adapters/network/local_addresses.ts";
import { ClosingHost } from "../adapters/network/closing_host.ts";
import { ClosedApps } from "../roles/agent/closed_apps.ts";
import { PortLimits } from "../roles/agent/port_limits.ts";

/**
 * Creates the adapters that implement overlay networks on this machine, and wires them together.
 */
export function overlayNetworks(
  host: AgentHost,
  options: AgentOptions,
  engine: Engine,
  logger: Logger,
  others: NetworkSyncOptions["others"],
) {
  const names = new NameThread({
    logger,
    // No container asks while the engine is down, and the next pass asks the engine again.
    asksHostsInside: () => asksHostsInside(engine).catch(() => false),
  });
  const ipvs = new IpvsHost({ backend: options.meshBackend, logger });
  const relays = {
    tcp: new PortRelay({ logger }),
    udp: new DatagramRelay({ clock: realClock, logger }),
    sctp: new EngineProxy({ clock: realClock, logger }),
  };
  const esp = new EspHost();
  const machine = new OverlayHost(
    engine,
    ipvs,
    (port) => port === NAME_SOCKET_PORT || relays.tcp.listensAt(port),
    esp,
  );
  const check = new OverlaySupportCheck(esp, realClock);
  const peers = new PeerWatch({ probes: new KernelProbes(), clock: realClock, logger });
  const closing = new ClosingHost(engine);
  const sync = new NetworkSync({
    closedApps: new ClosedApps(closing, { clock: realClock, logger }),
    nodeId: host.nodeId,
    get dataPathAddr() {
      return host.dataPathAddr;
    },
    apiPort: host.apiPort,
    host: machine,
    names,
    relays,
    limits: new PortLimits(machine, () => host.publicSide()),
    paths: new OffloadProbe({ host: machine, clock: realClock, logger }),
    bridgePorts: new BridgePorts({ host: new BridgePortHost(engine), clock: realClock, logger }),
    hardware: new HardwareAddresses({
      host: new HardwareAddressHost(engine),
      clock: realClock,
      logger,
    }),
    others,
    peers,
    // This node's own rules would answer a knock at a task on the mesh's network.
    tasks: new PeerWatch({
      subject: "task",
      probes: new KernelProbes({ knocks: false }),
      clock: realClock,
      logger,
    }),
    resets: new ConnectionResets({
      nodeId: host.nodeId,
      host: new KernelConnections(engine),
      probes: new KernelProbes(),
      clock: realClock,
      logger,
    }),
    watchChanges: () => KernelChanges.watch(),
    clock: realClock,
    logger,
  });
  const withProblems = (support: OverlaySupport): OverlaySupport => {
    const { mesh } = sync.state();
    return {
      ...support,
      ...(host.publicDataAddr ? { PublicAddr: host.publicDataAddr } : {}),
      InternetAddrs: host.internetAddrs(),
      ...(mesh ? { Mesh: mesh } : {}),
      ...sync.blocked(),
      ...sync.described(support.Problem),
    };
  };
  return {
    sync,
    refusedNames: (service: string) => names.refusedNames(service),
    facts: () => ({ networks: sync.state(), dns: { ...names.stats } }),
    /**
     * Checks this machine's support for overlay networks without using a cached result. Used when a
     * user explicitly asks for the check.
     */
    support: async (signal: AbortSignal): Promise<OverlaySupport> =>
      withProblems(await check.check(host.dataPathAddr, signal)),
    /**
     * Like `support`, but may return a recently cached result. Used for the node's periodic
     * reports.
     */
    recentSupport: async (signal: AbortSignal): Promise<OverlaySupport> => ({
      ...withProblems(await check.recent(host.dataPathAddr, signal)),
      Subnets6: ipv6Subnets(),
      OwnAddrs: ownAddresses(Deno.networkInterfaces()),
      ClosesApps: await closing.canClose(signal),
      ...await engineNetworkNames(engine, signal),
    }),
    remembered: (addresses: readonly string[], signal: AbortSignal) =>
      machine.remembers(addresses, signal),
    close: async () => {
      await Promise.all(Object.values(relays).map((relay) => relay.close()));
      await names.close();
    },
  };
}
