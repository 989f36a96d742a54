/** Finds out why nodes are down. */
import { runPool } from "@/src/base/worker_pool.ts";
import { timeMs } from "@/src/model/meta.ts";
import { type MachineProbe, probeAt, probeOf } from "@/src/model/networks/machine_probe.ts";
import { tunnelAddressOf } from "@/src/model/networks/tunnel_plan.ts";
import type { Absence } from "@/src/model/nodes/absence.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import type { AbsentNode } from "./model/checkup.ts";

const MAX_NODES = 64;
const NODES_AT_ONCE = 16;
/** An agent without a session calls again well within this time. */
const CALLS_WITHIN_MS = 30_000;

/** What this manager can tell about another machine without its agent's help. */
export interface Witness {
  machineAnswers(probe: MachineProbe): Promise<boolean>;
  /** When the address has last connected to this manager's port; 0 if never. */
  lastCallMs(address: string): number;
  now(): number;
}

export async function findAbsences(
  nodes: readonly Node[],
  witness: Witness,
): Promise<AbsentNode[]> {
  // Nodes behind one router share an address, whose answers tell nothing about one of them.
  const hasOwnAddress = ({ ID, Status: { Addr } }: Node) =>
    Addr && !nodes.some((other) => other.ID !== ID && other.Status.Addr === Addr);
  const down = nodes.filter((node) => node.Status.State === "down" && node.DownSince)
    .filter(hasOwnAddress).slice(0, MAX_NODES);
  return await runPool(down, { limit: NODES_AT_ONCE }, async (node) => (
    { NodeID: node.ID, DownSince: node.DownSince!, Cause: await causeOf(node, witness) }
  ));
}

async function causeOf(node: Node, witness: Witness): Promise<Absence> {
  const address = node.Status.Addr!;
  const sinceMs = Math.max(timeMs(node.DownSince), witness.now() - CALLS_WITHIN_MS);
  if (witness.lastCallMs(address) > sinceMs) return "agent-refused";
  const inTunnel = tunnelAddressOf(node);
  const probe = inTunnel ? probeAt(inTunnel) : probeOf(node, address);
  return await witness.machineAnswers(probe) ? "agent-silent" : "machine-silent";
}
