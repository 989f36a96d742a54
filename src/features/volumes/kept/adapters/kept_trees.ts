/** A node's answers to the calls that list, send and delete its kept trees. */
import { basename } from "node:path";
import { requireProgram } from "@/src/base/installed.ts";
import { type TarItem, writeTar } from "@/src/base/tar_stream.ts";
import type { AnswerOf } from "@/src/model/calls/node_call.ts";
import type { Infer } from "@/src/model/json.ts";
import { exists, sizeOf } from "../../disks/adapters/folders.ts";
import type { DATA_CALLS, NodeTree } from "../../jobs/data_calls.model.ts";
import { type NodeVolumes, SIZE_TIMEOUT_MS } from "../../node_volumes/node_volumes.adapters.ts";
import { listEmptyData } from "../../set_aside/adapters/empty_data.ts";
import { checkAsideMounts } from "../../set_aside/adapters/entries.ts";
import { treeMissing } from "./kept_source.ts";
import {
  currentCopies,
  findLocalTree,
  idOf,
  listLocalTrees,
  type LocalTree,
} from "./local_trees.ts";
import { LastWrites, withSizes } from "./measure_trees.ts";
import { treeItems } from "./tree_archive.ts";

type ListCall = typeof DATA_CALLS["kept-trees"];
type ListRequest = Infer<ListCall["args"]>;

export class KeptTrees {
  readonly #volumes: NodeVolumes;
  readonly #lastWrites = new LastWrites();

  constructor(volumes: NodeVolumes) {
    this.#volumes = volumes;
  }

  async list({ names, measure }: ListRequest, signal: AbortSignal): Promise<AnswerOf<ListCall>> {
    const limit = AbortSignal.any([signal, AbortSignal.timeout(SIZE_TIMEOUT_MS)]);
    const ownFolder = await this.#ownFolder(signal);
    const trees = this.#treesIn(ownFolder)
      .filter(({ facts }) => names?.includes(facts.name) ?? true);
    let Trees: NodeTree[] = trees.map(({ facts }) => facts);
    if (measure === "size") Trees = await withSizes(ownFolder, trees, limit);
    if (measure === "age") Trees = await this.#lastWrites.addTo(trees, signal);
    return { Trees, Empty: listEmptyData(ownFolder).map(({ id }) => id) };
  }

  /** A size that is not known in time is left out. */
  async copySizes(signal: AbortSignal): Promise<{ name: string; bytes?: number }[]> {
    const limit = AbortSignal.any([signal, AbortSignal.timeout(SIZE_TIMEOUT_MS)]);
    const sizes = [];
    for (const { name, path } of currentCopies(await this.#ownFolder(signal))) {
      const bytes = await sizeOf(path, limit) ?? 0;
      sizes.push(limit.aborted ? { name } : { name, bytes });
    }
    return sizes;
  }

  /** Returns the ids of the deleted trees. A tree stays while a job replaces its volume's data. */
  async prune(ids: readonly string[], signal: AbortSignal): Promise<string[]> {
    const deleted: string[] = [];
    for (const id of ids) {
      // List them again each time, because a transfer may have begun meanwhile.
      const found = this.#treesIn(await this.#ownFolder(signal)).find((tree) => idOf(tree) === id);
      if (!found || this.#isRunning(`incoming ${found.facts.name}`)) continue;
      await found.remove();
      deleted.push(id);
    }
    return deleted;
  }

  /** A tree in the own folder as a tar archive. @throws FleetError not-found */
  async archive(id: string, signal: AbortSignal): Promise<AsyncIterable<Uint8Array>> {
    const ownFolder = await this.#ownFolder(signal);
    const tree = findLocalTree(ownFolder, id);
    if (!tree) throw treeMissing(id);
    // A running swap is still moving files into the tree.
    this.#volumes.received.replacer.swaps.checkWhole([tree.facts.name]);
    const items = treeItems(basename(tree.facts.name), readablePieces(tree), signal);
    return checkedArchive(items, () => {
      // A prune, or a newer copy, may have taken the tree away meanwhile.
      if (!findLocalTree(ownFolder, id)) throw treeMissing(id);
    });
  }

  /**
   * Data that was left behind in its place, as a tar archive.
   * @throws FleetError not-found; conflict while a container uses it
   */
  async archiveInPlace(name: string, signal: AbortSignal): Promise<AsyncIterable<Uint8Array>> {
    // This read also folds in the log of an SQLite file that a container had mounted alone.
    const findUnused = async () => {
      await this.#volumes.received.checkWhole([name], signal);
      return await this.#volumes.read(name, "unused", (path) => Promise.resolve(path), signal);
    };
    return checkedArchive(
      treeItems(basename(name), { "": await findUnused() }, signal),
      findUnused,
    );
  }

  /** Also finds the mounts that do not answer, so that reading the trees cannot hang. */
  async #ownFolder(signal: AbortSignal): Promise<string> {
    const ownFolder = await this.#volumes.received.stores.ownFolder(signal);
    await checkAsideMounts(ownFolder);
    return ownFolder;
  }

  #treesIn(ownFolder: string): LocalTree[] {
    return listLocalTrees(ownFolder, (key) => this.#isRunning(key));
  }

  #isRunning(key: string): boolean {
    return this.#volumes.received.stores.isRunning(key);
  }
}

/** @throws FleetError not-found if a whole tree lacks a piece, as on a disk that is not mounted */
function readablePieces(tree: LocalTree): Record<string, string> {
  const pieces = Object.entries(tree.pieces ?? { "": tree.path });
  const present = pieces.filter(([, path]) => exists(path));
  if (present.length < pieces.length && !tree.facts.isPartial) throw treeMissing(idOf(tree));
  return Object.fromEntries(present);
}

/** The archive gets its end only if `check` passes after the last entry. */
function checkedArchive(
  items: AsyncIterable<TarItem>,
  check: () => unknown,
): AsyncIterable<Uint8Array> {
  requireProgram("tar");
  return writeTar((async function* () {
    yield* items;
    await check();
  })());
}
