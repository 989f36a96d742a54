import type { Operation } from "../../core/network/operations.ts";
import { runTool } from "./run_tool.ts";

/** With `arp_notify`, a device announces all its addresses when its MAC address is set. */
const SCRIPT = `for bridge; do
  echo 1 >"/proc/sys/net/ipv4/conf/$bridge/arp_notify"
  ip -br link show "$bridge" | { read -r _ _ mac _ && ip link set "$bridge" address "$mac"; }
done`;

/**
 * Tells the containers on a bridge about its new virtual addresses. One may have been a plain
 * container's, and they would send to that container for another half minute.
 */
export async function announceAddresses(
  operations: readonly Operation[],
  signal: AbortSignal,
): Promise<void> {
  const bridges = new Set(operations.flatMap((one) => one.op === "add-address" ? one.device : []));
  // A network that is just being set up has no containers.
  for (const one of operations) if (one.op === "add-vxlan") bridges.delete(one.spec.bridge);
  if (bridges.size > 0) await runTool(["sh", "-c", SCRIPT, "sh", ...bridges], signal);
}
