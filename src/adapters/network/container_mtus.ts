import { withoutLength } from "../../model/networks/network.ts";
import { type EngineApi, engineGet } from "../docker/engine.ts";
import { textOrEmpty } from "../host/maybe_file.ts";
import { cablesOf } from "./cables.ts";
import { interfaceOf } from "./parse.ts";
import { mustRun } from "./run_tool.ts";
import type { Veths } from "./veths.ts";
import type { Inspection } from "../docker/inspection.ts";

const mtuOf = (device: string) => Number(textOrEmpty(`/sys/class/net/${device}/mtu`));

/**
 * Gives containers the MTU of their network. The engine keeps the MTU with which a network was
 * created, and the bridge would silently drop frames that no longer fit the data path.
 * @throws the first failure, after all containers have had their turn
 */
export async function ensureContainerMtus(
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
