/** Chooses the witnesses of a node. */
import type { NodeLease } from "../../../model/data/lease.ts";
import { timeMs } from "../../../model/meta.ts";
import type { Node } from "../../../model/nodes/node.ts";
import type { View } from "../../../model/view.ts";
import { MAX_WITNESSES } from "./lease.ts";
import { tunnelAddressOf } from "../../../model/networks/tunnel_plan.ts";

/** A witness is replaced once it has been down for this long. */
const WITNESS_DOWN_MS = 60_000;
/** A node is a witness for at most this many other nodes. */
export const MAX_HOLDERS = 1_000;

/**
 * Chooses a node's witnesses. Prefers, most important first:
 * 1. workers, because they still answer when the managers are lost
 * 2. the present witnesses
 * 3. the nodes whose ids follow the node's id, which spreads the duty
 */
export function chooseWitnesses(
  view: View,
  node: Node,
  nowMs: number,
  unfit: ReadonlySet<string> = new Set(),
): NodeLease["Witnesses"] {
  const isFit = (other: Node) => other.ID !== node.ID && !unfit.has(other.ID);
  const mayStay = (witness: Node) =>
    witness.Status.State !== "down" || nowMs - timeMs(witness.DownSince) < WITNESS_DOWN_MS;
  const kept = (node.Lease?.Witnesses ?? [])
    .flatMap(({ NodeID }) => view.get("node", NodeID) ?? [])
    .filter((witness) => isFit(witness) && mayStay(witness));
  const isCandidate = (other: Node) =>
    isFit(other) &&
    !kept.some(({ ID }) => ID === other.ID) &&
    (other.WitnessOf?.length ?? 0) < MAX_HOLDERS;
  const laterIdsFirst = (a: Node, b: Node) => Number(a.ID < node.ID) - Number(b.ID < node.ID);
  // No other node could displace a full list of present workers, so the search is skipped.
  const isFull = kept.filter(({ Role }) => Role === "worker").length === MAX_WITNESSES;
  const candidates = isFull ? [] : readyNodes(view, isCandidate).sort(laterIdsFirst);
  const chosen = [...kept, ...candidates].sort(workersFirst).slice(0, MAX_WITNESSES);
  return chosen.sort(byId).map((witness) => ({
    NodeID: witness.ID,
    Addr: tunnelAddressOf(witness) ?? addressOf(witness),
  }));
}

const workersFirst = (a: Node, b: Node): number =>
  Number(a.Role === "manager") - Number(b.Role === "manager");

/** The ready nodes for which `counts` is true, sorted by id. */
export function readyNodes(view: View, counts: (node: Node) => boolean): Node[] {
  return Iterator.from(view.all("node"))
    .filter((node) => node.Status.State === "ready" && counts(node))
    .toArray().sort(byId);
}

const byId = (a: Node, b: Node): number => a.ID < b.ID ? -1 : 1;

/**
 * The address at which other nodes reach this node. It is the one that the leader sees, unless that
 * is a loopback address, as when a manager connects to itself.
 */
export function addressOf({ Status: { Addr = "" }, Description }: Node): string {
  const isLoopbackOrEmpty = /^(127\.|::1$|$)/.test(Addr);
  return isLoopbackOrEmpty ? Description?.Overlay?.Addr || Addr : Addr;
}

/**
 * The ids of the nodes whose leases no longer need this witness. A node that has not confirmed its
 * new terms is not among them, because it may still renew its lease under the old terms.
 */
export function formerHolders(view: View, witness: Node): string[] {
  return (witness.WitnessOf ?? []).filter((id) => {
    const lease = view.get("node", id)?.Lease;
    return !lease ||
      (lease.Confirmed && !lease.Witnesses.some((named) => named.NodeID === witness.ID));
  });
}
