/**
 * Computes a short text that changes whenever a file of some data changes. It rests on the proof of
 * `scan_files.ts`: every write after a flush changes a file's ctime. So a copy that flushes and
 * reads after this fingerprint stays current for as long as the fingerprint is the same.
 */
import { createHash } from "node:crypto";
import { bytePath } from "../../disks/adapters/byte_paths.ts";
import { MARGIN_MS, provesByTime } from "../../disks/adapters/file_systems.ts";
import { walk } from "../../disks/adapters/walk.ts";

/** With more entries, a patch that finds nothing costs less than this walk. */
const MAX_ENTRIES = 5_000;

/** Undefined if the file system proves nothing, if a file has just changed, or if there are many. */
export async function fingerprintOf(
  paths: readonly string[],
  signal: AbortSignal,
): Promise<string | undefined> {
  if (!paths.every(provesByTime)) return undefined;
  const settledMs = Date.now() - MARGIN_MS;
  const hash = createHash("sha256");
  const busy = new AbortController();
  const options = { signal: AbortSignal.any([signal, busy.signal]) };
  let entries = 0;
  try {
    const isWhole = await walk(paths.map(bytePath), options, ({ path, id, ctime, size }) => {
      // Timestamps are coarse, so the file could change again and keep this ctime.
      if (1_000 * Number(ctime) >= settledMs || ++entries > MAX_ENTRIES) busy.abort();
      hash.update(`${ctime} ${size} ${id} ${path}\0`);
    });
    return isWhole && !busy.signal.aborted ? hash.digest("hex") : undefined;
  } catch (error) {
    if (busy.signal.aborted) return undefined;
    throw error;
  }
}
