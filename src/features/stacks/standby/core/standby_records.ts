/**
 * The changes of a stack's stored standby. The copies of its data follow from this record, and need
 * no change of their own.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import {
  type AppStandby,
  checkCopyTimes,
  DEFAULT_STANDBY,
  type StandbyNode,
  type StandbyTimes,
  withChosenTimes,
} from "@/src/model/stacks/standby.ts";
import type { View } from "@/src/model/view.ts";
import { storeStack } from "../../records/core/data_list.ts";
import { servicesOf } from "../../records/core/stack_services.ts";
import { appsCovering } from "@/src/core/data/standby/covered_data.ts";
import { checkIsNoClone } from "@/src/model/stacks/clone.ts";

export interface StandbyCall {
  readonly name: string;
  readonly off?: boolean;
  /** A missing time stays as it is, or gets its default. */
  readonly times?: Partial<StandbyTimes>;
}

/** @throws FleetError not-found */
export function checkAppExists(view: View, name: string): void {
  if (view.get("stack", name) || servicesOf(view, name).length > 0) return;
  throw new FleetError("not-found", `there is no stack ${name}: see fleet stack ls`);
}

/**
 * Turns a standby on or off for a person. From then on, it does not end with the file's key.
 * @throws FleetError not-found, invalid
 */
export function switchStandby({ tx }: ControlContext, { name, off, times }: StandbyCall): null {
  checkAppExists(tx, name);
  if (off) {
    storeStandby(tx, name, undefined);
    return null;
  }
  checkIsNoClone(tx, name, "has no standby");
  // A stack of `docker stack deploy` has only its services.
  if (!tx.get("stack", name)) storeStack(tx, name);
  const { IsFromFile: _, ...earlier }: AppStandby = tx.get("stack", name)!.Standby ??
    DEFAULT_STANDBY;
  const standby = withChosenTimes(earlier, times ?? {});
  checkCopyTimes(standby);
  storeStandby(tx, name, standby);
  return null;
}

/** Stores the leader's choice of a node. Without `node`, no node can run the app. */
export function recordStandbyNode(
  { tx }: ControlContext,
  { name, node }: { readonly name: string; readonly node?: StandbyNode },
): null {
  const stored = tx.get("stack", name)?.Standby;
  if (!stored) return null;
  const { Node: _, ...standby } = stored;
  storeStandby(tx, name, node ? { ...standby, Node: node } : standby);
  return null;
}

/** `undefined` ends the standby. */
export function storeStandby(tx: Transaction, name: string, Standby: AppStandby | undefined): void {
  const stored = tx.get("stack", name);
  if (!stored || (!stored.Standby && !Standby)) return;
  if (!Standby) forgetCopyProblems(tx, name);
  const { Standby: _, ...stack } = stored;
  tx.update("stack", Standby ? { ...stack, Standby } : stack);
}

/** Only a later copy ends the problem of a failed one, and without the standby none comes. */
function forgetCopyProblems(tx: Transaction, app: string): void {
  for (const stored of [...tx.all("volume")]) {
    const { CopyProblem, CopyLacksRoom: _, ...volume } = stored;
    if (CopyProblem === undefined) continue;
    const apps = volume.Places.flatMap(({ NodeID }) => appsCovering(tx, volume, NodeID));
    if (apps.includes(app)) tx.update("volume", volume);
  }
}
