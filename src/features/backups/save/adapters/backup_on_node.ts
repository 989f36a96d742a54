/**
 * The steps on this node that all snapshots of one backup have in common: reading data that tasks
 * use, and running restic.
 */
import { advanced } from "@/src/adapters/host/progress.ts";
import type { Faults } from "@/src/base/faults.ts";
import { type Origin, tagArgs, taggedNode } from "../../repository/adapters/write_tags.ts";
import type { CommandLabels } from "./container_commands.ts";
import { mountsInside, readMounts } from "@/src/features/volumes/disks/adapters/mounts.ts";
import type { Meet } from "./shared_moment.ts";
import type { NodeVolumes } from "@/src/features/volumes/node_volumes/node_volumes.adapters.ts";
import { type BytePath, bytePath } from "@/src/features/volumes/disks/adapters/byte_paths.ts";
import { touch } from "@/src/features/volumes/disks/adapters/path_calls.ts";
import { flushAll } from "@/src/features/volumes/disks/adapters/file_systems.ts";
import { awaitWrites } from "@/src/features/volumes/freeze/adapters/write_barrier.ts";
import type { Watch } from "@/src/features/volumes/freeze/adapters/change_watch.ts";
import { mountingTag, type ParentSnapshots } from "./parent_snapshots.ts";
import { type Outcome, resticBackup, type Source, sourceOf, targetsOf } from "./restic_backup.ts";
import { walk } from "@/src/features/volumes/disks/adapters/walk.ts";
import { repositoryFiles } from "@/src/features/volumes/replace/adapters/repository_files.ts";
import { Restic } from "../../repository/adapters/restic.ts";
import { silentMounts } from "@/src/features/volumes/disks/adapters/silent_mounts.ts";

/** One backup on this node. `Origin` adds the repository's `access` and the facts for its tags. */
export interface Backup extends Origin {
  /** The first volume or folder. It also identifies the backup on this node. */
  readonly name: string;
  /** The other volumes and folders that go into the same snapshot. */
  readonly others?: readonly string[];
  /** The replicas that use the data, such as `shop_db.1`, by the data's name. */
  readonly slots?: Readonly<Record<string, readonly string[]>>;
  /** This node's name in the cluster, which can differ from its host name. */
  readonly node?: string | undefined;
  /** The labels that name the commands to run in the containers, such as a database's dump. */
  readonly labels: CommandLabels;
  /** Set if the snapshot is one part of this stack's backup. */
  readonly stack?: string | undefined;
  /**
   * Set if the containers must be frozen together with those of other nodes. It resolves when all
   * nodes have reached a step.
   */
  readonly meet?: Meet;
}

export const namesOf = ({ name, others = [] }: Backup): string[] => [name, ...others];

/** The backup's volumes and folders, each with the slots that use it. */
export function dataOf(backup: Backup): { name: string; slots: readonly string[] }[] {
  const { slots = {} } = backup;
  return namesOf(backup).map((name) => ({
    name,
    slots: Object.hasOwn(slots, name) ? slots[name]! : [],
  }));
}

export interface NodeResources {
  readonly volumes: NodeVolumes;
  /** The agent's folder for temporary files. */
  readonly folder: string;
  /** restic's cache. */
  readonly cache: string;
  readonly faults: Faults | undefined;
  readonly parents: ParentSnapshots;
}

/** One run of `restic backup`. */
interface ResticRun {
  readonly source: Source;
  readonly tags: readonly string[];
  /** The snapshot that restic compares the files with. Empty for the newest that can serve. */
  readonly parent: string;
  /** A named pipe at which restic waits before it reads any data. */
  readonly gate?: string;
  readonly onError?: (line: string) => void;
}

/** Work on data that tasks use. */
interface UsedDataWork<T> {
  /** Returns a running watch on the data, if there is one. It spares two walks over all files. */
  readonly watchOf: (source: Source) => Promise<Watch | undefined> | Watch | undefined;
  readonly work: (source: Source) => Promise<T>;
}

/** Some steps also run after a cancellation, because the next backup can build on a snapshot. */
const NEVER = new AbortController().signal;

export class BackupOnNode {
  readonly backup: Backup;
  readonly node: NodeResources;

  constructor(backup: Backup, node: NodeResources) {
    this.backup = backup;
    this.node = node;
  }

  /**
   * Runs `work`, and aborts it if a mount of the data stops answering, as a network share can. Only
   * the freeze of the containers has a time limit, so nothing else would end such a read.
   */
  async whileMountsAnswer<T>(
    work: (signal: AbortSignal) => Promise<T>,
    signal: AbortSignal,
  ): Promise<T> {
    const mounts = readMounts();
    const paths: string[] = [];
    for (const name of namesOf(this.backup)) {
      const { folder } = await this.node.volumes.data.find(name, signal);
      paths.push(folder, ...mountsInside(mounts, folder).map(({ path }) => path));
    }
    return await silentMounts.during(paths, signal, work);
  }

  /**
   * Runs `work` on data that tasks use, and has the next restic run read all files again that
   * changed meanwhile. A write to a memory-mapped file sets the file's time only if its page has
   * been flushed since the last write, so the data is flushed first. A write that is under way has
   * set that time already, so `work` begins after its end.
   */
  whileInUse<T>({ watchOf, work }: UsedDataWork<T>, signal: AbortSignal): Promise<T> {
    // With `use`, `readAll` leaves the containers running. The empty file `mark` records the start
    // by the file system's own clock.
    return this.node.volumes.readAll(namesOf(this.backup), "use", async (folders) => {
      const source = await this.sourceFor(folders);
      const watch = await watchOf(source);
      const busyPaths = () => busyPathsIn(folders, watch);
      const mark = await Deno.makeTempFile({ dir: this.node.folder, prefix: "pass-" });
      let unfinished: Iterable<BytePath> = [];
      try {
        unfinished = await awaitWrites(folders, signal, { busyPaths });
        await flushAll(folders);
        return await work(source);
      } finally {
        const changed = await filesNewerThan(mark, await busyPaths());
        await touchFiles(new Set([...unfinished, ...changed]));
        await Deno.remove(mark).catch(() => {});
      }
    }, signal);
  }

  /** What restic must read to save these folders. It leaves out the repository's own files. */
  async sourceFor(folders: readonly string[]): Promise<Source> {
    const { stack, access } = this.backup;
    return sourceOf(folders, stack !== undefined, await repositoryFiles(access.url));
  }

  async runRestic(run: ResticRun, signal: AbortSignal): Promise<Outcome> {
    const { source, tags, parent, gate, ...callbacks } = run;
    const { name, stack, node } = this.backup;
    // The host of a volume's snapshot is its name. With the `@`, no volume has a stack's host.
    const host = stack === undefined ? name : `${stack}@${taggedNode(node)}`;
    const { parents } = this.node;
    const tag = mountingTag(host, source.folders);
    const args = ["--host", host, ...tagArgs([...tags, tag])];
    args.push(...await parents.argsFor(this.restic(), { tag, wanted: parent }, signal));
    // restic reads its exclude file just before the data, so a pipe in that place makes it wait.
    if (gate !== undefined) args.push("--exclude-file", gate);
    args.push("--", ...targetsOf(source));
    const outcome = await resticBackup(this.restic(), source, { ...callbacks, args, signal });
    parents.note(outcome.saved.snapshot, tag);
    return outcome;
  }

  restic(): Restic {
    return new Restic(this.backup.access, this.node.cache, this.node.faults);
  }
}

/** The paths below which a program can have written since the start of the watch. */
async function busyPathsIn(
  folders: readonly string[],
  watch: Watch | undefined,
): Promise<readonly BytePath[]> {
  return await watch?.busyPaths(NEVER).catch(() => undefined) ?? folders.map(bytePath);
}

/**
 * The files that were modified after the file `mark` was created. File timestamps have a resolution
 * of a few milliseconds, so a file that was written just after restic read it can look unchanged.
 */
async function filesNewerThan(mark: string, paths: readonly BytePath[]): Promise<BytePath[]> {
  const changed: BytePath[] = [];
  const options = { only: ["-type", "f", "-cnewer", mark], signal: NEVER };
  await walk(paths, options, ({ path }) => changed.push(path));
  return changed;
}

/** Gives the files a new ctime, which makes restic read them again. */
async function touchFiles(paths: ReadonlySet<BytePath>): Promise<void> {
  for (const path of paths) {
    // `advanced` reports progress, so that a long loop does not count as stalled.
    if (await touch(path)) advanced();
  }
}
