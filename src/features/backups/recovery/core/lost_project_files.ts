/**
 * After the loss of all machines, the projects' mounted files are awaited like data, so that no app
 * starts on the older copies of its last deployment.
 */
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { type AwaitedData, isReplica } from "@/src/model/data/volume_backup.ts";
import { isFolder } from "@/src/model/data/task_data.ts";
import { timeMs } from "@/src/model/meta.ts";
import { matchingOriginals } from "@/src/model/project_files/originals.ts";
import type { Service } from "@/src/model/services/service.ts";
import { slotName } from "@/src/model/tasks/task.ts";
import type { View } from "@/src/model/view.ts";
import { stackNames } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { servicesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import { isProjectPart } from "../../records/model/project_parts.ts";
import type { Snapshot } from "../../records/model/snapshot.ts";
import { backupCover } from "../../schedules/core/covered_data.ts";
import { pathsReadBy } from "../../schedules/core/project_parts.ts";

/** The times in lists of snapshots are cut to whole seconds. */
const ROUNDING_MS = 1_000;

/**
 * The project parts that a backup brings back, by their paths.
 * @param snapshots newest first
 */
export function lostProjectFiles(
  view: View,
  snapshots: readonly Snapshot[],
): Map<string, AwaitedData> {
  const lost = new Map<string, AwaitedData>();
  // The restored cluster's own node is not ready yet, and the backups decide what comes back.
  const isKnown = (nodeId: string) => view.get("node", nodeId) !== undefined;
  for (const stack of stackNames(view)) {
    const services = servicesOf(view, stack);
    const { parts } = backupCover(view, stack, undefined, isKnown);
    for (const part of parts.filter(isProjectPart)) {
      const snapshot = snapshots.find(({ Volume }) => Volume === part.Name);
      // A volume has a record of its own, and is awaited like data.
      if (!snapshot || !isFolder(part.Name)) continue;
      const savedMs = timeMs(snapshot.Time) + ROUNDING_MS;
      if (services.some((service) => copiedAtMs(view, service, part.Name) > savedMs)) continue;
      lost.set(part.Name, {
        Node: nameOfNode(view, part.NodeID),
        Slots: services.flatMap((service) => slotsReading(view, service, part)),
        BackupAt: snapshot.Time,
        IsProjectFile: true,
      });
    }
  }
  return lost;
}

/** When the cluster stored the service's copy of the path. Zero without a copy. */
function copiedAtMs(view: View, { Originals, Spec }: Service, path: string): number {
  const { CopyID = "" } = matchingOriginals(Originals, Spec.TaskTemplate?.ContainerSpec)
    .find(({ Source }) => Source === path) ?? {};
  return timeMs((view.get("secret", CopyID) ?? view.get("config", CopyID))?.CreatedAt);
}

/** The service's replicas that have read the part on its node. */
function slotsReading(view: View, service: Service, { Name, NodeID }: StackPart): string[] {
  if (!pathsReadBy(service).includes(Name)) return [];
  const tasks = [...view.tasksOfService(service.ID)]
    .filter((task) => task.NodeID === NodeID && task.DesiredState === "running");
  return [...new Set(tasks.map(slotName))].filter(isReplica);
}

/** Gives the snapshots of awaited files their readers' slots, so that they follow those slots. */
export function withReaders(view: View, snapshots: readonly Snapshot[]): Snapshot[] {
  return snapshots.map((snapshot) => {
    const file = view.get("volume", snapshot.Volume)?.Awaited?.find((data) => data.IsProjectFile);
    return file?.Slots.length ? { ...snapshot, Slots: file.Slots } : snapshot;
  });
}
