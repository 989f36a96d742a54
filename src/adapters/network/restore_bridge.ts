import type { DesiredNetwork } from "../../core/network/desired_network.ts";
import type { EngineApi } from "../docker/engine.ts";
import { cablesOf } from "./cables.ts";
import { mustRun, runTool } from "./run_tool.ts";

/**
 * Recreates the deleted bridge of an engine network and attaches the containers' devices to it. The
 * engine itself only does this at startup. If a step fails, the new bridge is deleted, so that the
 * next check finds it missing and starts over.
 */
export async function restoreBridge(
  engine: EngineApi,
  network: DesiredNetwork,
  engineId: string,
  signal: AbortSignal,
): Promise<void> {
  await mustRun(["ip", "link", "add", network.bridge, "type", "bridge"], signal);
  try {
    await mustRun(["ip", "link", "set", network.bridge, "mtu", String(network.mtu), "up"], signal);
    for (const { device } of (await cablesOf(engine, engineId, signal)).values()) {
      await mustRun(["ip", "link", "set", device, "master", network.bridge, "up"], signal);
    }
  } catch (error) {
    if (!signal.aborted) await runTool(["ip", "link", "del", network.bridge], signal);
    throw error;
  }
}
