/** Decides on which node a path is put back, and whether the cluster's other work allows it now. */
import { FleetError } from "@/src/base/errors.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { checkIdle, mayBeReplaced } from "@/src/core/data/jobs/reservation.ts";
import { placeOfSlot } from "@/src/core/data/location/places.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import {
  dataTitle,
  isFolder,
  isInside,
  overlaps,
  writtenSources,
} from "@/src/model/data/task_data.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { busyWith } from "@/src/model/job.ts";
import type { View } from "@/src/model/view.ts";
import { servicesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { checkNoFailover } from "../../jobs/core/job_checks.ts";
import type { StackRecord } from "../../records/model/stack_backup.ts";
import { type FolderOfOtherApp, foldersOfOtherApps } from "../../restore/core/inner_data.ts";
import type { SavedPart } from "./backup_paths.ts";
import { isProjectPart } from "../../records/model/project_parts.ts";
import { jobOfStack } from "../../records/model/data_job.ts";

/**
 * The node that has the part's data today. The data may have moved since the backup.
 * @throws FleetError conflict if no node has it
 */
export function presentNode(view: View, { Name, Slots, Node }: SavedPart): string {
  const volume = view.get("volume", Name);
  const place = Slots.map((slot) => placeOfSlot(volume, slot)).find(Boolean) ??
    volume?.Places.find(({ NodeID }) => nameOfNode(view, NodeID) === Node);
  if (place && !place.GoneAt) return place.NodeID;
  // A project's file has no record, and stays on its node.
  const [node] = isProjectPart({ Slots }) ? view.nodesNamed(Node) : [];
  if (node) return node.ID;
  throw new FleetError(
    "conflict",
    `no node has ${
      dataTitle(Name)
    } now: add --to FOLDER, or bring back all of it with fleet volume restore ${shellWord(Name)}`,
  );
}

const volumesAround = (view: View, name: string): Volume[] =>
  [...view.all("volume")].filter(({ ID }) => overlaps(ID, name));

/** @throws FleetError conflict, unavailable while a job has reserved the stack or this data */
export function checkNoJob(view: View, stack: string, name: string): void {
  const job = jobOfStack(view, stack);
  if (job) throw busyWith(job);
  for (const volume of volumesAround(view, name)) checkIdle(volume);
  checkNotReplaced(view, name);
}

/**
 * A backup that begins during the restore of a path does no harm, because it sees each file whole.
 * @throws FleetError conflict, unavailable once a job moves or replaces this data
 */
export function checkNotReplaced(view: View, name: string): void {
  for (const volume of volumesAround(view, name)) {
    if (mayBeReplaced(volume)) checkIdle(volume);
    checkNoFailover(view, volume);
  }
}

/** The folders that the stack's containers can write to, now or with the `former` specs. */
export function writableFolders(
  view: View,
  stack: string,
  former: StackRecord["State"]["Services"],
): string[] {
  const specs = [...former, ...servicesOf(view, stack).map(({ Spec }) => Spec)];
  const sources = specs.flatMap(({ TaskTemplate }) => writtenSources(TaskTemplate));
  return [...new Set(sources.filter(isFolder))];
}

/**
 * The folders of other apps inside the restored path, which stay as they are.
 * @throws FleetError conflict if the path itself lies in such a folder
 */
export function foldersToSpare(
  view: View,
  { stack, nodeId }: { readonly stack: string; readonly nodeId: string },
  { part, inner }: { readonly part: Pick<SavedPart, "Name" | "Slots">; readonly inner: string },
): FolderOfOtherApp[] {
  const folders = foldersOfOtherApps(view, [{ ...part, NodeID: nodeId }], stack)
    .filter(({ isLost }) => !isLost);
  const around = folders.findLast((folder) => isInside(`${inner}/`, folder.inner));
  if (!around) return folders.filter((folder) => isInside(folder.inner, inner));
  throw new FleetError(
    "conflict",
    `${around.path} belongs to ${around.owner}: restore that app, or add --to FOLDER`,
  );
}
