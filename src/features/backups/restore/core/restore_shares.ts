/** Builds the requests that a restore sends to the nodes. */
import type { View } from "@/src/model/view.ts";
import { type NodeShare, nodeShares } from "@/src/features/volumes/replace/model/replacement.ts";
import type { StackJob } from "../../records/model/stack_backup.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import { repositoryAccess } from "../../repository/core/repository_access.ts";

/** A part comes from a snapshot, or from old data that its node has set aside at `Time`. */
export interface RestoredPart extends Pick<StackPart, "Name" | "NodeID"> {
  readonly Snapshot?: string | undefined;
  readonly Time?: string | undefined;
}

/** The request for each node. A dry run sends the same requests as the restore. */
export function restoreShares(
  view: View,
  parts: readonly RestoredPart[],
  job: Pick<StackJob, "StartedAt" | "Overwrite">,
): NodeShare[] {
  // A part's `version` tells the node what to fetch: a snapshot's id, or the time of set-aside
  // data.
  const versioned = parts.map((part) => ({ ...part, version: part.Snapshot ?? part.Time! }));
  // `Awaited` marks data that a recovery still has to bring back, after the loss of all machines.
  const isNewMachine = parts.some(({ Name }) => view.get("volume", Name)?.Awaited);
  const common = {
    at: job.StartedAt,
    mayOverwrite: job.Overwrite ?? false,
    ...(isNewMachine && { isNewMachine }),
  };
  if (parts.some(({ Snapshot }) => Snapshot)) {
    return nodeShares(versioned, {
      ...common,
      source: "repository",
      access: repositoryAccess(view),
    });
  }
  return nodeShares(versioned, { ...common, source: "aside" });
}
