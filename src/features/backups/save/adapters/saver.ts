/**
 * Makes the snapshots of this node's data in two steps: `readAhead` takes live snapshots, and
 * `save` takes the final one, with only the latest changes left to read.
 */
import type { Faults } from "@/src/base/faults.ts";
import type { NodeVolumes } from "@/src/features/volumes/node_volumes/node_volumes.adapters.ts";
import { tagsOf } from "../../repository/adapters/write_tags.ts";
import { LivePasses } from "./live_passes.ts";
import { type Backup, BackupOnNode, type NodeResources } from "./backup_on_node.ts";
import { FinalSnapshot, type Saved } from "./final_snapshot.ts";
import { ParentSnapshots } from "./parent_snapshots.ts";

/** The maximum number of live snapshots, which are also called passes. */
const MAX_PASSES = 4;
/** Little can change during a pass that is shorter than this, so no further pass follows it. */
const SHORT_PASS_MS = 10_000;
/**
 * A pass that takes more than this fraction of the previous pass's time has read the same busy
 * files again. A further pass would gain nothing.
 */
const NO_GAIN = 0.9;

export class Saver {
  readonly #node: NodeResources;
  /** The passes of each running backup, by the name of its first volume or folder. */
  readonly #passes = new Map<string, LivePasses>();

  constructor(volumes: NodeVolumes, paths: { folder: string; cache: string }, faults?: Faults) {
    this.#node = {
      volumes,
      folder: paths.folder,
      cache: paths.cache,
      faults,
      parents: new ParentSnapshots(),
    };
  }

  /** Takes live snapshots, and returns the id of the last one. */
  readAhead(backup: Backup, caller: AbortSignal): Promise<string> {
    const onNode = new BackupOnNode(backup, this.#node);
    return onNode.whileMountsAnswer((signal) => this.#takePasses(onNode, signal), caller);
  }

  /**
   * Takes the final snapshot, on top of the live snapshot `parent`. `quiet` says whether the
   * containers must be frozen, or have stopped (`unused`). `parent` is empty if there is no
   * live snapshot. `NodeBackups.save` lists the errors.
   */
  save(
    backup: Backup,
    quiet: "freeze" | "unused",
    parent: string,
    caller: AbortSignal,
  ): Promise<Saved> {
    const onNode = new BackupOnNode(backup, this.#node);
    const passes = () => this.#passes.get(backup.name);
    return onNode.whileMountsAnswer(
      (signal) => new FinalSnapshot(onNode, { parent, passes, signal }).take(quiet),
      caller,
    );
  }

  /** Forgets a backup that is saved, or has failed for good. */
  end({ name }: Backup): void {
    this.#passes.get(name)?.close();
    this.#passes.delete(name);
  }

  async #takePasses(onNode: BackupOnNode, signal: AbortSignal): Promise<string> {
    const { backup } = onNode;
    const passes = this.#passes.get(backup.name) ?? new LivePasses();
    this.#passes.set(backup.name, passes);
    // A repeated call begins again, without the snapshot of the earlier call as its parent.
    passes.parent = "";
    const isRemote = !backup.access.url.startsWith("/");
    let previousMs = Infinity;
    for (let pass = 1; pass <= MAX_PASSES; pass++) {
      // If a remote repository needs a second pass, the upload is slow. The changed files are then
      // always watched: the final snapshot can save them locally, and upload them after the pause.
      const needsWatch = pass > 1 && isRemote;
      const beganMs = performance.now();
      await onNode.whileInUse({
        watchOf: (source) => passes.startWatch(source, { needsWatch, signal }),
        work: (source) => {
          // A live snapshot is tagged as such, and its tags describe none of the data.
          const isLive = true;
          const run = { source, tags: tagsOf(backup, [], isLive), parent: passes.parent };
          return passes.run(source, (onError) => onNode.runRestic({ ...run, onError }, signal));
        },
      }, signal);
      const passMs = performance.now() - beganMs;
      if (passMs < SHORT_PASS_MS || passMs > NO_GAIN * previousMs) break;
      if (await passes.isLittleLeft(signal)) break;
      previousMs = passMs;
    }
    return passes.parent;
  }
}
