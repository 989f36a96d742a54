/**
 * Makes a backup's final snapshot by patching the live snapshot, because restic's own walk over all
 * files takes too long for a freeze. The result has the same trees as such a walk.
 *
 * 1. In the freeze, restic saves the changed paths into a scratch repository on this node.
 * 2. After the thaw, their entries replace those of the live snapshot's trees.
 * 3. `restic copy` checks these trees, and writes the snapshot to the real repository.
 */
import { disk } from "@/src/adapters/health/machine.ts";
import { isOlder } from "@/src/base/versions.ts";
import type { RepositoryAccess } from "../../repository/model/backup_repository.ts";
import { discardTree } from "@/src/features/volumes/disks/adapters/folders.ts";
import { Restic } from "../../repository/adapters/restic.ts";
import { listSnapshots } from "../../repository/adapters/snapshot_list.ts";
import { MOUNTING } from "../../repository/adapters/tag_names.ts";
import {
  type BytePath,
  bytePath,
  foldersAbove,
  packed,
  textPath,
} from "@/src/features/volumes/disks/adapters/byte_paths.ts";
import { literally, type Outcome, resticBackup, type Source } from "./restic_backup.ts";
import type { Key } from "../../repository/adapters/restic_format.ts";
import { ScratchRepository, unusable } from "./scratch_repository.ts";
import type { Changes, Watch } from "@/src/features/volumes/freeze/adapters/change_watch.ts";
import type { Entry } from "@/src/features/volumes/disks/adapters/walk.ts";
import type { ExactBytes } from "../../repository/adapters/exact_bytes.ts";
import { findExactBytes, updateExactBytes } from "./find_exact_bytes.ts";
import type { Measurement } from "./measure_data.ts";
import { blobsOfLargeFiles, type LiveTrees, mergeTrees } from "./patch_trees.ts";

/** The first version with `copy --from-repo`. */
const OLDEST_RESTIC = "0.14.0";
/** The newest version of restic's repository format that this code can write. */
const NEWEST_FORMAT = 2;
/**
 * The agent's disk must keep this much room, which is more than restic writes between two checks.
 */
const SPARE_BYTES = 256 * 1024 * 1024;
const ROOM_CHECK_MS = 100;

interface PatchOptions {
  readonly access: RepositoryAccess;
  /** restic's cache. */
  readonly cache: string;
  /** Takes the scratch repository. It must be on the cache's file system, for hard links. */
  readonly folder: string;
  readonly source: Source;
  /** The id of the live snapshot. */
  readonly parent: string;
  /** Has recorded the changed paths since just before the live snapshot. */
  readonly watch: Watch;
}

/** As `restic cat config` prints it. */
interface Config {
  readonly id: string;
  readonly version: number;
}

/** A snapshot as `restic cat snapshot` prints it. */
interface ResticSnapshot {
  readonly id: string;
  readonly tree: string;
  readonly original?: string;
  readonly time: string;
  readonly tags?: readonly string[];
  readonly summary?: object;
}

/** The snapshot of the changed paths in the scratch repository. */
export interface Captured extends Outcome {
  readonly changes: Changes;
  /** Those of all the data, at the moment of the capture. */
  readonly exactBytes: ExactBytes;
}

export class Patch implements AsyncDisposable {
  readonly #options: PatchOptions;
  readonly #scratch: ScratchRepository;
  /** The snapshot that was taken while the tasks ran. */
  readonly #live: ResticSnapshot;
  /** Runs restic on the scratch repository. */
  readonly #local: Restic;
  /** The folder in restic's cache that has the real repository's packs of trees. */
  readonly #cachedPacks: string;
  /** Read while the tasks ran. The watch knows which entries have changed since. */
  #earlierBytes: ExactBytes = new Map();

  private constructor(
    options: PatchOptions,
    scratch: ScratchRepository,
    live: ResticSnapshot,
    cachedPacks: string,
  ) {
    this.#cachedPacks = cachedPacks;
    this.#options = options;
    this.#scratch = scratch;
    this.#live = live;
    const access = { url: scratch.folder, password: scratch.password, env: {} };
    this.#local = new Restic(access, options.cache);
  }

  /** Does the slow work before the freeze. @throws if the backup must read all files instead */
  static async prepare(options: PatchOptions, signal: AbortSignal): Promise<Patch> {
    const { access, cache, folder, parent } = options;
    const restic = new Restic(access, cache);
    const ask = <T>(...args: string[]) => restic.json<T>([...args, "--no-lock"], { signal });
    const config = await ask<Config>("cat", "config");
    // The id becomes a part of a path below, so it must be plain hexadecimal.
    const isKnownFormat = config.version <= NEWEST_FORMAT && /^[0-9a-f]+$/.test(config.id);
    if (!isKnownFormat || isOlder(await restic.version(signal), OLDEST_RESTIC)) {
      throw unusable("restic has another format");
    }
    const key = await ask<Key>("cat", "masterkey");
    const live = await ask<ResticSnapshot>("cat", "snapshot", parent);
    const scratch = new ScratchRepository(
      await Deno.makeTempDir({ dir: folder, prefix: "patch-" }),
      key,
    );
    const patch = new Patch(options, scratch, live, `${cache}/${config.id}`);
    try {
      await scratch.create(config);
      // The scratch repository gets the live snapshot's trees from restic's cache. It also lists
      // the large files' old blobs as present, without having them.
      await scratch.borrowPacks(patch.#cachedPacks);
      patch.#earlierBytes = await findExactBytes(options.source, signal);
      const changes = await patch.#changes(signal);
      const findBlobs = () => blobsOfLargeFiles(patch.#liveTrees(), changes);
      await scratch.assumeBlobs(await patch.#withAllTrees(findBlobs, signal));
      return patch;
    } catch (error) {
      await patch[Symbol.asyncDispose]();
      throw error;
    }
  }

  /**
   * The live pass has usually left all its trees in the cache. If `work` fails, this fetches the
   * missing ones, and tries once more if there were any.
   */
  async #withAllTrees<T>(work: () => Promise<T>, signal: AbortSignal): Promise<T> {
    try {
      return await work();
    } catch (error) {
      const { access, cache, parent } = this.#options;
      const args = ["stats", "--no-lock", "--mode", "raw-data", parent];
      await new Restic(access, cache).command(args, { signal }).catch(() => {});
      if (await this.#scratch.borrowPacks(this.#cachedPacks) === 0) throw error;
      return await work();
    }
  }

  #liveTrees(): LiveTrees {
    const topFolder = bytePath(this.#options.source.top);
    return { scratch: this.#scratch, topFolder, topTreeId: this.#live.tree };
  }

  /**
   * Saves the changes on this node. Nothing may write meanwhile.
   * @throws if the changes are unknown, or the disk has no room for them
   */
  async capture(caller: AbortSignal): Promise<Captured> {
    const { source } = this.#options;
    const changes = await this.#changes(caller);
    // `tops` are the topmost changed paths. Those without an entry have been deleted. `folders` are
    // the folders above them, and those of which only the metadata has changed.
    const present = changes.tops.filter((path) => changes.entries.has(path));
    const bareFolders = foldersWithOnlyNewMetadata(changes, present);
    // restic runs in the folder `source.top`, so that prefix and its slash are cut off. An empty
    // `top` stands for `/`, and the paths then stay absolute.
    const topLength = source.top === "" ? 0 : bytePath(source.top).length + 1;
    const relativePaths = [...present, ...bareFolders].map((path) => path.slice(topLength));
    const listFile = `${this.#scratch.folder}/paths`;
    await Deno.writeFile(listFile, packed(relativePaths));
    const args = ["--no-cache", ...excludeEntriesOf(bareFolders), "--files-from-raw", listFile];
    const outcome = await this.#whileDiskHasRoom(
      (signal) => resticBackup(this.#local, source, { args, signal }),
      caller,
    );
    const exactBytes = await updateExactBytes(this.#earlierBytes, changes, caller);
    return { changes, exactBytes, ...outcome };
  }

  async #whileDiskHasRoom<T>(
    work: (signal: AbortSignal) => Promise<T>,
    caller: AbortSignal,
  ): Promise<T> {
    const full = new AbortController();
    const checkRoom = () => {
      if (disk(this.#scratch.folder).free < SPARE_BYTES) full.abort(unusable("the disk is full"));
    };
    checkRoom();
    const timer = setInterval(checkRoom, ROOM_CHECK_MS);
    try {
      return await work(AbortSignal.any([caller, full.signal]));
    } finally {
      clearInterval(timer);
    }
  }

  /**
   * Writes the final snapshot, after the {@link audit}. `isSound` is false if the live snapshot has
   * been removed, because its data may have been pruned. The caller must then discard the result.
   * @throws FleetError unavailable
   */
  async store(
    { changes, saved }: Captured,
    { tags, total: { bytes } }: Measurement,
    signal: AbortSignal,
  ): Promise<{ saved: Outcome["saved"]; isSound: boolean }> {
    const { access, cache, parent } = this.#options;
    const scratch = this.#scratch;
    const args = ["cat", "snapshot", saved.snapshot, "--no-lock"];
    const captured = await this.#local.json<ResticSnapshot>(args, { signal });
    // This makes the trees of the captured snapshot readable for the merge.
    await scratch.readNewPacks();
    const snapshot = {
      ...this.#live,
      // The watch is still open, so the data is in the mounting of the live snapshot.
      tags: [...tags, ...this.#live.tags?.filter((tag) => tag.startsWith(MOUNTING)) ?? []],
      time: captured.time,
      summary: captured.summary && { ...captured.summary, total_bytes_processed: bytes },
    };
    const env = { ...access.env, RESTIC_FROM_PASSWORD: scratch.password };
    const restic = new Restic({ ...access, env }, cache);
    // `restic copy` gives the snapshot a new id, and records this id as its `original`.
    const scratchSnapshotId = await this.#withAllTrees(async () => {
      const tree = await mergeTrees(this.#liveTrees(), changes, captured.tree, signal);
      const id = await scratch.addSnapshot({ ...snapshot, tree });
      await restic.command(["copy", "--from-repo", scratch.folder, id], { signal });
      return id;
    }, signal);
    const snapshots = await listSnapshots(restic, { signal });
    const copied = snapshots.find((snapshot) => snapshot.original === scratchSnapshotId);
    if (!copied) throw unusable("restic has copied no snapshot");
    const isSound = snapshots.some(({ id }) => id.startsWith(parent));
    return { saved: { snapshot: copied.id, bytes, added: saved.added }, isSound };
  }

  /**
   * Checks by a walk over all files that the watch has missed no change. `take` gets each entry.
   * @throws FleetError unavailable
   */
  async audit(signal: AbortSignal, take: (entry: Entry) => void): Promise<void> {
    if (await this.#options.watch.audit(signal, take)) return;
    throw unusable("files have changed without a notice from the kernel");
  }

  /**
   * The changes since the live snapshot. The data's top folders always count as changed, because
   * restic makes no empty snapshot.
   */
  async #changes(signal: AbortSignal): Promise<Changes> {
    const { watch, source } = this.#options;
    for (const path of source.folders) {
      if (Deno.statSync(path).isDirectory) watch.addNotice(bytePath(path), "touched");
    }
    // With `trustsTimes`, an old ctime proves that a file is unchanged, as it does for restic.
    const changes = await watch.changes(signal, { trustsTimes: true });
    if (!changes) throw unusable("the changes are unknown");
    return changes;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await discardTree(this.#scratch.folder);
    await discardTree(`${this.#options.cache}/${this.#scratch.id}`);
  }
}

/**
 * The changed folders with no other saved path below them. restic's list must name these, because
 * restic saves by itself only the folders above a listed path.
 */
function foldersWithOnlyNewMetadata(changes: Changes, present: readonly BytePath[]): BytePath[] {
  const above = new Set([...present, ...changes.folders].flatMap(foldersAbove));
  return [...changes.folders].filter((path) => !above.has(path));
}

/**
 * The arguments that make restic save these folders without their entries. An argument must be
 * UTF-8, so a folder with another name gets none. restic then reads its entries, which only costs
 * time.
 */
function excludeEntriesOf(folders: readonly BytePath[]): string[] {
  return folders
    .filter((folder) => bytePath(textPath(folder)) === folder)
    .map((folder) => `--exclude=${literally(textPath(folder))}/*`);
}
