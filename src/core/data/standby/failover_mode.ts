/**
 * Tells whether an app would fail over by itself, or only at a person's command. That needs a
 * leader that survives the loss, and with data also witnesses: the survivor of two machines cannot
 * tell a dead machine from a broken cable.
 */
import { type Node, nodeName } from "../../../model/nodes/node.ts";
import type { StandbyFailover } from "../../../model/stacks/standby_state.ts";
import type { View } from "../../../model/view.ts";
import type { CopiedSet } from "../failover/copied_sets.ts";
import { isHeldByUpdate, olderFileOfSet } from "../failover/failovers.ts";
import { MIN_FAILOVER_MS, MIN_WITNESSES } from "../failover/lease.ts";
import { whyNotAutomatic } from "../failover/lease_notes.ts";
import { chooseWitnesses } from "../failover/witnesses.ts";
import type { AppLoad } from "./standby_node.ts";

export function failoverMode(view: View, load: AppLoad, nowMs: number): StandbyFailover {
  // `data` is undefined for an app without volumes and folders.
  const { set: data, from: appNodeId } = load;
  const appNode = view.get("node", appNodeId ?? "");
  const managers = [...view.all("node")].filter(({ Role }) => Role === "manager");
  if (appNode?.Role === "manager" && managers.length === 1) {
    return { Kind: "only-manager", Node: nodeName(appNode) };
  }
  if (data && isTurnedOff(data)) return { Kind: "by-command", Why: "chosen" };
  if (data && appNode && hasTooFewWitnesses(view, appNode, nowMs)) {
    return { Kind: "by-command", Why: "few-nodes" };
  }
  if (!keepsQuorumWithout(managers, appNodeId)) return { Kind: "by-command", Why: "no-quorum" };
  if (data && olderFileOfSet(view, data)) return { Kind: "by-command", Why: "older-files" };
  const isLost = !appNode || appNode.Status.State === "down";
  if (data && isLost && isHeldUp(view, data, nowMs)) {
    return { Kind: "by-command", Why: "in-doubt" };
  }
  return { Kind: "automatic", AfterMs: data ? waitingMs(data) : 0 };
}

/** How long the data's node must be lost before an automatic failover. */
export const waitingMs = ({ plan }: CopiedSet): number =>
  Math.max(plan.TakeOverMs, MIN_FAILOVER_MS);

/** A person turns the automatic failover off with a waiting time of 0. */
const isTurnedOff = ({ plan }: CopiedSet): boolean => plan.TakeOverMs === 0;

/** Whether a safe update has the data, or nothing proves that a failover is safe. */
const isHeldUp = (view: View, set: CopiedSet, nowMs: number): boolean =>
  isHeldByUpdate(view, set) || whyNotAutomatic(view, set, nowMs) !== undefined;

function hasTooFewWitnesses(view: View, node: Node, nowMs: number): boolean {
  const reachable = chooseWitnesses(view, node, nowMs)
    .filter(({ NodeID }) => view.get("node", NodeID)?.Status.State !== "down");
  return reachable.length < MIN_WITNESSES;
}

function keepsQuorumWithout(managers: readonly Node[], lostId: string | undefined): boolean {
  const survivors = managers.filter(({ ID, Status }) => ID !== lostId && Status.State !== "down");
  return survivors.length > managers.length / 2;
}
