/**
 * Computes a short text that changes whenever a file of some data changes. It rests on the rule in
 * `../DESIGN.md`: every write after a flush changes a file's ctime. So a copy that flushes and
 * reads after this fingerprint stays current for as long as the fingerprint is the same.
 */
import { createHash } from "node:crypto";
import { bytePath } from "../../disks/adapters/byte_paths.ts";
import { MARGIN_MS, provesByTime } from "../../disks/adapters/file_systems.ts";
import { mountingOf } from "../../disks/adapters/mountings.ts";
import { walk } from "../../disks/adapters/walk.ts";
import { hasChangedLately, type StampedFile, stampedFile, WriteBarrier } from "./write_barrier.ts";

/** With more entries, a patch that finds nothing costs less than this walk. */
const MAX_ENTRIES = 5_000;

/** Undefined if the file system proves nothing, if a file has just changed, or if there are many. */
export async function fingerprintOf(
  paths: readonly string[],
  signal: AbortSignal,
): Promise<string | undefined> {
  if (!paths.every(provesByTime)) return undefined;
  const settledMs = Date.now() - MARGIN_MS;
  const hash = createHash("sha256").update(mountingOf(...paths));
  const recent: StampedFile[] = [];
  const busy = new AbortController();
  const options = { signal: AbortSignal.any([signal, busy.signal]) };
  let entries = 0;
  try {
    const isWhole = await walk(paths.map(bytePath), options, (entry) => {
      const { path, id, ctime, size } = entry;
      const file = stampedFile(entry);
      // Timestamps are coarse, so the file could change again and keep this ctime.
      if (file.ctimeMs >= settledMs || ++entries > MAX_ENTRIES) busy.abort();
      if (entry.type === "f" && hasChangedLately(file)) recent.push(file);
      hash.update(`${ctime} ${size} ${id} ${path}\0`);
    });
    if (!isWhole || busy.signal.aborted) return undefined;
    return await mayOutlastCopy(recent, signal) ? undefined : hash.digest("hex");
  } catch (error) {
    if (busy.signal.aborted) return undefined;
    throw error;
  }
}

/** Whether one of the files can have a write under way for which the copy does not wait. */
async function mayOutlastCopy(
  files: readonly StampedFile[],
  signal: AbortSignal,
): Promise<boolean> {
  if (files.length === 0) return false;
  const barrier = await WriteBarrier.open(signal);
  return files.some((file) => barrier.mayOutlastWait(file));
}
