/** Which nodes can open the backup repository, and with which address and key. */
import { FleetError } from "@/src/base/errors.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import { accessOf, type RepositoryAccess } from "../model/backup_repository.ts";
import { takesWork } from "@/src/model/nodes/working_nodes.ts";

export const noRepository = (): FleetError =>
  new FleetError("conflict", "the cluster has no backup repository: fleet volume repository URL");

/**
 * The address and key with which a node opens the backup repository.
 * @throws FleetError conflict
 */
export function repositoryAccess(view: View): RepositoryAccess {
  const cluster = clusterOf(view);
  if (!cluster?.BackupRepository) throw noRepository();
  return accessOf(cluster.BackupRepository, cluster);
}

/** Returns the ready nodes that can use the backup repository. Those that take work come first. */
export function nodesForBackups(view: View): Node[] {
  return [...view.all("node")].filter((node) => node.Status.State === "ready" && hasRestic(node))
    .sort((a, b) => Number(takesWork(b)) - Number(takesWork(a)) || (a.ID < b.ID ? -1 : 1));
}

/** By the node's last description, whatever its state is. */
export function hasRestic(node: Node): boolean {
  const support = node.Description?.Volumes;
  return support !== undefined && support.BackupProblem === undefined;
}
