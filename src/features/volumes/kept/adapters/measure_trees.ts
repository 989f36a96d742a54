/** Measures the room that kept trees take, and the time of their last write. */
import { takeLines } from "@/src/adapters/host/child_output.ts";
import { MeasuredCommand } from "@/src/adapters/host/progress.ts";
import { currentCopy } from "../../copies/adapters/kept_copies.ts";
import { sizeOf } from "../../disks/adapters/folders.ts";
import { keyOf } from "../../disks/adapters/own_folder.ts";
import type { NodeTree } from "../../jobs/data_calls.model.ts";
import { isReachable } from "../../set_aside/adapters/entries.ts";
import { idOf, type LocalTree } from "./local_trees.ts";

const MAX_CACHED = 1_000;

/** The trees with their sizes. A size that is not known when `limit` aborts is left out. */
export async function withSizes(
  ownFolder: string,
  trees: readonly LocalTree[],
  limit: AbortSignal,
): Promise<NodeTree[]> {
  const sizes = new Map<LocalTree, number>();
  for (const tree of trees) {
    const pieces = Object.values(tree.pieces ?? { "": tree.path });
    // The missing piece of a whole tree can be on a disk that is not mounted now.
    if (!tree.facts.isPartial && !pieces.every(isReachable)) continue;
    const bytes = await sizeOfAll(pieces.filter(isReachable), limit);
    if (bytes !== undefined) sizes.set(tree, bytes);
  }
  const ownSizes = await ownSizesOfCopies(ownFolder, trees, limit);
  return trees.map((tree) => {
    const bytes = sizes.get(tree);
    if (bytes === undefined) return tree.facts;
    const sharedBytes = bytes - (ownSizes.get(tree.path) ?? bytes);
    return { ...tree.facts, bytes, ...(sharedBytes > 0 && { sharedBytes }) };
  });
}

/** Undefined if one of the pieces cannot be measured. */
async function sizeOfAll(
  pieces: readonly string[],
  limit: AbortSignal,
): Promise<number | undefined> {
  let total = 0;
  for (const piece of pieces) {
    const bytes = await sizeOf(piece, limit);
    if (bytes === undefined) return undefined;
    total += bytes;
  }
  return total;
}

/**
 * Standby copies of the same data share files by hard links. Returns the room of each older copy,
 * by its path, without the files that a newer one has too.
 */
async function ownSizesOfCopies(
  ownFolder: string,
  trees: readonly LocalTree[],
  limit: AbortSignal,
): Promise<Map<string, number>> {
  const copies = trees.filter(({ facts }) => ["previous", "copy"].includes(facts.reason));
  const sizes = new Map<string, number>();
  for (const [name, ofName] of Map.groupBy(copies, ({ facts }) => facts.name)) {
    if (limit.aborted) break;
    const current = currentCopy(`${ownFolder}/copies/${keyOf(ownFolder, name)}`);
    const newestFirst = [...current ? [current] : [], ...ofName.map(({ path }) => path).reverse()];
    if (newestFirst.length < 2) continue;
    for (const [path, bytes] of await sizesInOrder(newestFirst, limit)) sizes.set(path, bytes);
  }
  return sizes;
}

/** One run of `du` counts a file only for the first of the paths that has it. */
async function sizesInOrder(
  paths: readonly string[],
  signal: AbortSignal,
): Promise<Map<string, number>> {
  const args = ["-s", "-B1", "--null", "--", ...paths];
  const du = await new MeasuredCommand("du", { args, stderr: "null", signal }).output();
  if (!du.success) return new Map();
  // A single file that was counted before gets no line.
  const sizes = new Map(paths.map((path) => [path, 0]));
  for (const line of new TextDecoder().decode(du.stdout).split("\0")) {
    sizes.set(line.slice(line.indexOf("\t") + 1), parseInt(line));
  }
  return sizes;
}

export class LastWrites {
  /** By id. A kept tree never changes. */
  readonly #times = new Map<string, string>();

  /**
   * Adds `writtenAt` to replaced data, which can have lain unused for months. fleet has taken the
   * other trees from a running app.
   */
  async addTo(trees: readonly LocalTree[], signal: AbortSignal): Promise<NodeTree[]> {
    const dated: NodeTree[] = [];
    for (const tree of trees) {
      const { facts } = tree;
      const mayBeOlder = facts.reason === "replaced" && !facts.isPartial;
      dated.push(mayBeOlder ? { ...facts, writtenAt: await this.#timeOf(tree, signal) } : facts);
    }
    return dated;
  }

  async #timeOf(tree: LocalTree, signal: AbortSignal): Promise<string> {
    const time = this.#times.get(idOf(tree)) ?? await timeOfNewestFile(tree.path, signal);
    if (this.#times.size >= MAX_CACHED) this.#times.clear();
    this.#times.set(idOf(tree), time);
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
