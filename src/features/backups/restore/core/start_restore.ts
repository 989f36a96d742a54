/**
 * Starts the restore of one or more parts on one node, by storing its job; the
 * leader then carries it out.
 */
import { timeMs } from "@/src/model/meta.ts";
import { FleetError } from "@/src/base/errors.ts";
import type { RestorePart } from "../../records/model/snapshot.ts";
import {
  checkedSnapshot,
  checkedTime,
  checkFewNames,
  checkName,
  checkNobodyElse,
  checkNoFailover,
} from "../../jobs/core/job_checks.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { findCluster } from "@/src/core/control/lookup.ts";
import { noRepository } from "../../repository/core/repository_access.ts";
import { checkIdle } from "@/src/core/data/jobs/reservation.ts";
import { workingNode } from "@/src/features/volumes/jobs/core/job_checks.ts";
import { otherVersionRefusal } from "./former_states.ts";
import { type NewJob, storeJob, volumeToFill } from "../../jobs/core/job_records.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { type DataJob, dataJobs, isOfStack } from "../../records/model/data_job.ts";

/**
 * Restores from snapshots. If no part names a snapshot, it restores set-aside data: old data that
 * the node has kept when other data took its place.
 */
export function startRestore(
  context: ControlContext,
  request: ControlArgs<"volume.start-job">,
  job: NewJob,
): void {
  const { tx } = context;
  checkName(request.name);
  const { nodeId: NodeID = "", parts: Parts = [] } = request;
  const names = checkedNames(Parts, request.name);
  checkFewNames(names);
  const isAside = Parts.every(({ Snapshot }) => Snapshot === undefined);
  if (!isAside && !findCluster(tx).BackupRepository) throw noRepository();
  const needsRestic = !isAside;
  const node = workingNode(tx, NodeID, needsRestic);
  const stuck = dataJobs(tx).filter((other) => isStuckWithin(other, Parts));
  for (const { Name: name, SavedAs, Time, Slots } of Parts) {
    const volume = volumeToFill(context, name);
    if (!stuck.some(({ ID }) => ID === volume.Reserved?.ID)) checkIdle(volume);
    checkNoFailover(tx, volume);
    const refusal = isAside && otherVersionRefusal(tx, { name: SavedAs ?? name, time: Time });
    if (refusal) throw refusal;
    // This throws if another replica needs the data that the restore would replace.
    checkNobodyElse(tx, { name, slots: Slots }, node);
  }
  const sorted = Parts.toSorted((a, b) => a.Name < b.Name ? -1 : 1);
  const restore: DataJob = {
    ...job,
    Parts: sorted.map(({ Name, Slots, Snapshot, SavedAs, Time }) => ({
      Name,
      NodeID,
      Slots,
      ...(isAside ? { Time: checkedTime(Time) } : { Snapshot: checkedSnapshot(Snapshot) }),
      ...(!isAside && timeMs(Time) > 0 && { Time }),
      ...(SavedAs && { SavedAs }),
    })),
    ...(request.overwrite && { Overwrite: true }),
  };
  if (stuck.length === 0) return storeJob(tx, restore);
  for (const { ID } of stuck) tx.remove("job", ID);
  // The data may be half replaced already, so its tasks stay stopped from the start.
  const { StoppedAt = job.StartedAt } = stuck[0]!;
  storeJob(tx, { ...restore, Phase: "stop", Replacing: true, StoppedAt }, restore.Parts);
}

/** Returns the names of the parts. @throws FleetError invalid */
function checkedNames(parts: readonly RestorePart[], requestedName: string): string[] {
  const names = [...new Set(parts.map(({ Name }) => Name))];
  if (!names.includes(requestedName) || names.length < parts.length) {
    throw new FleetError(
      "invalid",
      `a restore of ${requestedName} must name it, and nothing twice`,
    );
  }
  for (const name of [...names, ...parts.flatMap(({ SavedAs }) => SavedAs ?? [])]) checkName(name);
  return names;
}

/**
 * Whether the job is a restore of single volumes that is stuck after it began to replace data, and
 * the new restore's `parts` cover all its volumes and slots.
 */
function isStuckWithin(job: DataJob, parts: readonly RestorePart[]): boolean {
  if (isOfStack(job) || !job.Replacing || job.Problem === undefined) return false;
  return job.Parts.every((old) => {
    const part = parts.find(({ Name }) => Name === old.Name);
    return part !== undefined && old.Slots.every((slot) => part.Slots.includes(slot));
  });
}
