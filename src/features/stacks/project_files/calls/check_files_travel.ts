/** Asks a project's node, before a move, whether its files still fit into the cluster. */
import { digestOf } from "@/src/base/digest.ts";
import type { NodeLink } from "@/src/model/calls/call_node.ts";
import { lastTaskAtProject, UNSTORED_WAY_OUT } from "@/src/model/project_files/leaving_files.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { View } from "@/src/model/view.ts";
import { dataOf, roomObstacle, type SeenFile, seenFiles } from "../model/seen_files.ts";
import { fetchContent } from "./fetch_content.ts";
import type { FileCheck } from "@/src/features/volumes/jobs/stack_lookups.model.ts";

interface LeavingFile extends SeenFile {
  readonly service: string;
  /** The contents that the cluster has: the deployed copy, and a stored edit. */
  readonly stored: readonly string[];
}

export function fileCheck(view: View, services: readonly Service[], to: string): FileCheck {
  const files = leavingFiles(view, services, to);
  return (link, read, signal) => whyFilesStay(link, files, read, signal);
}

/** The files that these services have in place, and that they would leave for the node `to`. */
function leavingFiles(view: View, services: readonly Service[], to: string): LeavingFile[] {
  return services.flatMap((service) => {
    const task = lastTaskAtProject(view, service);
    if (!task || task.NodeID === to) return [];
    if (view.get("node", task.NodeID!)?.Status.State !== "ready") return [];
    return seenFiles(view, service, task).map((file) => ({
      ...file,
      service: service.Spec.Name ?? "",
      stored: [file.copyIds, file.editIds].filter((ids) => ids !== undefined)
        .map((ids) => ids.map((id) => dataOf(view, id)).join("")),
    }));
  });
}

/**
 * One refusal for each file whose present content cannot go along.
 * @param read runs a function on the store
 * @throws FleetError if the project's node does not answer
 */
async function whyFilesStay(
  link: NodeLink,
  files: readonly LeavingFile[],
  read: <T>(look: (view: View) => T) => Promise<T>,
  signal: AbortSignal,
): Promise<string[]> {
  const refusals: string[] = [];
  for (const file of files) {
    const known = await Promise.all(file.stored.map((content) => digestOf(content)));
    const content = await fetchContent(link, file, known, signal);
    const obstacle = content.State === "new"
      ? await read((view) => roomObstacle(view, file, content.pieces))
      : content.State === "unfit" && content.Obstacle;
    if (!obstacle) continue;
    refusals.push(
      `${file.service} would get an older ${file.Source}, because it ${obstacle}: ${UNSTORED_WAY_OUT}`,
    );
  }
  return refusals;
}
