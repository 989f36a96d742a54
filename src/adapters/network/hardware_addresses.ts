import { FleetError, withCause } from "../../base/errors.ts";
import { macOf } from "../../model/networks/network.ts";
import { listContainers } from "../docker/container_lists.ts";
import { type EngineApi, engineGet } from "../docker/engine.ts";
import { followEvents } from "../docker/event_stream.ts";
import { LABEL } from "../docker/labels.ts";
import { plainContainers } from "../docker/plain_containers.ts";
import { runTool } from "./run_tool.ts";
import type { IpForwarding, IpNeighbour } from "./parse.ts";
import type { LinkRow } from "./cables.ts";
import type { Inspection, ListedContainer } from "../docker/inspection.ts";

/** Events after which a container may have a MAC address that the engine chose. */
const CHANGES = { type: ["container", "network"], event: ["start", "connect"] };

/** With more corrected endpoints, a check lists all containers, and forgets those that are gone. */
const MAX_SEEN = 1_000;

export interface BridgedNetwork {
  readonly name: string;
  readonly bridge: string;
}

/** Error messages by the name of a network. */
type Problems = ReadonlyMap<string, string>;

/**
 * Corrects the MAC addresses of containers on this node. Other nodes derive a container's MAC
 * address from its IP address. Since version 28.0, the engine chooses a different MAC address in
 * two cases:
 * - The container is connected to a network after its creation. API versions before 1.54 then
 *   ignore the requested address.
 * - An old client creates the container.
 */
export class HardwareAddressHost {
  readonly #engine: EngineApi;
  /** Ids of endpoints with a corrected MAC address. The engine still reports their old address. */
  #seen = new Set<string>();
  /** The names of the networks of the last check. */
  #names: ReadonlySet<string> = new Set();
  /** Whether a task's container may have an address that no event has reported, or no check mended. */
  #doubtsTasks = true;

  constructor(engine: EngineApi) {
    this.#engine = engine;
  }

  /**
   * Gives running containers the MAC addresses that other nodes expect. Returns an error message
   * for each network where a correction failed, keyed by network name.
   * @param only the names of the networks to check, if not all
   */
  async mend(
    all: readonly BridgedNetwork[],
    signal: AbortSignal,
    only?: ReadonlySet<string>,
  ): Promise<Problems> {
    this.#names = new Set(all.map(({ name }) => name));
    const networks = all.filter(({ name }) => only?.has(name) ?? true);
    if (networks.length === 0) return new Map();
    try {
      const problems = only
        ? await this.#mendSome(networks, signal)
        : await this.#mendAll(networks, signal);
      this.#doubtsTasks ||= problems.size > 0;
      return problems;
    } catch (error) {
      this.#doubtsTasks = true;
      throw error;
    }
  }

  async #mendSome(networks: readonly BridgedNetwork[], signal: AbortSignal): Promise<Problems> {
    const filters = { network: networks.map(({ name }) => name) };
    const containers = await listContainers(this.#engine, { all: false, filters }, signal);
    return await this.#mendEach(containers, networks, new Set(), signal);
  }

  /** fleet creates a task's container with the right address, so it is listed only in doubt. */
  async #mendAll(networks: readonly BridgedNetwork[], signal: AbortSignal): Promise<Problems> {
    const strange = await strangeNeighbours(signal);
    if (!this.#doubtsTasks && strange.size === 0 && this.#seen.size <= MAX_SEEN) {
      const plain = await plainContainers(this.#engine, { all: false }, signal);
      return await this.#mendEach(plain, networks, strange, signal);
    }
    this.#doubtsTasks = false;
    const containers = await listContainers(this.#engine, { all: false }, signal);
    const endpoints = containers
      .flatMap(({ NetworkSettings }) => Object.values(NetworkSettings?.Networks ?? {}));
    this.#seen = this.#seen.intersection(new Set(endpoints.map(({ EndpointID }) => EndpointID)));
    return await this.#mendEach(containers, networks, strange, signal);
  }

  /** @param strange see {@link strangeNeighbours} */
  async #mendEach(
    containers: readonly ListedContainer[],
    networks: readonly BridgedNetwork[],
    strange: ReadonlySet<string>,
    signal: AbortSignal,
  ): Promise<Problems> {
    const problems = new Map<string, string>();
    for (const { Id, Names, NetworkSettings } of containers) {
      for (const { name, bridge } of networks) {
        const { EndpointID = "", IPAddress = "", MacAddress = "" } =
          NetworkSettings?.Networks?.[name] ?? {};
        if (IPAddress === "") continue;
        const isKnown = MacAddress === macOf(IPAddress) || this.#seen.has(EndpointID);
        if (isKnown && !strange.has(`${bridge} ${IPAddress}`)) continue;
        try {
          if (await this.#set(Id, IPAddress, bridge, signal)) this.#seen.add(EndpointID);
        } catch (error) {
          signal.throwIfAborted();
          const container = Names?.[0]?.slice(1) ?? Id;
          const mac = macOf(IPAddress);
          const failure =
            `other nodes cannot reach container ${container}, because its MAC address is not ${mac} and cannot be changed`;
          problems.set(name, withCause(failure, error));
        }
      }
    }
    return problems;
  }

  /** Calls `changed` when a container's MAC address may have changed, until `signal` is aborted. */
  async watch(changed: (network?: string) => void, signal: AbortSignal): Promise<void> {
    await followEvents(this.#engine, CHANGES, {
      onEvent: ({ Action, Actor }) => {
        const { container = "", name = "", [LABEL.owner]: owner } = Actor?.Attributes ?? {};
        // Ignore the start of a task's container: fleet created it with the right address.
        if (Action === "start" && owner === undefined) changed();
        // A container also emits `connect` when it starts, so one look spares a check of all.
        if (Action === "connect" && this.#names.has(name)) {
          this.#isStrange(container, name, signal).catch(() => true)
            .then((mayBeStrange) => mayBeStrange && changed(name));
        }
      },
      onGap: () => {
        this.#doubtsTasks = true;
        changed();
      },
    }, signal);
  }

  /**
   * Sets the MAC address of a container's device. Returns false if the container has ended or left
   * the network in the meantime.
   */
  async #set(
    container: string,
    address: string,
    bridge: string,
    signal: AbortSignal,
  ): Promise<boolean> {
    const pid = await this.#pid(container, signal);
    if (pid === 0) return false;
    const inside = ["nsenter", "-t", String(pid), "-n"];
    const shown = JSON.parse(
      await must([...inside, "ip", "-j", "addr", "show"], signal),
    ) as LinkRow[];
    const device = shown.find(({ addr_info }) => addr_info?.some(({ local }) => local === address));
    if (!device) return false;
    if (device.address === macOf(address)) return true;
    // With `arp_notify`, neighbours on this node learn the new address at once.
    const script = 'echo 1 >"/proc/sys/net/ipv4/conf/$0/arp_notify"; ip link set "$0" address "$1"';
    await must([...inside, "sh", "-c", script, device.ifname, macOf(address)], signal);
    if (device.address) await forget(device.address, bridge, signal);
    return true;
  }

  async #isStrange(container: string, network: string, signal: AbortSignal): Promise<boolean> {
    const path = `/containers/${container}/json`;
    const { State, NetworkSettings } = await engineGet<Inspection>(this.#engine, path, signal);
    const { IPAddress, MacAddress } = NetworkSettings.Networks?.[network] ?? {};
    return State.Running && !!IPAddress && MacAddress !== macOf(IPAddress);
  }

  /** Process id of the container's program; 0 when it is not running. */
  async #pid(container: string, signal: AbortSignal): Promise<number> {
    const path = `/containers/${container}/json`;
    const { State } = await engineGet<Inspection>(
      this.#engine,
      path,
      signal,
    );
    return State.Running ? State.Pid : 0;
  }
}

/**
 * Finds the entries of this node's neighbour table whose MAC address differs from the one that
 * other nodes expect. Returns each entry as the string `<bridge> <IP address>`.
 */
async function strangeNeighbours(signal: AbortSignal): Promise<ReadonlySet<string>> {
  const { stdout } = await runTool(["ip", "-j", "-4", "neigh", "show"], signal);
  const neighbours = JSON.parse(stdout || "[]") as IpNeighbour[];
  return new Set(
    neighbours.filter(({ dst, dev, lladdr }) =>
      /^fl-\d+$/.test(dev) && lladdr !== undefined && lladdr !== macOf(dst)
    ).map(({ dst, dev }) => `${dev} ${dst}`),
  );
}

/**
 * Deletes a container's previous MAC address from a bridge's forwarding table. A container on
 * another node may use this address now, and the stale entry would send packets meant for that
 * container to the local one.
 */
async function forget(mac: string, bridge: string, signal: AbortSignal): Promise<void> {
  const { stdout } = await runTool(["bridge", "-j", "fdb", "show", "br", bridge], signal);
  const entries = JSON.parse(stdout || "[]") as IpForwarding[];
  for (const { mac: seen, ifname, state } of entries) {
    if (seen !== mac || state === "permanent") continue;
    // Ignore a failure: the entry may have expired in the meantime.
    await runTool(["bridge", "fdb", "del", mac, "dev", ifname, "master"], signal);
  }
}

async function must(argv: readonly string[], signal: AbortSignal): Promise<string> {
  const { success, stdout, stderr } = await runTool(argv, signal);
  if (!success) throw new FleetError("internal", stderr.trim() || `${argv[0]} failed`);
  return stdout;
}
