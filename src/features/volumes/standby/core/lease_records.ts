/** The control methods that record leases in the store. */
import { timeText } from "@/src/model/meta.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { withPlace } from "@/src/core/data/location/uses.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { storedSentence } from "../../inventory/core/volume_records.ts";

/**
 * Stores a node's lease, or removes it if `lease` is absent. Each witness gets the node's id in its
 * `WitnessOf`, so that any leader can later release it from that duty.
 */
export function recordLease(
  { tx }: ControlContext,
  { nodeId, lease }: ControlArgs<"volume.lease">,
): null {
  const found = tx.get("node", nodeId);
  if (!found) return null;
  const { Lease: _, ...node } = found;
  const problem = lease?.Problem === undefined ? {} : { Problem: storedSentence(lease.Problem) };
  tx.update("node", lease ? { ...node, Lease: { ...lease, ...problem } } : node);
  for (const { NodeID } of lease?.Witnesses ?? []) {
    const witness = tx.get("node", NodeID);
    if (!witness || witness.WitnessOf?.includes(nodeId)) continue;
    tx.update("node", { ...witness, WitnessOf: [...witness.WitnessOf ?? [], nodeId] });
  }
  return null;
}

/**
 * Marks all leases as unconfirmed, so that the leader of a restored cluster gives them again. The
 * leader's own machine has forgotten its duties as a witness, which would block every failover.
 */
export function doubtLeases(tx: ControlContext["tx"]): void {
  for (const node of [...tx.all("node")]) {
    if (!node.Lease) continue;
    const { Confirmed: _, ...Lease } = node.Lease;
    tx.update("node", { ...node, Lease });
  }
}

/** Records that a node is no longer a witness for the nodes `holderIds`. */
export function releaseWitness(
  { tx }: ControlContext,
  { nodeId, holderIds }: ControlArgs<"volume.witness-released">,
): null {
  const found = tx.get("node", nodeId);
  if (!found) return null;
  const { WitnessOf: before = [], ...node } = found;
  const WitnessOf = before.filter((id) => !holderIds.includes(id));
  tx.update("node", WitnessOf.length > 0 ? { ...node, WitnessOf } : node);
  return null;
}

/**
 * After a failover to `nodeId`, records that the lost node no longer writes to the original data.
 */
export function endLoss(
  { tx, nowMs }: ControlContext,
  { name, nodeId }: ControlArgs<"volume.loss-ended">,
): null {
  const volume = tx.get("volume", name);
  const place = placeOn(volume, nodeId);
  if (!volume || !place?.FromCopy) return null;
  const { MayRunOn: _, ...copy } = place.FromCopy;
  const FromCopy = { ...copy, LostAt: timeText(nowMs) };
  tx.update("volume", withPlace(volume, { ...place, FromCopy }));
  return null;
}

/**
 * Records the "doubt" that prevents a failover from a node that is down. It is `agent` if the
 * machine still responds, so that only its agent may be down. It is `witnesses` if they cannot rule
 * out a renewal of the lease. Without `doubt`, the stored one is removed.
 */
export function recordDoubt(
  { tx }: ControlContext,
  { nodeId, doubt }: ControlArgs<"volume.doubt">,
): null {
  const node = tx.get("node", nodeId);
  if (!node?.Lease) return null;
  const { Doubt: _, ...lease } = node.Lease;
  tx.update("node", { ...node, Lease: doubt ? { ...lease, Doubt: doubt } : lease });
  return null;
}
