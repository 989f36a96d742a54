/**
 * The work of `fleet volume repository URL`: one node, the "opener", opens or creates the
 * repository, and adds a second key. All other nodes get only that key, so the person's password
 * stays on the managers.
 */
import type { Backend } from "@/src/api/backend.ts";
import { nodeLink } from "@/src/api/node_answer.ts";
import { FleetError, kindOf, messageOf, withCause } from "@/src/base/errors.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import {
  checkNewPassword,
  type NodesKey,
  type RepositoryAccess,
} from "../model/backup_repository.ts";
import { BACKUP_CALLS, STATE_CALLS } from "../model/backup_calls.ts";
import { knownRepositories, recognise } from "../model/known_repositories.ts";
import { sealingPassword } from "../../records/model/stack_backup.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import type { Cluster } from "@/src/model/cluster/cluster.ts";
import type { BackupRepository } from "@/src/model/data/volume_backup.ts";
import { type Ask, candidates, findOpener, type ResticNode } from "./find_opener.ts";
import {
  locationWarnings,
  oldRestics,
  tryOpening,
  versionWarnings,
} from "./repository_warnings.ts";
import { shownUrl } from "@/src/features/volumes/replace/model/repository_access.ts";

/** What the store says before the repository is set. */
interface ClusterFacts {
  readonly cluster: Cluster | undefined;
  /** The ids of the managers. */
  readonly managers: readonly string[];
}

/** What the nodes have found at the repository's address. */
interface Finding {
  readonly opener: ResticNode;
  /** True if there is no repository yet. */
  readonly isNew: boolean;
  /** Set if the cluster uses this repository, or has used it before. */
  readonly known?: BackupRepository | undefined;
}

/** How the opener must open the repository. */
interface Opening extends Finding {
  readonly access: RepositoryAccess;
  /** Whether some node's restic needs a new repository to have the old format. */
  readonly oldFormat: boolean;
  /** The key for nodes that the cluster has stored, if it is used again. */
  readonly storedKey: NodesKey | undefined;
}

export const workerWarning = (name: string): string =>
  `no manager reaches the repository, so worker ${name} got the password that also opens the cluster's state`;

/**
 * Makes the repository at `given.url` the cluster's. `isGenerated` says that the person gave no
 * password, so fleet has generated one. Such a password is used only for a new repository.
 * @returns whether the repository was created, and `problems`, which are only warnings
 * @throws FleetError conflict, invalid, unauthorized, unavailable
 */
export async function setRepository(
  backend: Backend,
  given: RepositoryAccess,
  isGenerated: boolean,
  signal: AbortSignal,
): Promise<{ isNew: boolean; problems: string[] }> {
  const { url, env } = given;
  const ask: Ask = (nodeId, call, args) =>
    callNode(nodeLink(backend), nodeId, call, args, { signal });
  const { value: facts } = await backend.read(readCluster);
  const nodes = await candidates(backend, facts.managers);
  const { opener, isNew } = await findOpener(nodes, given, ask);
  const target = { link: nodeLink(backend), nodeId: opener.id, signal };
  // `recognise` tries the stored keys of the present and the former repositories at this address.
  const known = isNew
    ? undefined
    : await recognise(target, { URL: url, Env: env }, knownRepositories(facts.cluster));
  const finding: Finding = { opener, isNew, known };

  const { access, storedKey } = chooseCredentials(given, isGenerated, finding);
  const outdated = await oldRestics(nodes, access, ask);
  const oldFormat = isNew && outdated.length > 0;
  const opening: Opening = { ...finding, access, storedKey, oldFormat };
  const { key, warnings } = await openWithKey(opening, facts, ask);
  const settings = {
    url,
    password: access.password,
    env,
    ...(key && { key }),
    knownKey: known?.KeyID,
  };
  await backend.call("repository.set", settings, signal);

  // The repository is set. The rest only gathers warnings.
  const problems = [...versionWarnings(outdated, isNew), ...warnings];
  if (isNew && isGenerated && facts.cluster?.BackupRepository) {
    problems.push("keep the password of the former repository too: the new one does not open it");
  }
  problems.push(...await locationWarnings(backend, url, opener, signal));
  const nodesAccess = key ? { ...access, password: key.password, key: key.id } : access;
  problems.push(...await tryOpening(nodes.filter((node) => node !== opener), nodesAccess, ask));
  return { isNew, problems };
}

/**
 * If the person gave no password for a known repository, its stored password and key are used.
 * @throws FleetError invalid if a new password is too short; conflict if the password is unknown
 */
function chooseCredentials(
  given: RepositoryAccess,
  isGenerated: boolean,
  { isNew, known }: Finding,
): Pick<Opening, "access" | "storedKey"> {
  if (isNew) checkNewPassword(given.password);
  if (isNew || !isGenerated) return { access: given, storedKey: undefined };
  if (!known) {
    throw new FleetError(
      "conflict",
      `there is a repository at ${
        shownUrl(given.url)
      } already: give its password with --password-file`,
    );
  }
  // Adding a key sends the person's password to the opener, which can be a worker. The person has
  // not given the password this time, so the stored key is used again instead.
  // A stored `Password` with a `KeyID` is the nodes'. `sealingPassword` returns the person's.
  const storedKey = known.KeyID ? { id: known.KeyID, password: known.Password } : undefined;
  return { access: { ...given, password: sealingPassword(known) }, storedKey };
}

/**
 * Has the opener create or open the repository, and returns the key for nodes. The key is absent
 * if adding it fails.
 */
async function openWithKey(
  opening: Opening,
  { managers }: ClusterFacts,
  ask: Ask,
): Promise<{ key?: NodesKey; warnings: string[] }> {
  const { opener, isNew, access, storedKey } = opening;
  if (storedKey) return { key: storedKey, warnings: [] };
  // Adding the key shows that an existing repository opens, so only a new one needs this step.
  if (isNew) await openRepository(opening, ask);
  try {
    const key = await ask(opener.id, STATE_CALLS["backup-key"], { access });
    const isWorker = !managers.includes(opener.id);
    return { key, warnings: key && isWorker ? [workerWarning(opener.name)] : [] };
  } catch (error) {
    // A repository that can only be read still serves restores. This throws if it cannot be read.
    await openRepository(opening, ask);
    const warning = withCause("the cluster's state is not saved until a key can be added", error);
    return { warnings: [warning] };
  }
}

function readCluster(view: View): ClusterFacts {
  const nodes = [...view.all("node")];
  return {
    cluster: clusterOf(view),
    managers: nodes.filter(({ Role }) => Role === "manager").map(({ ID }) => ID),
  };
}

async function openRepository(
  { opener, access, isNew, oldFormat }: Opening,
  ask: Ask,
): Promise<void> {
  try {
    await ask(opener.id, BACKUP_CALLS["backup-open"], { access, create: isNew, oldFormat });
  } catch (error) {
    if (kindOf(error) !== "unavailable") throw error;
    throw new FleetError("unavailable", `${opener.name}: ${messageOf(error)}`);
  }
}
