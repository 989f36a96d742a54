/**
 * Finds the services that a deployment must restart, although their specs stay the same. A
 * container keeps the file or folder that it has mounted, also when Git or an editor makes a new
 * one at its path.
 */
import { nodeLink } from "@/src/api/node_answer.ts";
import type { RouteParts } from "@/src/api/routes/parts.ts";
import { servicesOf } from "../records/core/stack_services.ts";
import { lastingTasks, replacedPaths } from "./core/stale_files.ts";
import { askMounts, nodesWithMounts } from "./calls/ask_mounts.ts";
import type { DeployRequest } from "../request/request.model.ts";
import { readAs } from "../request/read_as.handlers.ts";

/**
 * The paths that were made anew under running containers, by the names of their services. The nodes
 * are asked now, because `git checkout && fleet up` is quicker than the leader's regular check. The
 * map is empty if the request does not come from a person's folder, or replaces no containers.
 */
export async function replacedFiles(
  parts: RouteParts,
  stack: string,
  { Folder, Run, Selection }: DeployRequest,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, readonly string[]>> {
  const keepsContainers = Run || Selection?.NoRecreate || Selection?.Start === false;
  if (!Folder || Folder.Checkout || keepsContainers) return new Map();
  const nodeIds = await readAs(parts, (view) => {
    const tasks = servicesOf(view, stack).flatMap((service) => lastingTasks(view, service));
    return nodesWithMounts(view, tasks);
  }, signal);
  if (nodeIds.length === 0) return new Map();
  const { detached } = await askMounts(nodeLink(parts.own), nodeIds, stack, signal);
  return await readAs(parts, (view) => {
    const paths = new Map<string, string[]>();
    for (const service of servicesOf(view, stack)) {
      paths.set(service.Spec.Name!, replacedPaths(view, service, detached));
    }
    return paths;
  }, signal);
}
