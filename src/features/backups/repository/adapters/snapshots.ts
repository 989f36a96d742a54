/**
 * Deletes snapshots from a repository: the old ones after each backup, and that of a backup which
 * has failed.
 */
import type { KeepRules } from "@/src/model/data/volume_backup.ts";
import type { RepositoryAccess } from "../model/backup_repository.ts";
import { shortResticId } from "../model/restic_ids.ts";
import {
  ensureReserve,
  forgetSnapshots,
  pruneRepository,
  releaseReserve,
} from "./full_repository.ts";
import { type Data, oldStackSnapshots, oldVolumeSnapshots } from "./old_snapshots.ts";
import type { Restic } from "./restic.ts";
import { type Listed, listForRemoval, listSnapshots } from "./snapshot_list.ts";
import { PASS, SET, STACK, STATE, VOID, WHOLE } from "./tag_names.ts";

/** The time for each restic command that discards a snapshot. */
const DISCARD_MS = 60_000;

/** The options for removing old backups. */
export interface Tidying {
  readonly keep: KeepRules;
  /** The id of a stack's backup that stays, whatever `keep` says. */
  readonly spared?: string | undefined;
  /** Whether to delete also the data that no snapshot needs any more. */
  readonly prune: boolean;
  /** Set after a backup has found the repository full. */
  readonly isFull?: boolean;
  /**
   * Set if other nodes have different data under the same names. Their snapshots then do not count
   * for this node's keep rules.
   */
  readonly ownHistory?: boolean;
}

export class Snapshots {
  readonly #restic: Restic;
  readonly #access: RepositoryAccess;

  constructor(restic: Restic, access: RepositoryAccess) {
    this.#restic = restic;
    this.#access = access;
  }

  /**
   * Removes old snapshots of the data, and with `prune` also the data that no snapshot needs. A
   * snapshot of several names goes only if the rules keep it for none of them. Returns the
   * short ids of the removed snapshots.
   */
  async tidy(
    { data, node }: { data: readonly Data[]; node: string | undefined },
    { keep, ownHistory = false, ...pruning }: Tidying,
    signal: AbortSignal,
  ): Promise<string[]> {
    // These tags mark backups of one name and of several, live snapshots, and the notes that
    // another snapshot has failed. The states show how the repository's clusters are related.
    const found = await listForRemoval(this.#restic, [WHOLE, SET, PASS, VOID, STATE], signal);
    const old = oldVolumeSnapshots(found, { access: this.#access, data, node, keep, ownHistory });
    return await this.#forget(old, pruning, signal);
  }

  /**
   * Removes a stack's old backups, each with all of its snapshots, and the snapshots that its
   * failed backups have left. Returns the short ids of the removed snapshots.
   */
  async tidyStack(
    stack: string,
    { keep, spared, ...pruning }: Tidying,
    signal: AbortSignal,
  ): Promise<string[]> {
    const found = await listForRemoval(this.#restic, [STACK + stack, STATE], signal);
    const old = oldStackSnapshots(found, keep, this.#access, spared);
    return await this.#forget(old, pruning, signal);
  }

  /**
   * Removes the snapshots, and returns their short ids. In a full repository, it first deletes the
   * reserve, a file that holds room for this work. That file is then written again only after a
   * prune has freed some room.
   */
  async #forget(
    snapshots: readonly Listed[],
    { prune, isFull }: Pick<Tidying, "prune" | "isFull">,
    signal: AbortSignal,
  ): Promise<string[]> {
    if (isFull) await releaseReserve(this.#access.url, signal);
    const ids = snapshots.map(({ id }) => id);
    await forgetSnapshots(this.#restic, { url: this.#access.url, ids }, signal);
    if (prune) await pruneRepository(this.#restic, this.#access.url, signal);
    if (prune || !isFull) await ensureReserve(this.#access.url, signal);
    return snapshots.map(({ id }) => shortResticId(id));
  }

  /**
   * Removes a failed backup's snapshot. If it stays, as in an append-only repository, marks it so
   * that it is never offered. `folder` is for a temporary file.
   */
  async discard(id: string, folder: string): Promise<void> {
    const limit = () => AbortSignal.timeout(DISCARD_MS);
    // Only the list tells the result: some versions of restic succeed without removing anything.
    await this.#restic.command(["forget", id], { signal: limit() }).catch(() => {});
    const remaining = await listSnapshots(this.#restic, { tags: [WHOLE, SET], signal: limit() });
    if (!remaining.some((snapshot) => snapshot.id.startsWith(id))) return;
    const file = await Deno.makeTempFile({ dir: folder, prefix: "void-" });
    try {
      const args = ["backup", "--host", shortResticId(id), "--tag", VOID, "--", file];
      await this.#restic.command(args, { signal: limit() });
    } finally {
      await Deno.remove(file);
    }
  }
}
