/**
 * Finds the edits that a backup of a stack lacks. A container sees the edits of its originals at
 * once, but the backup has only the copies that were last deployed.
 */
import { callNode } from "@/src/model/calls/call_node.ts";
import { hollowFolders } from "@/src/model/project_files/hollow_folders.ts";
import { matchingOriginals } from "@/src/model/project_files/originals.ts";
import {
  contentDigest,
  entriesOfCopy,
  packedMounts,
} from "@/src/model/project_files/packed_files.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import type { StackState } from "../../records/model/stack_backup.ts";
import type { JobLink } from "@/src/features/volumes/jobs/job_link.calls.ts";
import { FILE_CALLS } from "@/src/features/stacks/project_files/model/file_calls.ts";

const EDITED = FILE_CALLS["project-edited"];
/** Further paths of a stack are not compared. */
const MAX_PATHS = 100;

/** A copy in the backup, with the node and the path of its original. */
interface SavedCopy {
  readonly nodeId: string;
  readonly path: string;
  /** The content in base64, split over the secrets that hold it. */
  readonly pieces: readonly string[];
  /** True for the archive of a mounted file or folder, and false for a plain secret or config. */
  readonly isPacked: boolean;
  readonly hollow: readonly string[];
}

/**
 * The paths of the originals whose content differs from their copies in the backup `state`. If a
 * node does not answer, the result has only the paths that were found until then.
 */
export async function editedOriginals(link: JobLink, state: StackState): Promise<string[]> {
  const copies = state.Services.flatMap((spec) => savedCopies(link.store, state, spec));
  const edited: string[] = [];
  try {
    for (const { nodeId, path, pieces, isPacked, hollow } of copies.slice(0, MAX_PATHS)) {
      const digest = await contentDigest(entriesOfCopy(pieces.join(""), isPacked));
      const isEdited = await callNode(link, nodeId, EDITED, { path, digest, hollow }, link);
      if (isEdited) edited.push(path);
    }
  } catch {
    // The data is saved by now, so a silent node must not fail the backup.
  }
  return edited;
}

function savedCopies(view: View, state: StackState, spec: ServiceSpec): SavedCopy[] {
  const originals = view.byName("service", spec.Name ?? "")?.Originals;
  if (!originals) return [];
  const container = spec.TaskTemplate?.ContainerSpec;
  const packed = packedMounts(container);
  return matchingOriginals(originals, container).flatMap(({ Source, Target, CopyID = "" }) => {
    const ids = packed.get(Target) ?? [CopyID];
    const pieces = ids.map((id) => state.Files.find((file) => file.ID === id)?.Spec?.Data);
    if (!pieces.every((piece) => piece !== undefined)) return [];
    const hollow = hollowFolders(container, { Source, Target });
    return { nodeId: originals.NodeID, path: Source, pieces, isPacked: packed.has(Target), hollow };
  });
}
