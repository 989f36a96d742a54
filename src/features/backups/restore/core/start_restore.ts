/**
 * Starts the restore of one or more parts on one node, by storing the job in their records; the
 * leader then carries it out.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import type { RestorePart } from "../../records/model/snapshot.ts";
import type { VolumeJob } from "@/src/model/data/volume_backup.ts";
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
import { type NewJob, volumeToFill } from "../../jobs/core/job_records.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";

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
  const volumes = names.map((name) => volumeToFill(context, name));
  const followsStuckRestore = volumes.some((volume) => replacesStuckRestore(volume, Parts));
  for (const [i, { Name: name, Snapshot, SavedAs, Time, Slots }] of Parts.entries()) {
    const volume = volumes[i]!;
    const { Job: _job, ...idle } = volume;
    checkIdle(replacesStuckRestore(volume, Parts) ? idle : volume);
    checkNoFailover(tx, idle);
    const refusal = isAside && otherVersionRefusal(tx, { name: SavedAs ?? name, time: Time });
    if (refusal) throw refusal;
    // This throws if another replica needs the data that the restore would replace.
    checkNobodyElse(tx, { name, slots: Slots }, node);
    const Job: VolumeJob = {
      ID: job.ID,
      Kind: job.Kind,
      StartedAt: job.StartedAt,
      Phase: "wait",
      NodeID,
      Slots,
      ...(names.length > 1 && { Names: names.toSorted() }),
      ...(isAside ? { Aside: checkedTime(Time) } : { Snapshot: checkedSnapshot(Snapshot) }),
      ...(SavedAs && { SavedAs }),
      ...(request.overwrite && { Overwrite: true }),
      // The data may be half replaced already, so its tasks stay stopped from the start.
      ...(followsStuckRestore ? { Phase: "stop", Replacing: true } : {}),
    };
    tx.update("volume", { ...idle, Job });
  }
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
 * Whether an earlier restore of the volume is stuck after it began to replace data, and the new
 * restore's `parts` cover all its volumes and slots.
 */
function replacesStuckRestore({ ID, Job }: Volume, parts: readonly RestorePart[]): boolean {
  if (!Job?.Replacing || Job.Problem === undefined) return false;
  const { Slots: newSlots } = parts.find(({ Name }) => Name === ID)!;
  return (Job.Slots ?? []).every((slot) => newSlots.includes(slot)) &&
    (Job.Names ?? []).every((name) => parts.some(({ Name }) => Name === name));
}
