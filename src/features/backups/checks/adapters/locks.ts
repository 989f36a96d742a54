/**
 * Finds damaged lock files during a check of the backup repository. A lock that restic cannot read
 * stops all backups. An empty lock, as a power cut leaves it, is no damage: restic ignores it.
 */
import { silentMounts } from "@/src/features/volumes/disks/adapters/silent_mounts.ts";
import type { RepositoryReader } from "../../repository/adapters/repository_reader.ts";

/** Reads these locks of the repository at `url`, and notes the bad ones in the reader. */
export async function verifyLocks(
  reader: RepositoryReader,
  url: string,
  lockIds: readonly string[],
): Promise<void> {
  if (!url.startsWith("/")) return await verifyRemoteLocks(reader, lockIds);
  // `silentMounts` makes the work fail, and not hang, if the folder's file server does not answer.
  const filled = await silentMounts.during([url], reader.signal, () => nonEmpty(url, lockIds));
  await reader.verify("lock", filled);
}

/**
 * For a repository that is no local folder. restic does not tell a file's size, and has the same
 * error for an empty lock as for a changed one. So unreadable locks count as bad only if they
 * really stop restic.
 */
async function verifyRemoteLocks(
  reader: RepositoryReader,
  lockIds: readonly string[],
): Promise<void> {
  await reader.verify("lock", lockIds);
  const unreadable = [...reader.bad]
    .filter(([, file]) => file.Kind === "lock" && file.Flaw !== "missing");
  if (unreadable.length === 0) return;
  if (await reader.isStoppedByLock()) return;
  for (const [id] of unreadable) reader.bad.delete(id);
}

async function nonEmpty(folder: string, lockIds: readonly string[]): Promise<string[]> {
  const filled: string[] = [];
  for (const id of lockIds) {
    const info = await Deno.stat(`${folder}/locks/${id}`).catch(() => undefined);
    if (info?.size !== 0) filled.push(id);
  }
  return filled;
}
