/**
 * Lists the set-aside data on one node with what the leader needs to tell its age, because the
 * leader advises the newest after a loss.
 */
import { checkAsideMounts } from "../../set_aside/adapters/entries.ts";
import { listLeftovers } from "./leftovers.ts";
import { takeLines } from "@/src/adapters/host/child_output.ts";
import { MeasuredCommand } from "@/src/adapters/host/progress.ts";

const MAX_CACHED = 1_000;

/** Set-aside data that can be restored. Its `id` is `NAME@TIME`, and TIME is when it was set aside. */
type RestorableData =
  /** fleet has taken this data from a running app, so it is as new as TIME. */
  | { readonly id: string; readonly kind: "moved" | "copy" | "checkpoint" | "previous" }
  /** Other data has replaced this data. It can have lain unused for months before TIME. */
  | { readonly id: string; readonly writtenAt: string };

/** The ids of the entries that have only some of the files. */
export const partialAsideIds = (ownFolder: string, names: readonly string[]): string[] =>
  listLeftovers(ownFolder, () => false)
    .filter(({ name, kind, isPartial }) =>
      (kind === "changes" || isPartial) && names.includes(name)
    )
    .map(({ id }) => id);

export class AsideTimes {
  /** The time of the last write, by id. Set-aside data never changes. */
  readonly #lastWrites = new Map<string, string>();

  /**
   * Lists the restorable set-aside data of the volumes and folders `names`.
   * @param ownFolder the folder in which fleet keeps such data on this node
   */
  async list(
    ownFolder: string,
    names: readonly string[],
    signal: AbortSignal,
  ): Promise<RestorableData[]> {
    await checkAsideMounts(ownFolder);
    // Running transfers need not be told from abandoned ones, because both are skipped below.
    const isTransferRunning = () => false;
    const found: RestorableData[] = [];
    for (
      const leftover of listLeftovers(ownFolder, isTransferRunning)
    ) {
      const { id, name, path, kind = "replaced", isPartial } = leftover;
      const hasOnlySomeFiles = kind === "unfinished" || kind === "changes" || isPartial;
      if (hasOnlySomeFiles || !names.includes(name)) continue;
      if (kind === "replaced") {
        found.push({
          id,
          writtenAt: await this.#lastWrite(id, path, signal),
        });
      } else found.push({ id, kind });
    }
    return found;
  }

  async #lastWrite(id: string, path: string, signal: AbortSignal): Promise<string> {
    if (this.#lastWrites.has(id)) return this.#lastWrites.get(id)!;
    const time = await timeOfNewestFile(path, signal);
    if (this.#lastWrites.size >= MAX_CACHED) this.#lastWrites.clear();
    this.#lastWrites.set(id, time);
    return time;
  }
}

/** The latest modification time of the files in `path`, but no time in the future. */
async function timeOfNewestFile(path: string, signal: AbortSignal): Promise<string> {
  // `%T@` prints a file's modification time in seconds since 1970.
  const args = [path, "-type", "f", "-printf", "%T@\\n"];
  const find = new MeasuredCommand("find", { args, stdout: "piped", stderr: "null", signal })
    .spawn();
  let newestMs = 0;
  await takeLines("find", find, signal, (line) => {
    const ms = Number(line) * 1000;
    if (ms > newestMs) newestMs = ms;
  });
  return new Date(Math.min(newestMs, Date.now())).toISOString();
}
