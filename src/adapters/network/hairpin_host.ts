import { FleetError } from "../../base/errors.ts";
import type { EngineApi } from "../docker/engine.ts";
import { followEvents } from "../docker/event_stream.ts";
import { runTool } from "./run_tool.ts";

/** The engine sends this event after it has attached a container's device to a bridge. */
const PLUGGED = { type: ["network"], event: ["connect"] };

/** The fields of `bridge -j -d link show` that fleet reads. */
interface BridgePort {
  readonly ifname: string;
  readonly master?: string;
  readonly hairpin?: boolean;
}

/**
 * Returns the containers' devices on fleet's bridges that lack hairpin mode. A VXLAN device must
 * never have that mode, because it would send frames back to the other nodes.
 */
export function portsWithoutHairpin(listing: string): string[] {
  return (JSON.parse(listing || "[]") as BridgePort[])
    .filter(({ ifname, master = "", hairpin }) =>
      /^fl-\d+$/.test(master) && ifname.startsWith("veth") && !hairpin
    )
    .map(({ ifname }) => ifname);
}

/** Hairpin mode on this machine: a bridge may send a frame back to the port that it came from. */
export class HairpinHost {
  readonly #engine: EngineApi;

  constructor(engine: EngineApi) {
    this.#engine = engine;
  }

  /** @throws FleetError if the kernel refuses the mode for a device that still exists */
  async ensure(signal: AbortSignal): Promise<void> {
    const ports = await lacking(signal);
    if (ports.length === 0) return;
    const script = ports.map((port) => `link set dev ${port} hairpin on\n`).join("");
    const { success, stderr } = await runTool(["bridge", "-force", "-batch", "-"], signal, script);
    if (success || !(await lacking(signal)).some((port) => ports.includes(port))) return;
    throw new FleetError("internal", `bridge link set hairpin on: ${stderr.trim()}`);
  }

  /** Calls `plugged` when a bridge may have a new port, until `signal` is aborted. */
  watch(plugged: () => void, signal: AbortSignal): Promise<void> {
    return followEvents(this.#engine, PLUGGED, { onEvent: plugged, onGap: plugged }, signal);
  }
}

async function lacking(signal: AbortSignal): Promise<string[]> {
  const { success, stdout, stderr } = await runTool(["bridge", "-j", "-d", "link", "show"], signal);
  if (!success) throw new FleetError("internal", `bridge link show: ${stderr.trim()}`);
  return portsWithoutHairpin(stdout);
}
