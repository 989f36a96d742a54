/**
 * The first steps of a recovery: find the cluster's newest state in the backup repository, and
 * fetch what the cluster needs at its start. There is no cluster yet, so this node runs restic
 * itself.
 */
import { FleetError, withCause } from "@/src/base/errors.ts";
import type { Backend } from "@/src/api/backend.ts";
import { nodeLink, SELF } from "@/src/api/node_answer.ts";
import { concatBytes } from "@/src/base/concat_bytes.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import type { Salvage } from "../core/total_loss.ts";
import { BACKUP_CALLS, STATE_CALLS } from "../../repository/model/backup_calls.ts";
import { identityOf, type RepositoryAccess } from "../../repository/model/backup_repository.ts";
import type { FoundState } from "../recovery.model.ts";
import { checkRepository } from "@/src/features/volumes/replace/model/repository_access.ts";
import { otherClusterNotes, statesToTry } from "../core/state_choice.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import type { Snapshot } from "../../records/model/snapshot.ts";
import { backupCheck, currentCheck } from "../../records/model/repository_check.ts";

/** How many of the newest states are tried. Any node can add one that does not open. */
const MAX_TRIED = 5;

/** The repository that a person has named. `Snapshot` chooses a state other than the newest. */
interface StateRequest {
  readonly URL: string;
  readonly Password: string;
  readonly Env?: RepositoryAccess["env"] | undefined;
  readonly Snapshot?: string | undefined;
}

export interface OpenState {
  readonly found: FoundState;
  /** The state's bytes, still encrypted. */
  readonly file: Uint8Array;
  /** The saved store. */
  readonly view: View;
  /** Opens the repository as the state's cluster. */
  readonly access: RepositoryAccess;
}

/**
 * Reads the real cluster's newest state that the password decrypts.
 * @throws FleetError invalid, not-found, unauthorized
 */
export async function openState(
  backend: Backend,
  { URL: url, Password: password, Env: env = {}, Snapshot: wanted }: StateRequest,
  signal: AbortSignal,
): Promise<OpenState> {
  checkRepository(url, env);
  const access = { url, password, env };
  const link = nodeLink(backend);
  const query = { access, wanted };
  const listed = await callNode(link, SELF, STATE_CALLS["backup-states"], query, { signal });
  const Warnings: string[] = [];
  for (const Snapshot of statesToTry(listed, wanted, url).slice(0, MAX_TRIED)) {
    try {
      const request = { access, snapshot: Snapshot.ID };
      const body = await callNode(link, SELF, STATE_CALLS["backup-state-read"], request, {
        signal,
      });
      const file = concatBytes(await Array.fromAsync(body));
      const Facts = await backend.backupFacts(file, password);
      const view = await backend.backupView(file, password);
      Warnings.push(...otherClusterNotes(listed, Snapshot));
      const found = { Snapshot, Facts, Warnings };
      return { found, file, view, access: { ...access, ...identityOf(clusterOf(view)!) } };
    } catch (error) {
      signal.throwIfAborted();
      Warnings.push(withCause(`the state ${Snapshot.ID} of ${Snapshot.Time} is skipped`, error));
    }
  }
  const [firstFailure] = Warnings;
  throw new FleetError(
    "invalid",
    `no state opens (${firstFailure}): give the password that fleet volume repository got, or choose an older state with --snapshot`,
  );
}

/** The newest and the last good backups of the state's cluster, newest first. */
export async function savedBackups(
  backend: Backend,
  { access, view }: OpenState,
  signal: AbortSignal,
): Promise<Snapshot[]> {
  const check = currentCheck(view);
  const request = { access, newest: !check?.Damage };
  const listed = await callNode(nodeLink(backend), SELF, BACKUP_CALLS["backup-list"], request, {
    signal,
  });
  return listed.filter(({ Foreign }) => !Foreign)
    .map((snapshot) => ({ ...snapshot, ...backupCheck(check, snapshot) }));
}

/** Lists the backups of data, and fetches the images, so that the first tasks find them. */
export async function fetchSalvage(
  backend: Backend,
  state: OpenState,
  signal: AbortSignal,
): Promise<Salvage & { readonly problems: readonly string[] }> {
  const snapshots = await savedBackups(backend, state, signal);
  const fetched = await callNode(nodeLink(backend), SELF, STATE_CALLS["backup-images-fetch"], {
    access: state.access,
    images: state.found.Snapshot.Images,
  }, { signal });
  return { ...fetched, snapshots };
}
