/**
 * A run of restic that is killed leaves its lock in the repository, and that lock blocks the
 * removal of old backups. This file removes such locks.
 */
import { kindOf } from "@/src/base/errors.ts";
import { timeMs } from "@/src/model/meta.ts";
import { RepositoryReader } from "./repository_reader.ts";
import type { Restic } from "./restic.ts";

/**
 * A repository lock older than this was left behind by a restic run that has ended. A live run
 * renews its locks every 5 minutes, so the limit allows for two missed renewals.
 */
const DEAD_LOCK_MS = 11 * 60_000;

/**
 * Removes the locks that killed restic runs left behind. First, `restic unlock` removes this
 * machine's stale locks and any lock older than half an hour. The remaining locks are then
 * removed only if every one belongs to a host in `hosts` and is older than {@link DEAD_LOCK_MS}.
 */
export async function clearLocks(
  restic: Restic,
  hosts: readonly string[],
  nowMs: number,
  signal: AbortSignal,
): Promise<void> {
  const reader = new RepositoryReader(restic, signal);
  await restic.command(["unlock"], { signal });
  const ids = await reader.list("lock");
  if (ids.length === 0 || hosts.length === 0) return;
  for (const id of ids) {
    const lock = await reader.json<{ time: string; hostname: string }>("cat", "lock", id)
      .catch((error: unknown) => {
        if (kindOf(error) !== "corrupt") throw error;
        return "unreadable" as const;
      });
    // An empty lock may be one that a live run is writing.
    if (!lock || lock === "unreadable") return;
    const isDead = hosts.includes(lock.hostname) && nowMs - timeMs(lock.time) > DEAD_LOCK_MS;
    if (!isDead) return;
  }
  await restic.command(["unlock", "--remove-all"], { signal });
}
