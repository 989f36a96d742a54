/**
 * Chooses the "opener": the node that opens or creates a backup repository when a person sets it.
 */
import type { Backend } from "@/src/api/backend.ts";
import { kindOf } from "@/src/base/errors.ts";
import type { AnswerOf, ArgsOf, NodeCall } from "@/src/model/calls/node_call.ts";
import { BACKUP_CALLS } from "../model/backup_calls.ts";
import type { RepositoryAccess } from "../model/backup_repository.ts";
import { MAX_ASKED } from "../model/known_repositories.ts";
import { repositoryNodes } from "./read_repository.ts";

/** Sends a call to a node, and returns its answer. */
export type Ask = <C extends NodeCall>(
  nodeId: string,
  call: C,
  args: ArgsOf<C>,
) => Promise<AnswerOf<C>>;

/** A ready node that has restic. */
export interface ResticNode {
  readonly id: string;
  readonly name: string;
}

/**
 * The nodes in the order in which they are tried: managers before workers. Within each group this
 * node is first, because a person who names a folder means one on this node.
 */
export async function candidates(
  backend: Backend,
  managers: readonly string[],
): Promise<ResticNode[]> {
  const isManager = ({ id }: ResticNode) => Number(managers.includes(id));
  const isHere = ({ id }: ResticNode) => Number(id === backend.localState().nodeId);
  const nodes = await repositoryNodes(backend);
  return nodes.sort((a, b) => isManager(b) - isManager(a) || isHere(b) - isHere(a));
}

/**
 * Finds the first node that sees the repository, or else the first that can create it. The nodes
 * get a wrong password for this, which only an existing repository refuses.
 */
export async function findOpener(
  nodes: readonly ResticNode[],
  access: RepositoryAccess,
  ask: Ask,
): Promise<{ opener: ResticNode; isNew: boolean }> {
  const probe = { access: { ...access, password: crypto.randomUUID() } };
  let creator: ResticNode | undefined;
  let firstFailure: unknown;
  for (const node of nodes.slice(0, MAX_ASKED)) {
    // The probe is expected to fail: `unauthorized` means that a repository is there, and
    // `not-found` that the node reaches the address and finds none.
    const error = await ask(node.id, BACKUP_CALLS["backup-open"], probe).catch((error: unknown) =>
      error
    );
    if (kindOf(error) === "unauthorized") return { opener: node, isNew: false };
    if (kindOf(error) !== "not-found") {
      firstFailure ??= error;
      continue;
    }
    creator ??= node;
    // Only a folder can differ between nodes.
    if (!access.url.startsWith("/")) break;
  }
  if (creator) return { opener: creator, isNew: true };
  throw firstFailure;
}
