/**
 * Removes a clone with all its data. One write takes it down and notes what the nodes must delete,
 * so the removal also ends after a power cut, or when a node returns.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { saveVolume, withoutPlace } from "@/src/core/control/volume_places.ts";
import { stackOfUse } from "@/src/core/data/location/current_data.ts";
import { runningJobs } from "@/src/core/control/jobs.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { dropStackBackups } from "@/src/features/backups/records/core/stack_records.ts";
import type { StackJob } from "@/src/features/backups/records/model/data_job.ts";
import {
  forgetStack,
  removeAllServices,
  removeFilesAndNetworks,
} from "@/src/features/stacks/down/discard_stack.core.ts";
import { storedStack } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { othersMounting, servicesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { busyWith } from "@/src/model/job.ts";
import { timeText } from "@/src/model/meta.ts";
import { type Clone, ownDataName } from "@/src/model/stacks/clone.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import { findClone, isOwnName, ownNames } from "../records/clone_names.core.ts";
import type { ClonePart } from "../records/model/clone_draft.ts";
import { isBeingRemoved } from "../records/model/leftover.ts";

interface Cause {
  /** The parts of the job that has made the clone, or has failed to. */
  readonly parts?: readonly ClonePart[];
  readonly problem?: string | undefined;
}

/** A person's request. It cancels the job that makes the clone. @throws FleetError */
export function requestRemoval(context: ControlContext, { name }: { name: string }): null {
  const { tx } = context;
  const clone = findClone(tx, name);
  for (const data of dataOf(tx, clone, []).names) {
    const [other] = othersMounting(tx, name, data);
    if (!other) continue;
    throw new FleetError(
      "conflict",
      `the service ${other.Spec.Name} uses ${
        dataTitle(data)
      } of the clone: remove that service first`,
    );
  }
  for (const job of runningJobs(tx).filter(({ Stack }) => Stack === name)) {
    if (job.Kind === "clone") job.end(context);
    else if (job.Kind !== "deployment" && job.Kind !== "removal") throw busyWith(job);
  }
  removeClone(context, name);
  return null;
}

/** A job that fails or is cancelled leaves nothing. */
export function endCloneJob(context: ControlContext, job: StackJob, problem?: string): void {
  if (problem === undefined) return;
  removeClone(context, job.Stack, { parts: job.Parts, problem });
}

/**
 * A cluster that has come from a backup deletes no clone's data by itself. A clone that was being
 * made or removed at that backup can have been finished or made anew since, and used.
 */
export function forgetRemovals(tx: Transaction): void {
  for (const { ID } of [...tx.all("leftover")]) tx.remove("leftover", ID);
}

/** Does nothing if the clone is being removed already. */
export function removeClone(context: ControlContext, name: string, cause: Cause = {}): void {
  const { tx } = context;
  if (isBeingRemoved(tx, name)) return;
  const clone = findClone(tx, name);
  const { names, nodeIds } = dataOf(tx, clone, cause.parts ?? []);
  removeAllServices(context, name);
  tx.create("leftover", {
    ID: name,
    Of: clone.Of,
    Names: names,
    NodeIDs: nodeIds,
    ...(cause.problem !== undefined && { Problem: cause.problem }),
  });
}

/** All data that the clone has or had, and the nodes that may have some of it. */
function dataOf(view: View, clone: Clone, parts: readonly ClonePart[]) {
  const services = servicesOf(view, clone.Name);
  const used = [...view.all("volume")].filter(({ Places }) =>
    Places.some(({ Users = [] }) => Users.some((use) => stackOfUse(view, use) === clone.Name))
  );
  const candidates = [
    ...parts.map(({ Name }) => Name),
    ...clone.Copied.map((name) => ownDataName(clone, name)),
    ...ownNames(clone, services.map(({ Spec }) => Spec)),
    ...storedStack(view, clone.Name)!.Data.map(({ Source }) => Source),
    ...used.map(({ ID }) => ID),
  ];
  const names = [...new Set(candidates)].filter((name) => isOwnName(clone, name)).sort();
  const nodeIds = [
    ...parts,
    ...names.flatMap((name) => view.get("volume", name)?.Places ?? []),
    ...services.flatMap(({ ID }) => [...view.tasksOfService(ID)]),
  ].flatMap(({ NodeID }) => NodeID ?? []);
  // A restored cluster has dropped the job that knew the nodes of an unfinished clone.
  const isAnywhere = nodeIds.length === 0 && clone.Copied.length > 0;
  const asked = isAnywhere ? Array.from(view.all("node"), ({ ID }) => ID) : nodeIds;
  return { names, nodeIds: [...new Set(asked)].sort() };
}

export interface DeletedCall {
  readonly name: string;
  /** The nodes that have deleted the data. */
  readonly nodeIds: readonly string[];
  /** By the node's id, why it has not. */
  readonly failures: Readonly<Record<string, string>>;
}

/** Records the nodes' work once the tasks have ended. After the last node, the name is free. */
export function recordDeleted(context: ControlContext, call: DeletedCall): null {
  const { tx, nowMs } = context;
  const { name } = call;
  const leftover = tx.get("leftover", name);
  if (!leftover || leftover.GoneAt) return null;
  removeFilesAndNetworks(context, name);
  const NodeIDs = leftover.NodeIDs.filter((id) => !call.nodeIds.includes(id) && tx.get("node", id));
  for (const volume of leftover.Names.flatMap((data) => tx.get("volume", data) ?? [])) {
    if (NodeIDs.length === 0) tx.remove("volume", volume.ID);
    else saveVolume(tx, call.nodeIds.reduce(withoutPlace, volume));
  }
  if (NodeIDs.length > 0) {
    tx.update("leftover", { ...leftover, NodeIDs, Failures: call.failures });
    return null;
  }
  forgetStack(tx, name);
  dropStackBackups(tx, name);
  if (leftover.Problem === undefined) tx.remove("leftover", name);
  else tx.update("leftover", { ...leftover, NodeIDs, Failures: {}, GoneAt: timeText(nowMs) });
  return null;
}

/** Removes the row that only keeps the reason of a failure. */
export function expireLeftover({ tx }: ControlContext, { name }: { name: string }): null {
  if (tx.get("leftover", name)?.GoneAt) tx.remove("leftover", name);
  return null;
}
