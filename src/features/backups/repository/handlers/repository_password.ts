/**
 * Gives the backup repository a new password: a node adds the new keys, and the managers store
 * them. The person need not know the old password, because the cluster has it.
 */
import type { Backend } from "@/src/api/backend.ts";
import { nodeLink } from "@/src/api/node_answer.ts";
import { bad, FleetError, messageOf } from "@/src/base/errors.ts";
import { callNode, type NodeLink } from "@/src/model/calls/call_node.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import { nodesForBackups } from "../core/repository_access.ts";
import { accessOf, checkNewPassword, type RepositoryAccess } from "../model/backup_repository.ts";
import { BACKUP_CALLS, STATE_CALLS } from "../model/backup_calls.ts";
import { disksInTurn, MAX_ASKED } from "../model/known_repositories.ts";
import { sealingPassword } from "../../records/model/stack_backup.ts";
import { askAnyNode, repositoryInPlace } from "./read_repository.ts";
import { workerWarning } from "./set_repository.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import { descentOf } from "@/src/model/cluster/descent.ts";
import { makerText, mayStillRun, newestOfEachCluster } from "../model/cluster_traces.ts";

/**
 * Changes the password through the first node that reaches the repository. Returns warnings.
 * `locksOutOthers` is the person's consent that other clusters lose the repository.
 * @throws FleetError conflict, invalid, not-found, unavailable
 */
export async function changePassword(
  backend: Backend,
  { password, locksOutOthers }: { readonly password: string; readonly locksOutOthers: boolean },
  signal: AbortSignal,
): Promise<string[]> {
  checkNewPassword(password);
  // restic reads the password as a line, and trims one that comes from a file.
  if (/^\s|\s$|\p{Cc}/u.test(password)) bad("a password is one line, without spaces at its ends");
  const { value: nodes } = await backend.read(candidates);
  const { repository, cluster } = await repositoryInPlace(backend, signal);
  const link = nodeLink(backend);
  const access = accessOf(repository);
  const node = await firstToOpen(link, nodes, access, signal);
  const others = locksOutOthers ? undefined : await lockedOutText(backend, signal);
  if (others) throw new FleetError("conflict", `${others}: add --yes to accept that`);
  const request = { access, password, old: sealingPassword(repository) };
  const keys = await callNode(link, node.ID, STATE_CALLS["backup-password"], request, { signal });
  const change = { ...keys, createdAt: repository.CreatedAt, password };
  await backend.call("repository.password", change, signal);

  const warnings: string[] = [];
  if (node.Role !== "manager") warnings.push(workerWarning(nodeName(node)));
  if (disksInTurn(cluster).length > 1) {
    warnings.push(
      "the other disks at this address keep their passwords: repeat this with each of them",
    );
  }
  return warnings;
}

/** Says which other clusters a new password would lock out. Undefined if there are none. */
export async function lockedOutText(
  backend: Backend,
  signal: AbortSignal,
): Promise<string | undefined> {
  const states = await askAnyNode(backend, STATE_CALLS["backup-states"], {}, signal);
  const { value: ownId } = await backend.read((view) => descentOf(clusterOf(view)!).ID);
  const others = newestOfEachCluster(states)
    .filter(({ Maker }) => Maker.ID !== ownId && mayStillRun(Maker, Date.now()));
  if (others.length === 0) return undefined;
  return `another cluster has lately used this repository (${
    others.map(makerText).join("; ")
  }), and makes no backups until it gets the new password`;
}

/** The nodes that can change a password, managers first. */
function candidates(view: View): Node[] {
  return nodesForBackups(view)
    .sort((a, b) => Number(b.Role === "manager") - Number(a.Role === "manager"));
}

/**
 * The first of the nodes that can open the repository. Only this node then gets the person's old
 * and new password.
 * @throws FleetError unavailable
 */
async function firstToOpen(
  link: NodeLink,
  nodes: readonly Node[],
  access: RepositoryAccess,
  signal: AbortSignal,
): Promise<Node> {
  const failures: string[] = [];
  for (const node of nodes.slice(0, MAX_ASKED)) {
    try {
      await callNode(link, node.ID, BACKUP_CALLS["backup-open"], { access }, { signal });
      return node;
    } catch (error) {
      failures.push(`${nodeName(node)}: ${messageOf(error)}`);
    }
  }
  throw new FleetError(
    "unavailable",
    failures.join("; ") || "no ready node has restic: see fleet node ls",
  );
}
