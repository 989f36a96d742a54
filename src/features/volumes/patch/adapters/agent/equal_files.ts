/** Has a helper compare the files of two trees of this node. */
import type { BytePath } from "../../../disks/adapters/byte_paths.ts";
import type { Batch, EqualFilesJob } from "../jobs.ts";
import type { StartHelper } from "./helper_process.ts";
import { HelperSession } from "./helper_session.ts";

/** Even the longest paths then fit into one frame. */
const PATHS_PER_BATCH = 500;

/** The paths to compare. Each batch is one text, which takes a tenth of the memory of its paths. */
export class PathBatches {
  readonly #full: string[] = [];
  #last: BytePath[] = [];

  constructor(paths: readonly BytePath[] = []) {
    for (const path of paths) this.add(path);
  }

  get isEmpty(): boolean {
    return this.#last.length === 0;
  }

  add(path: BytePath): void {
    if (this.#last.length === PATHS_PER_BATCH) {
      this.#full.push(this.#last.join("\0"));
      this.#last = [];
    }
    this.#last.push(path);
  }

  *[Symbol.iterator](): Generator<Batch> {
    for (const text of this.#full) yield { paths: text.split("\0") };
    yield { paths: this.#last };
  }
}

interface Comparison extends Pick<EqualFilesJob, "trees"> {
  readonly paths: PathBatches;
  /** Gets each path that is a file with the same content and facts in both trees. */
  readonly onEqual: (path: BytePath) => void;
}

/** @throws FleetError unavailable */
export async function findEqualFiles(
  start: StartHelper,
  { trees, paths, onEqual }: Comparison,
  signal: AbortSignal,
): Promise<void> {
  if (paths.isEmpty) return;
  await using session = new HelperSession(start, { role: "equal-files", trees });
  for (const batch of paths) {
    const equal = await session.call<Batch>(batch, signal);
    for (const path of equal.paths) onEqual(path);
  }
}
