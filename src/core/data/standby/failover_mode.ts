/**
 * Tells whether an app would fail over by itself, or only at a person's command. That needs a
 * leader that survives the loss, and with data also witnesses: the survivor of two machines cannot
 * tell a dead machine from a broken cable.
 */
import { noticeMs, runsAgainAfterMs } from "../../../model/cluster/loss_times.ts";
import { timeMs } from "../../../model/meta.ts";
import { type Node, nodeName } from "../../../model/nodes/node.ts";
import type { ReadyStandby, StandbyFailover } from "../../../model/stacks/standby_state.ts";
import type { View } from "../../../model/view.ts";
import type { CopiedSet } from "../failover/copied_sets.ts";
import { olderFileOfSet } from "../failover/failovers.ts";
import { MIN_FAILOVER_MS, MIN_WITNESSES } from "../failover/lease.ts";
import { whyNotAutomatic } from "../failover/lease_notes.ts";
import { hasSignedOff } from "../failover/stopped_writers.ts";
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
  const keepsQuorum = keepsQuorumWithout(managers, appNodeId);
  // One of two managers can continue alone at a person's command. One of three cannot.
  if (!keepsQuorum && managers.length > 2) {
    const down = managers.filter(({ Status }) => Status.State === "down");
    return { Kind: "no-majority", Down: down.map(nodeName).sort() };
  }
  if (data && isTurnedOff(data)) return { Kind: "by-command", Why: "chosen" };
  if (data && appNode && hasTooFewWitnesses(view, appNode, nowMs)) {
    return { Kind: "by-command", Why: "few-nodes" };
  }
  if (!keepsQuorum) return { Kind: "by-command", Why: "no-quorum" };
  if (data && olderFileOfSet(view, data)) return { Kind: "by-command", Why: "older-files" };
  const isLost = !appNode || appNode.Status.State === "down";
  if (data && isLost && whyNotAutomatic(view, data, nowMs) !== undefined) {
    return { Kind: "by-command", Why: "in-doubt" };
  }
  return { Kind: "automatic", AfterMs: runsAgainAfterMs(view, data && waitingMs(data)) };
}

/** Undefined unless the app's node is down. */
export function lossOf(
  view: View,
  { from }: AppLoad,
  failover: StandbyFailover,
  nowMs: number,
): ReadyStandby["Loss"] {
  const node = view.get("node", from ?? "");
  if (node?.Status.State !== "down") return undefined;
  if (failover.Kind !== "automatic") return { Node: nodeName(node) };
  // A last copy takes over without a wait for the lease.
  const wholeMs = node.Stopping === "shutdown" ? runsAgainAfterMs(view) : failover.AfterMs;
  // A node that signs off is down at once. Any other one was silent before.
  const silentMs = hasSignedOff(node) ? 0 : noticeMs(view);
  // `DownSince` is in the future after the clock was set back.
  const downMs = Math.max(0, nowMs - timeMs(node.DownSince));
  return { Node: nodeName(node), StartsInMs: Math.max(0, wholeMs - silentMs - downMs) };
}

/** How long the data's node must be lost before an automatic failover. */
export const waitingMs = ({ plan }: CopiedSet): number =>
  Math.max(plan.TakeOverMs, MIN_FAILOVER_MS);

/** A person turns the automatic failover off with a waiting time of 0. */
const isTurnedOff = ({ plan }: CopiedSet): boolean => plan.TakeOverMs === 0;

function hasTooFewWitnesses(view: View, node: Node, nowMs: number): boolean {
  const reachable = chooseWitnesses(view, node, nowMs)
    .filter(({ NodeID }) => view.get("node", NodeID)?.Status.State !== "down");
  return reachable.length < MIN_WITNESSES;
}

function keepsQuorumWithout(managers: readonly Node[], lostId: string | undefined): boolean {
  const survivors = managers.filter(({ ID, Status }) => ID !== lostId && Status.State !== "down");
  return survivors.length > managers.length / 2;
}
