/**
 * Saves, lists and fetches the snapshots that a recovery needs besides the volumes: the cluster's
 * state, and the images that only its registry has.
 */
import { FleetError, withCause } from "@/src/base/errors.ts";
import { timeMs } from "@/src/model/meta.ts";
import type { KeepRules } from "@/src/model/data/volume_backup.ts";
import { IMAGE_FILES } from "@/src/features/images/model/image.ts";
import { clusterOfTags, isOfCluster, nodeOf, valuesOf } from "../repository/adapters/read_tags.ts";
import { originTags, tagArgs } from "../repository/adapters/write_tags.ts";
import type { RepositoryAccess } from "../repository/model/backup_repository.ts";
import { shortResticId } from "../repository/model/restic_ids.ts";
import { removeTree } from "@/src/features/volumes/disks/adapters/folders.ts";
import { forgetSnapshots, pruneRepository } from "../repository/adapters/full_repository.ts";
import { keptByRules } from "../repository/adapters/keep_rules.ts";
import { Restic } from "../repository/adapters/restic.ts";
import {
  type Listed,
  listForRemoval,
  listSnapshots,
} from "../repository/adapters/snapshot_list.ts";
import { RepositoryReader } from "../repository/adapters/repository_reader.ts";
import { IMAGE, NEEDS, RECORD, STATE } from "../repository/adapters/tag_names.ts";
import type { StateSnapshot } from "../repository/model/cluster_traces.ts";
import { tracesIn } from "../repository/adapters/snapshot_origins.ts";

/** The only file of a state's snapshot, in the format of `fleet backup`. */
const FILE = "cluster.backup";
const KEEP: KeepRules = { Last: 10, Daily: 7, Weekly: 4 };
/** Removing snapshots locks the repository, so it waits until there are this many. */
const MIN_SURPLUS = 10;
/** The most states of one cluster that are listed. An append-only repository has thousands. */
const MAX_OFFERED = 30;
const HEX_DIGEST = /^[0-9a-f]{64}$/;

const isState = ({ tags }: Listed): boolean => tags?.includes(STATE) ?? false;

const isRecord = ({ tags }: Listed): boolean => tags?.includes(RECORD) ?? false;

const newestFirst = (snapshots: Listed[]): Listed[] =>
  snapshots.sort((a, b) => timeMs(b.time) - timeMs(a.time));

/**
 * The ids of the snapshots to remove: old states, and the images that neither a remaining state nor
 * one of the stacks' `records` needs.
 */
export function surplusOf(snapshots: readonly Listed[], records: readonly Listed[]): string[] {
  const kept = keptByRules(snapshots.filter(isState), KEEP);
  const neededImages = new Set([...kept, ...records].flatMap(({ tags }) => valuesOf(tags, NEEDS)));
  const isSurplus = (snapshot: Listed): boolean =>
    isState(snapshot) ? !kept.has(snapshot) : !neededImages.has(snapshot.hostname);
  return snapshots.filter(isSurplus).map(({ id }) => id);
}

/** The names of the files in a restored image. Each is named by its digest. */
const imageFilesIn = (folder: string): string[] =>
  [...Deno.readDirSync(folder)]
    .filter(({ name, isFile }) => isFile && HEX_DIGEST.test(name))
    .map(({ name }) => name);

export class ClusterSnapshots {
  readonly #access: RepositoryAccess;
  readonly #dataDir: string;
  readonly #restic: Restic;

  constructor(access: RepositoryAccess, dataDir: string) {
    this.#access = access;
    this.#dataDir = dataDir;
    this.#restic = new Restic(access, `${dataDir}/backups/cache`);
  }

  /** Saves an encrypted state. Returns the images that it needs and the repository lacks. */
  async saveState(
    input: Uint8Array,
    { node, images }: { readonly node: string; readonly images: readonly string[] },
    signal: AbortSignal,
  ): Promise<string[]> {
    const tags = [STATE, ...originTags(this.#access, node), ...images.map((id) => NEEDS + id)];
    const source = ["--force", "--stdin", "--stdin-filename", FILE];
    const args = ["backup", ...source, "--host", STATE, ...tagArgs(tags)];
    await this.#restic.command(args, { signal, input });
    const saved = images.length === 0 ? [] : await this.#listOwn(signal);
    // An image's snapshot has the image's id as its host name.
    return images.filter((id) => !saved.some(({ hostname }) => hostname === id));
  }

  /**
   * Saves an image of this node's registry, unless the repository has it.
   * @throws FleetError not-found if a file is missing
   */
  async saveImage(id: string, digests: readonly string[], signal: AbortSignal): Promise<void> {
    if ((await this.#listOwn(signal)).some(({ hostname }) => hostname === id)) return;
    const cwd = `${this.#dataDir}/${IMAGE_FILES}`;
    const files = digests.map((digest) => digest.replace("sha256:", ""));
    for (const file of files) {
      // restic would skip a missing file, and succeed.
      const info = HEX_DIGEST.test(file) && await Deno.stat(`${cwd}/${file}`).catch(() => false);
      if (!info) throw new FleetError("not-found", `the file ${file} of the image is missing`);
    }
    const tags = tagArgs([IMAGE, ...originTags(this.#access)]);
    const args = ["backup", "--host", id, ...tags, "--", ...files];
    // `command` returns the files that restic could not read.
    const [unread] = await this.#restic.command(args, { cwd, signal });
    if (unread !== undefined) throw new FleetError("unavailable", `restic: ${unread}`);
  }

  /** Removes this cluster's old snapshots, and with `prune` the data that no snapshot needs. */
  async tidy(prune: boolean, signal: AbortSignal): Promise<void> {
    const snapshots = await listForRemoval(this.#restic, [STATE, IMAGE, RECORD], signal);
    const own = snapshots.filter((one) => !isRecord(one) && isOfCluster(one.tags, this.#access));
    const ids = surplusOf(own, snapshots.filter(isRecord));
    if (ids.length >= MIN_SURPLUS) {
      await forgetSnapshots(this.#restic, { url: this.#access.url, ids }, signal);
    }
    if (prune) await pruneRepository(this.#restic, this.#access.url, signal);
  }

  /**
   * The newest states of each cluster, newest first. With `wanted`, only the state with this id.
   */
  async states(signal: AbortSignal, wanted: string = ""): Promise<StateSnapshot[]> {
    // A cluster's backups of data can be newer than its last state.
    const all = newestFirst(await listSnapshots(this.#restic, { signal }));
    const makers = new Map(tracesIn(all).map((cluster) => [cluster.ID, cluster]));
    const snapshots = all.filter(isState)
      .filter(({ id }) => id.startsWith(shortResticId(wanted)));
    const byCluster = Map.groupBy(snapshots, ({ tags }) => clusterOfTags(tags));
    const offered = new Set(byCluster.values().flatMap((states) => states.slice(0, MAX_OFFERED)));
    return snapshots.filter((state) => offered.has(state)).map(({ id, time, tags }) => ({
      ID: shortResticId(id),
      Time: time.replace(/\.\d+/, ""),
      Maker: makers.get(clusterOfTags(tags) ?? "") ?? { ID: "", Ancestors: [], LastAt: time },
      Node: nodeOf(tags) ?? "",
      Images: valuesOf(tags, NEEDS),
    }));
  }

  /** The encrypted state in a snapshot. */
  readState(snapshot: string, signal: AbortSignal): Promise<Uint8Array> {
    return this.#withRestored(snapshot, signal, async (folder) => {
      const info = await Deno.lstat(`${folder}/${FILE}`).catch(() => undefined);
      if (info?.isFile) return await Deno.readFile(`${folder}/${FILE}`);
      throw new FleetError("corrupt", `snapshot ${snapshot} has no ${FILE}`);
    });
  }

  /**
   * Puts images into this node's registry, which checks each file against its digest when it reads
   * it. Returns the digests of the files, and why an image's snapshot could not be read.
   */
  async fetchImages(
    ids: readonly string[],
    signal: AbortSignal,
  ): Promise<{ files: string[]; problems: string[] }> {
    const files = new Set<string>();
    const problems: string[] = [];
    // An image is named by its digest, so the copy of any cluster will do.
    const snapshots = ids.length === 0 ? [] : await this.#listAll(signal);
    for (const id of ids) {
      const found = snapshots.find(({ hostname }) => hostname === id);
      if (!found) continue;
      await this.#withRestored(found.id, signal, async (folder) => {
        for (const name of imageFilesIn(folder)) {
          await Deno.rename(`${folder}/${name}`, `${this.#dataDir}/${IMAGE_FILES}/${name}`);
          files.add(`sha256:${name}`);
        }
      }).catch((error: Error) => {
        signal.throwIfAborted();
        problems.push(withCause("an image cannot be restored", error));
      });
    }
    return { files: [...files], problems };
  }

  /** Restores a snapshot into a temporary folder, calls `use`, and removes the folder. */
  async #withRestored<T>(
    snapshot: string,
    signal: AbortSignal,
    use: (folder: string) => Promise<T>,
  ): Promise<T> {
    // The registry empties its folder of uploads when the agent starts, so a crash leaves nothing.
    const folder = await Deno.makeTempDir({ dir: `${this.#dataDir}/images/uploads` });
    try {
      const reader = new RepositoryReader(this.#restic, signal);
      const flags = await this.#restic.restoreFlags(signal);
      const args = ["restore", snapshot, "--target", folder, ...flags];
      // `isStrict` ends restic at the first damaged file.
      if (await reader.attempt(args, { isStrict: true }) === "done") return await use(folder);
      // A machine without a cluster cannot run fleet's repair.
      throw new FleetError(
        "invalid",
        "the repository is damaged, which restic rebuild-index --read-all-packs may mend",
      );
    } finally {
      await removeTree(folder);
    }
  }

  /** The snapshots of this cluster's states and images. Other clusters may use the repository. */
  async #listOwn(signal: AbortSignal): Promise<Listed[]> {
    return (await this.#listAll(signal)).filter(({ tags }) => isOfCluster(tags, this.#access));
  }

  /** The snapshots of states and images, newest first. */
  async #listAll(signal: AbortSignal): Promise<Listed[]> {
    return newestFirst(await listSnapshots(this.#restic, { tags: [STATE, IMAGE], signal }));
  }
}
