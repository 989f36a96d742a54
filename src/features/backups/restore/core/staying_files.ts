/** Finds the project parts whose restore would change more than the app's own mounted files. */
import { isInside } from "@/src/model/data/task_data.ts";
import type { NodeData } from "@/src/model/data/volume.ts";

/** What a node has at the path of a project part. */
export interface PresentFile {
  readonly name: string;
  /** Where the name leads now. Empty if it leads nowhere. */
  readonly realPath: string;
  /** Where the name led when the file was saved, if it had a link then. */
  readonly savedPath?: string | undefined;
  /** Undefined if the file is missing. */
  readonly data?: Pick<NodeData, "isShared" | "isEmpty"> | undefined;
}

/**
 * Why a restore leaves the file as it is; undefined if it may replace the file.
 * @param realFolder where the project's folder leads
 */
export function whyFileStays(file: PresentFile, realFolder: string): string | undefined {
  const { name, realPath, savedPath = name, data } = file;
  if (realPath === "") return "it is behind a broken link";
  if (data?.isShared) return "it is on a network file system now";
  if (realPath === realFolder) {
    // It also has the compose file, the history of Git, and whatever else the owner keeps there.
    return data && !data.isEmpty ? "it is the project's whole folder" : undefined;
  }
  if (realPath === name) return undefined;
  // Only the part below the project's folder is compared, because that folder may have moved.
  const inner = realPath.slice(realFolder.length);
  const isOwnFile = isInside(realPath, realFolder) &&
    (name.endsWith(inner) || savedPath.endsWith(inner));
  return isOwnFile ? undefined : `a link leads from there to ${realPath} now`;
}
