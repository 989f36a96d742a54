/** Tells what the standby copy of some data is worth if its node dies now. */
import { type CopiedSet, strangerOn } from "@/src/core/data/failover/copied_sets.ts";
import { olderFileOfSet, type UsableCopy, usableCopy } from "@/src/core/data/failover/failovers.ts";
import { hasEveryWrite, stopAfterCopy } from "@/src/core/data/failover/last_copies.ts";
import { witnessesToFailOver } from "@/src/core/data/failover/lease.ts";
import { leasedMs } from "@/src/core/data/failover/stopped_writers.ts";
import { paceOfSet } from "@/src/core/data/standby/copy_pace.ts";
import { isGone } from "@/src/core/orchestrator/slots.ts";
import { timeMs } from "@/src/model/meta.ts";
import { isPassedOver, standbyOf } from "@/src/model/stacks/standby.ts";
import type { View } from "@/src/model/view.ts";
import type { Loss } from "../app_status.model.ts";
import { differingManager } from "@/src/model/upgrade/gate.ts";

export interface CopyOutlook {
  readonly nodeId: string;
  readonly loss: Loss;
  /** How long the node must be silent before the failover; `never` if a person must start it. */
  readonly waitMs: number | "never";
  /** False if the node lacks something that an app with a standby needs. */
  readonly canRunApps: boolean;
}

/** Undefined if no ready node has a copy of the whole set, from one moment. */
export function copyOutlook(view: View, set: CopiedSet, nowMs: number): CopyOutlook | undefined {
  const copy = usableCopy(view, set);
  if (!copy?.isOneMoment) return undefined;
  // A copy that was made after a planned stop does not age.
  const isLossless = hasEveryWrite(view, set, copy.nodeId);
  // Data that was stopped on purpose after the copy has newer writes, which only a person may drop.
  const isOlderThanPlannedStop = stopAfterCopy(view, set, copy.nodeId);
  return {
    nodeId: copy.nodeId,
    loss: isLossless ? { CopyAt: copy.at, UpToMs: 0 } : lossOf(view, set, copy, nowMs),
    waitMs: isOlderThanPlannedStop || differingManager(view) ? "never" : failoverWaitMs(view, set),
    canRunApps: copy.appObstacle === undefined && !strangerOn(view, set, copy.nodeId) &&
      !isPassedOver(view, set.apps, copy.nodeId) &&
      !set.apps.some((app) => isUnprepared(view, app)),
  };
}

/** Whether the standby's node cannot get an image, or has a program at one of the app's ports. */
function isUnprepared(view: View, app: string): boolean {
  const { Problem, TakenPort } = standbyOf(view, app)?.Node ?? {};
  return Problem !== undefined || TakenPort !== undefined;
}

/**
 * The loss is largest just before the next copy arrives, so that is the limit. Once the next copy
 * is late, no limit holds, and only the copy's present age is known.
 */
function lossOf(view: View, set: CopiedSet, { at, nodeId }: UsableCopy, nowMs: number): Loss {
  const { limitMs, lossMs, stretch } = paceOfSet(view, set, nodeId);
  const loss: Loss = { CopyAt: at, UpToMs: lossMs, ...(stretch && { Stretch: stretch }) };
  const ageMs = nowMs - timeMs(at);
  if (ageMs > limitMs) return { ...loss, UpToMs: ageMs, IsGrowing: true };
  const hasFailed = set.names.some((name) => view.get("volume", name)?.CopyProblem !== undefined);
  return hasFailed ? { ...loss, UpToMs: Math.max(lossMs, ageMs), IsGrowing: true } : loss;
}

function failoverWaitMs(view: View, set: CopiedSet): number | "never" {
  const isFailoverOff = set.plan.TakeOverMs === 0;
  if (isFailoverOff || olderFileOfSet(view, set) || !hasEnoughWitnesses(view, set.from)) {
    return "never";
  }
  return leasedMs(view, set) ?? "never";
}

/**
 * A node may write to its data only while it has a lease. Before a failover, enough other nodes
 * (witnesses) must confirm that the lease is over, so that two nodes never write at once.
 */
function hasEnoughWitnesses(view: View, nodeId: string): boolean {
  const witnesses = view.get("node", nodeId)?.Lease?.Witnesses ?? [];
  const present = witnesses.filter(({ NodeID }) => !isGone(view.get("node", NodeID)));
  return present.length >= witnessesToFailOver(witnesses.length);
}
