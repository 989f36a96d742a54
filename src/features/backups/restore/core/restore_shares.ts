/** Builds the requests that a restore sends to the nodes. */
import type { View } from "@/src/model/view.ts";
import type { NodeShare, RequestedPart } from "@/src/features/volumes/replace/model/replacement.ts";
import { isProjectPart } from "../../records/model/project_parts.ts";
import { repositoryAccess } from "../../repository/core/repository_access.ts";
import { foldersOfOtherApps, projectsAround } from "./inner_data.ts";
import type { JobPart, StackJob } from "../../records/model/data_job.ts";

/** A part comes from a snapshot, or from old data that its node has set aside at `Time`. */
export interface RestoredPart extends Pick<JobPart, "Name" | "NodeID" | "Slots" | "RealPath"> {
  readonly Snapshot?: string | undefined;
  readonly SavedAs?: string | undefined;
  readonly Time?: string | undefined;
}

export type RestoreJob = Pick<StackJob, "StartedAt" | "Overwrite" | "Moved" | "BackupAt">;

/**
 * The request for each node. A dry run sends the same requests as the restore.
 * @param stack the stack that is restored as a whole
 */
export function restoreShares(
  view: View,
  parts: readonly RestoredPart[],
  job: RestoreJob,
  stack?: string,
): NodeShare[] {
  const others = foldersOfOtherApps(view, parts, stack);
  return sharesOf(view, parts, job).map(({ nodeId, request }) => {
    const ofOtherApps = others.filter((folder) => folder.nodeId === nodeId)
      .map(({ name, inner, isLost }) => ({ name, inner, isLost }));
    return { nodeId, request: ofOtherApps.length > 0 ? { ...request, ofOtherApps } : request };
  });
}

function sharesOf(view: View, parts: readonly RestoredPart[], job: RestoreJob): NodeShare[] {
  // `Awaited` marks data that a recovery still has to bring back, after the loss of all machines.
  const isNewMachine = parts.some(({ Name }) => view.get("volume", Name)?.Awaited);
  const source = parts.some(({ Snapshot }) => Snapshot)
    ? { source: "repository", access: repositoryAccess(view) } as const
    : { source: "aside" } as const;
  const projects = projectsAround(view, parts.map(({ Name }) => Name));
  const common = {
    ...source,
    at: job.StartedAt,
    mayOverwrite: job.Overwrite ?? false,
    ...(isNewMachine && { isNewMachine }),
    ...(projects.length > 0 && { projects }),
  };
  const requested = (part: RestoredPart): RequestedPart => {
    const isRecovered = isNewMachine && part.Snapshot !== undefined;
    const savedAt = isRecovered ? timeOfProjectFile(view, part, job) : undefined;
    return { ...requestedPart(part, job), ...(savedAt && { staysIfNewerThan: savedAt }) };
  };
  return [...Map.groupBy(parts, ({ NodeID }) => NodeID)]
    .map(([nodeId, onNode]) => ({ nodeId, request: { ...common, parts: onNode.map(requested) } }));
}

function requestedPart(part: RestoredPart, { Moved = [] }: RestoreJob): RequestedPart {
  const { Name: name, RealPath: realPath } = part;
  const savedAs = part.SavedAs ?? Moved.find(({ To }) => To === name)?.From ?? name;
  return {
    name,
    // This tells the node what to fetch: a snapshot's id, or the time of set-aside data.
    version: part.Snapshot ?? part.Time!,
    ...(savedAs !== name && { savedAs }),
    ...(realPath && { realPath }),
  };
}

/**
 * When a project's file was saved; undefined for data. Data that has survived is not awaited, but
 * a project's file has no record that could tell.
 */
function timeOfProjectFile(view: View, part: RestoredPart, job: RestoreJob): string | undefined {
  if (job.BackupAt !== undefined) return isProjectPart(part) ? job.BackupAt : undefined;
  return view.get("volume", part.Name)?.Awaited?.find((data) => data.IsProjectFile)?.BackupAt;
}
