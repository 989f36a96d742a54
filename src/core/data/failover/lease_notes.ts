/** The messages that tell a person why a failover is not automatic, or is risky. */
import { type Node, nodeName } from "../../../model/nodes/node.ts";
import type { View } from "../../../model/view.ts";
import type { CopiedSet } from "./copied_sets.ts";
import { MIN_FAILOVER_MS, MIN_WITNESSES, witnessesToFailOver } from "./lease.ts";
import { olderFileOfSet, usableCopy } from "./failovers.ts";
import { hasEveryWrite, olderCopyText, stopAfterCopy } from "./last_copies.ts";
import { placeOn } from "../location/places.ts";
import { chooseWitnesses } from "./witnesses.ts";
import { hasLeft, hasSignedOff, leasedMs } from "./stopped_writers.ts";
import { SLOW_BOOT_MS } from "../../../model/data/planned_stop.ts";
import { withCause } from "../../../base/errors.ts";

/**
 * Why no standby copy would replace the set's data automatically when its node is down. Undefined
 * if nothing is in the way, or if the set's plan asks for no automatic failover.
 */
export function whyNotAutomatic(view: View, set: CopiedSet, nowMs: number): string | undefined {
  const node = view.get("node", set.from);
  const isLost = !node || node.Status.State === "down";
  const olderCopy = isLost && whyCopyIsTooOld(view, set);
  if (olderCopy) return olderCopy;
  if (!wantsAutomaticFailover(set)) return undefined;
  const olderFile = isLost && olderFileOfSet(view, set);
  if (olderFile) return olderFile;
  if (!node || hasLeft(node)) return undefined;
  if (node.Status.State === "down") return whyNotProvenStopped(view, set, node);
  return whyNoLease(view, node, nowMs);
}

const wantsAutomaticFailover = ({ plan }: CopiedSet): boolean => plan.TakeOverMs !== 0;

/** Why a node that is not down gets no lease; undefined if nothing is in the way. */
function whyNoLease(view: View, node: Node, nowMs: number): string | undefined {
  const name = nodeName(node);
  if (chooseWitnesses(view, node, nowMs).length < MIN_WITNESSES) return tooFewNodesText(name);
  return node.Lease?.Problem && withCause(`${name} got no lease`, node.Lease.Problem);
}

/** Why a node that is down may go on running its tasks; undefined if its lease will stop them. */
function whyNotProvenStopped(view: View, set: CopiedSet, node: Node): string | undefined {
  const name = nodeName(node);
  const hasLease = leasedMs(view, set) !== undefined;
  if (!hasLease) {
    return view.count("node") <= MIN_WITNESSES
      ? tooFewNodesText(name)
      : `${name} has no lease that would stop its tasks`;
  }
  // `Doubt` is the leader's reason not to believe that the node's tasks have stopped.
  if (node.Lease!.Doubt === "agent") {
    return `the machine of ${name} still answers, so its tasks may still run`;
  }
  if (node.Lease!.Doubt === "witnesses" || !hasMajority(view, node)) {
    return `too few nodes can rule out that ${name} still runs its tasks`;
  }
  return undefined;
}

/**
 * Says that the set's data was lost after a planned stop, and that no last copy was made. Call it
 * only for lost data. Undefined in any other case.
 */
export function whyCopyIsTooOld(view: View, set: CopiedSet): string | undefined {
  const node = view.get("node", set.from);
  const copy = usableCopy(view, set);
  const cause = copy && stopAfterCopy(view, set, copy.nodeId);
  if (!cause) return undefined;
  const formerName = placeOn(view.get("volume", set.names[0]!), set.from)?.NodeName;
  const text = olderCopyText(cause, node ? nodeName(node) : formerName ?? "its node");
  if (cause !== "managers" || leasedMs(view, set) === undefined) return text;
  const minutes = SLOW_BOOT_MS / 60_000;
  return `${text} (after a power cut of all machines, it comes ${minutes} min after the others are back)`;
}

const tooFewNodesText = (name: string): string =>
  `with fewer than ${
    MIN_WITNESSES + 1
  } ready nodes, ${name} cannot tell a lost manager from being cut off`;

/** Whether enough of the node's witnesses are ready to permit a failover. */
function hasMajority(view: View, { Lease }: Node): boolean {
  const witnesses = Lease?.Witnesses ?? [];
  const ready = witnesses.filter(({ NodeID }) =>
    view.get("node", NodeID)?.Status.State === "ready"
  );
  return ready.length >= witnessesToFailOver(witnesses.length);
}

/**
 * What a person who plans the set's copies must know about their failover; undefined if nothing.
 */
export function failoverNote(view: View, set: CopiedSet, nowMs: number): string | undefined {
  const node = view.get("node", set.from);
  if (!node || !wantsAutomaticFailover(set)) return undefined;
  const why = whyNotAutomatic(view, set, nowMs);
  if (why !== undefined) return `a failover needs ${failoverCommand(view, set)}, because ${why}`;
  if (set.plan.TakeOverMs >= MIN_FAILOVER_MS) return undefined;
  return `a failover comes after ${MIN_FAILOVER_MS / 1000}s at the earliest, ` +
    `so that ${nodeName(node)} can stop its tasks first`;
}

/** The data of a stack fails over as a whole. */
function failoverCommand(view: View, { names, from }: CopiedSet): string {
  const users = placeOn(view.get("volume", names[0]!), from)?.Users ?? [];
  const stack = users.find(({ Stack }) => Stack)?.Stack;
  return stack ? `fleet stack failover ${stack}` : "fleet volume use-copy";
}

/**
 * Warns that the set's node may still write when a person asks for a failover now. Undefined if the
 * node is ready, was removed, or has reported that it runs no tasks any more, and if the tasks had
 * stopped before the copy.
 */
export function mayStillRun(view: View, set: CopiedSet, nowMs: number): string | undefined {
  const node = view.get("node", set.from);
  if (!node || node.Status.State === "ready" || hasSignedOff(node)) return undefined;
  const copy = usableCopy(view, set);
  if (copy && hasEveryWrite(view, set, copy.nodeId)) return undefined;
  // How long the node can run its tasks without a renewal; undefined if it has no lease.
  const waitMs = leasedMs(view, set);
  const warning = `${nodeName(node)} may still run its tasks and accept writes, which are lost`;
  const willLeaseEnd = waitMs !== undefined && node.Lease!.Doubt === undefined &&
    hasMajority(view, node);
  if (!willLeaseEnd) {
    return `${warning}; it never stops them while it is away, so make sure that it is off`;
  }
  // Witnesses may have renewed the lease until now, so the time does not count from `DownSince`.
  return `${warning}; if its agent runs, it stops them by ${nextSecondText(nowMs + waitMs)} UTC`;
}

/** Rounds a time up to a whole second, such as `2026-03-01 14:02:31`. */
const nextSecondText = (ms: number): string =>
  new Date(ms + 999).toISOString().slice(0, 19).replace("T", " ");
