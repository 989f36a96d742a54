/**
 * Finds the writes that the kernel does not report: mapped and asynchronous ones. They need a file
 * that is open for writing, so the file is either still open or its closing was reported. Such a
 * file counts as changed unless its ctime is older than the recording. `../DESIGN.md` says why
 * that is safe.
 */
import { bytePath, isWithin } from "../../disks/adapters/byte_paths.ts";
import { MARGIN_MS, provesByTime } from "../../disks/adapters/file_systems.ts";
import { openFiles } from "./writable_files.ts";
import { type Entry, walk } from "../../disks/adapters/walk.ts";
import type { ChangeRecorder } from "./change_recorder.ts";

/**
 * Notes as changed each file that is or was open for writing, unless its ctime proves otherwise.
 * @param trustsTimes whether an unmapped file's old ctime is a proof on every file system
 */
export async function noteUnreportedWrites(
  recorder: ChangeRecorder,
  trustsTimes: boolean,
  signal: AbortSignal,
): Promise<void> {
  const open = await openFiles(signal);
  recorder.drain();
  // Timestamps are coarse, so a ctime from shortly before the start counts as new too.
  const sinceMs = recorder.beganMs() - MARGIN_MS;
  // On some file systems, such as tmpfs, a mapped write leaves the ctime as it is.
  const unreliableRoots = recorder.paths.filter((path) => !provesByTime(path)).map(bytePath);
  const noteIfWritten = (entry: Entry) => {
    const { path, id, ctime } = entry;
    // On such a file system, an old ctime counts only with `trustsTimes`, and never for a file
    // that is mapped now.
    const needsReliableCtime = !trustsTimes || open.get(id)?.isMapped;
    const ctimeProvesNothing = needsReliableCtime &&
      unreliableRoots.some((root) => isWithin(path, root));
    const hasNewCtime = 1_000 * Number(ctime) >= sinceMs;
    if (ctimeProvesNothing || hasNewCtime || recorder.mayHaveEndedUnseen(entry)) {
      recorder.note("changed", path);
    }
  };
  const closed = [...recorder.pathsWith("closed")].filter((path) => !recorder.isKnownChanged(path));
  const isWhole = await walk(closed, { maxDepth: 0, signal }, noteIfWritten);
  if (!isWhole) recorder.close();
  await recorder.findNames(new Set(open.keys()), signal, noteIfWritten);
}
