import { FleetError } from "../../base/errors.ts";
import type { DesiredNetwork } from "../../core/network/desired_network.ts";
import type { MeshPorts } from "../../core/network/nftables/senders.ts";
import { withoutLength } from "../../model/networks/network.ts";
import { type EngineApi, engineGet } from "../docker/engine.ts";
import { type EngineEvent, followEvents } from "../docker/event_stream.ts";
import { FollowedCables } from "./followed_cables.ts";
import { mustRun, runTool } from "./run_tool.ts";
import { attributeOf, DEVICES, Veths } from "./veths.ts";
import { textOrEmpty } from "../host/maybe_file.ts";
import { cablesOf } from "./cables.ts";
import { interfaceOf } from "./parse.ts";
import type { Inspection } from "../docker/inspection.ts";

/**
 * A container's device is on its bridge at `connect`, but its process is only known at `start`. Its
 * address must be free after `disconnect`, because a restart gives it another device.
 */
const PLUGGED = { type: ["network", "container"], event: ["connect", "start", "disconnect"] };

/**
 * Returns the containers' devices on fleet's bridges that lack hairpin mode. A VXLAN device must
 * never have that mode, because it would send frames back to the other nodes.
 */
export const portsWithoutHairpin = (veths: Veths): string[] =>
  veths.list().filter(({ device, bridge = "" }) =>
    /^fl-\d+$/.test(bridge) && veths.attribute(device, "brport/hairpin_mode", "1") === "0"
  ).map(({ device }) => device);

/** The containers' ports on this machine's bridges. */
export class BridgePortHost {
  readonly #engine: EngineApi;
  readonly #veths = new Veths();
  readonly #cables: FollowedCables;

  constructor(engine: EngineApi) {
    this.#engine = engine;
    this.#cables = new FollowedCables(engine, this.#veths);
  }

  /** Makes the next check read all devices, and not only the new ones. */
  forget(): void {
    this.#veths.forget();
    this.#cables.forget();
  }

  /** @throws FleetError if the kernel refuses the mode for a device that still exists */
  async ensure(signal: AbortSignal): Promise<void> {
    const ports = portsWithoutHairpin(this.#veths);
    if (ports.length === 0) return;
    const script = ports.map((port) => `link set dev ${port} hairpin on\n`).join("");
    const { success, stderr } = await runTool(["bridge", "-force", "-batch", "-"], signal, script);
    if (success || !portsWithoutHairpin(this.#veths).some((port) => ports.includes(port))) return;
    throw new FleetError("internal", `bridge link set hairpin on: ${stderr.trim()}`);
  }

  ensureMtus(
    networks: Parameters<typeof ensureContainerMtus>[1],
    signal: AbortSignal,
  ): Promise<void> {
    return ensureContainerMtus(this.#engine, networks, this.#veths, signal);
  }

  /** Reads the ports, and keeps the mesh's bridge from learning senders that no rule has seen. */
  async meshPorts(
    { name, bridge }: Pick<DesiredNetwork, "name" | "bridge">,
    signal: AbortSignal,
  ): Promise<MeshPorts> {
    // Link-local frames skip nftables. Old versions of Linux lack this option.
    if (attributeOf(DEVICES, bridge, "bridge/no_linklocal_learn") === "0") {
      await runTool(
        ["ip", "link", "set", bridge, "type", "bridge", "no_linklocal_learn", "1"],
        signal,
      );
    }
    return {
      known: (await this.#cables.read(name, signal)).filter(({ address }) => address !== "")
        .map(({ device, address }) => ({ device, address: withoutLength(address) })),
      elsewhere: this.#veths.list().filter((one) => (one.bridge ?? bridge) !== bridge)
        .map(({ device }) => device),
    };
  }

  /** Calls `plugged` when the ports of a bridge may have changed, until `signal` is aborted. */
  watch(plugged: () => void, signal: AbortSignal): Promise<void> {
    const onEvent = (event: EngineEvent): void => {
      this.#cables.note(event);
      plugged();
    };
    const onGap = (): void => {
      this.#cables.forget();
      plugged();
    };
    return followEvents(this.#engine, PLUGGED, { onEvent, onGap }, signal);
  }
}

const mtuOf = (device: string) => Number(textOrEmpty(`/sys/class/net/${device}/mtu`));

/**
 * Gives containers the MTU of their network. The engine keeps the MTU with which a network was
 * created, and the bridge would silently drop frames that no longer fit the data path.
 * @throws the first failure, after all containers have had their turn
 */
async function ensureContainerMtus(
  engine: EngineApi,
  networks: readonly { readonly name: string; readonly bridge: string; readonly mtu: number }[],
  veths: Veths,
  signal: AbortSignal,
): Promise<void> {
  const failures: unknown[] = [];
  const ports = Map.groupBy(veths.list(), ({ bridge }) => bridge);
  for (const { name, bridge, mtu } of networks) {
    const wrong = (ports.get(bridge) ?? []).map(({ device }) => device).filter((device) =>
      veths.attribute(device, "mtu", `${mtu}`) !== `${mtu}`
    );
    if (wrong.length === 0) continue;
    for (
      const [id, { device, address }] of await cablesOf(engine, name, signal, undefined, veths)
    ) {
      if (!wrong.includes(device)) continue;
      try {
        const { State } = await engineGet<Inspection>(
          engine,
          `/containers/${id}/json`,
          signal,
        );
        const inside = ["nsenter", "-t", `${State.Pid}`, "-n", "ip"];
        const own = interfaceOf(
          await mustRun([...inside, "-j", "addr", "show"], signal),
          withoutLength(address),
        );
        if (own) {
          await mustRun([...inside, "link", "set", "dev", own.name, "mtu", `${mtu}`], signal);
        }
        await mustRun(["ip", "link", "set", device, "mtu", `${mtu}`], signal);
      } catch (error) {
        // A container that has ended needs nothing.
        if (mtuOf(device) > 0) failures.push(error);
      }
    }
  }
  if (failures.length > 0) throw failures[0];
}
