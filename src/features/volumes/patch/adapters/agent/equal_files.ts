/** Has a helper compare the files of two trees of this node. */
import type { BytePath } from "../../../disks/adapters/byte_paths.ts";
import type { Batch, EqualFilesJob } from "../jobs.ts";
import type { StartHelper } from "./helper_process.ts";
import { HelperSession } from "./helper_session.ts";

/** Even the longest paths then fit into one frame. */
const PATHS_PER_BATCH = 500;

/**
 * Returns those of the paths that are files with the same content and facts in both trees.
 * @throws FleetError unavailable
 */
export async function equalFiles(
  start: StartHelper,
  { trees, paths }: Pick<EqualFilesJob, "trees"> & Batch,
  signal: AbortSignal,
): Promise<BytePath[]> {
  await using session = new HelperSession(start, { role: "equal-files", trees });
  const equal: BytePath[] = [];
  for (let at = 0; at < paths.length; at += PATHS_PER_BATCH) {
    const batch = { paths: paths.slice(at, at + PATHS_PER_BATCH) };
    equal.push(...(await session.call<Batch>(batch, signal)).paths);
  }
  return equal;
}
