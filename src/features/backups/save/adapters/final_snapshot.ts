/**
 * Takes the final snapshot of a backup on this node, while nothing writes to the data. It patches
 * the live snapshot if the changes are known, and otherwise reads all files.
 */
import { boundAdvanced, measured } from "@/src/adapters/host/progress.ts";
import { FleetError, kindOf, messageOf } from "@/src/base/errors.ts";
import { Gate } from "./restic_gate.ts";
import type { LivePasses } from "./live_passes.ts";
import { Patch } from "./patch_snapshot.ts";
import type { Outcome, Source } from "./restic_backup.ts";
import { type Backup, type BackupOnNode, namesOf } from "./backup_on_node.ts";
import { checkNotEmptied, measureData, measureListed, type Measurement } from "./measure_data.ts";
import { shortResticId } from "../../repository/model/restic_ids.ts";
import { Snapshots } from "../../repository/adapters/snapshots.ts";
import { resolve } from "node:path";
import {
  type ExactBytes,
  type ExactEntry,
  exactTags,
} from "../../repository/adapters/exact_bytes.ts";
import { findExactBytes, isStillTrue } from "./find_exact_bytes.ts";
import type { MissingPart } from "@/src/model/data/volume_backup.ts";
import { bytePath, isWithin } from "@/src/features/volumes/disks/adapters/byte_paths.ts";

/** How many unreadable files an error names. */
const NAMED_FILES = 3;

export interface Saved {
  readonly snapshot: string;
  readonly bytes: number;
  /** The bytes by which the repository has grown. */
  readonly added: number;
  readonly pauseMs: number;
}

interface FinalSnapshotOptions {
  /** The id of the last live snapshot. Empty if there is none. */
  readonly parent: string;
  /** The state of the passes, with their watch. Undefined if this agent has not taken them. */
  readonly passes: () => LivePasses | undefined;
  readonly signal: AbortSignal;
}

/** A snapshot in the repository that is not checked yet. */
interface Written {
  readonly outcome: Outcome;
  readonly source: Source;
  /** How long the containers were frozen. */
  readonly pauseMs: number;
}

/** One attempt at the final snapshot. */
export class FinalSnapshot {
  readonly #onNode: BackupOnNode;
  readonly #backup: Backup;
  readonly #options: FinalSnapshotOptions;
  /** The writes to the repository that have begun. A failure must remove their snapshots. */
  readonly #writes: Promise<Outcome>[] = [];

  constructor(onNode: BackupOnNode, options: FinalSnapshotOptions) {
    this.#onNode = onNode;
    this.#backup = onNode.backup;
    this.#options = options;
  }

  /** `quiet` says whether the containers must be frozen, or the tasks have stopped (`unused`). */
  async take(quiet: "freeze" | "unused"): Promise<Saved> {
    try {
      const { outcome: { saved, unread }, source, pauseMs } = quiet === "freeze"
        ? await this.#saveFrozen()
        : await this.#saveStopped();
      checkAllRead(this.#backup, source, unread);
      const added = saved.added + (this.#options.passes()?.added ?? 0);
      // The sum can exceed the data's size, because restic also counts its own lists of files, and
      // counts a busy file in each pass.
      return { ...saved, added: Math.min(saved.bytes, added), pauseMs };
    } catch (error) {
      for (const write of await Promise.allSettled(this.#writes)) {
        if (write.status === "rejected") continue;
        await discardSnapshot(this.#onNode, write.value.saved.snapshot, error);
      }
      throw error;
    }
  }

  #saveStopped(): Promise<Written> {
    const { signal } = this.#options;
    return this.#onNode.node.volumes.readAll(namesOf(this.#backup), "unused", async (folders) => {
      const source = await this.#onNode.sourceFor(folders);
      return { outcome: await this.#writeAllFiles(source, signal), source, pauseMs: 0 };
    }, signal);
  }

  async #writeAllFiles(source: Source, signal: AbortSignal): Promise<Outcome> {
    const measurement = await measureData(this.#backup, source, signal);
    const exactBytes = await findExactBytes(source, signal);
    const { tags } = await this.#withExactTags(measurement, source, exactBytes);
    const writing = this.#onNode.runRestic({ source, tags, parent: this.#options.parent }, signal);
    this.#writes.push(writing);
    return await writing;
  }

  /** Adds the tags with the bytes that restic loses. The backup goes on if some do not fit. */
  async #withExactTags(
    measurement: Measurement,
    source: Source,
    exactBytes: ExactBytes,
  ): Promise<Measurement> {
    const topLength = bytePath(source.top).length;
    const inSnapshot = new Map<string, ExactEntry>();
    for (const [path, entry] of exactBytes) inSnapshot.set(path.slice(topLength), entry);
    const { tags, isComplete } = await exactTags(inSnapshot);
    const { stack, name } = this.#backup;
    if (!isComplete) this.#onNode.node.faults?.note("backup-inexact", stack ?? name);
    return { ...measurement, tags: [...measurement.tags, ...tags] };
  }

  async #saveFrozen(): Promise<Written> {
    const { passes, signal } = this.#options;
    try {
      return await this.#onNode.whileInUse({
        watchOf: ({ folders }) => passes()?.watchOn(folders),
        work: async (source) => {
          await using patch = await this.#maybePreparePatch(source);
          if (patch) return await this.#saveChanges(source, patch);
          return await this.#saveAllFiles(source);
        },
      }, signal);
    } catch (error) {
      if (signal.aborted || kindOf(error) !== "timeout") throw error;
      const wayOut = "check the disks and the repository, or label the service " +
        "io.fleet.backup.stop=true to have its tasks stopped for as long as the backup needs";
      throw new FleetError("conflict", `${messageOf(error)}: ${wayOut}`);
    }
  }

  /** Undefined if no patch is possible, so that restic must go through all files. */
  async #maybePreparePatch(source: Source): Promise<Patch | undefined> {
    const { parent, passes, signal } = this.#options;
    const watch = passes()?.takeWatch(parent, source.folders);
    if (!watch) return undefined;
    const { cache, folder } = this.#onNode.node;
    const options = { access: this.#backup.access, cache, folder, source, parent, watch };
    return await Patch.prepare(options, signal).catch(() => undefined);
  }

  async #saveChanges(source: Source, patch: Patch): Promise<Written> {
    const { signal } = this.#options;
    const { result, pauseMs } = await this.#inFreeze(async (frozen) => {
      try {
        // This copies the changed paths to this node's disk, and not yet to the repository.
        return { kind: "changes", captured: await patch.capture(frozen) } as const;
      } catch {
        return { kind: "all-files", outcome: await this.#writeAllFiles(source, frozen) } as const;
      }
    });
    if (result.kind === "all-files") return { outcome: result.outcome, source, pauseMs };
    const { captured } = result;
    checkAllRead(this.#backup, source, captured.unread);
    const measurement = await measureListed(
      this.#backup,
      source,
      (take) => patch.audit(signal, take),
    );
    const tagged = await this.#withExactTags(measurement, source, captured.exactBytes);
    // The patch is not sound if the snapshot on which it builds is gone.
    const { saved, isSound } = await patch.store(captured, tagged, signal);
    const outcome = { saved, unread: [] };
    this.#writes.push(Promise.resolve(outcome));
    if (isSound) return { outcome, source, pauseMs };
    throw new FleetError(
      "conflict",
      "a snapshot that the backup builds on was removed meanwhile: back up again",
    );
  }

  /**
   * restic can take seconds to open the repository. So it starts before the freeze, and then waits
   * at a gate until the containers are frozen.
   */
  async #saveAllFiles(source: Source): Promise<Written> {
    const { parent, signal: caller } = this.#options;
    const measurement = await measureData(this.#backup, source, caller);
    const sinceMs = Date.now();
    const earlier = await findExactBytes(source, caller);
    const { tags, total } = await this.#withExactTags(measurement, source, earlier);
    const stopRestic = new AbortController();
    const gate = await Gate.make(this.#onNode.node.folder);
    try {
      const signal = AbortSignal.any([caller, stopRestic.signal]);
      // The freeze is aborted if its work reports no progress, but restic starts outside of it.
      // So `measured` watches restic's progress, and passes it to `reportProgress`. That function
      // does nothing until the freeze begins, and then reports to the freeze's time limit.
      let reportProgress = (): void => {};
      const writing = measured(
        () => this.#onNode.runRestic({ source, tags, parent, gate: gate.path }, signal),
        () => reportProgress(),
      );
      this.#writes.push(writing);
      // If restic fails early, it never reaches the gate.
      await Promise.race([gate.reached, writing]);
      const { result: outcome, pauseMs } = await this.#inFreeze(async (frozen) => {
        reportProgress = boundAdvanced();
        frozen.addEventListener("abort", () => stopRestic.abort(frozen.reason), { once: true });
        if (await isStillTrue(source, { earlier, sinceMs }, frozen)) {
          await gate.open();
          return await writing;
        }
        // The tags of a waiting restic cannot change, so outdated ones need a new run.
        stopRestic.abort();
        return await this.#writeAllFiles(source, frozen);
      });
      // A stopped restic can take seconds to end, which must not lengthen the pause.
      await Promise.allSettled([gate.open(), writing]);
      checkNotEmptied(total, outcome);
      return { outcome, source, pauseMs };
    } catch (error) {
      stopRestic.abort(error);
      throw error;
    } finally {
      await gate.open();
    }
  }

  /**
   * Runs `read` while the containers are frozen, at the same moment as the backup's other nodes.
   * `meet` waits until all nodes have reached a step. The signal `frozen` aborts when the freeze
   * must end.
   */
  async #inFreeze<T>(
    read: (frozen: AbortSignal) => Promise<T>,
  ): Promise<{ result: T; pauseMs: number }> {
    const backup = this.#backup;
    const { signal } = this.#options;
    await backup.meet?.("ready", signal);
    return await this.#onNode.node.volumes.readAll(namesOf(backup), "freeze", async (_, frozen) => {
      const beganMs = performance.now();
      const [result] = await Promise.all([read(frozen), backup.meet?.("frozen", frozen)]);
      // If there is no container to freeze, `readAll` passes `signal` through as `frozen`.
      // Nothing was paused in that case.
      return { result, pauseMs: frozen === signal ? 0 : Math.round(performance.now() - beganMs) };
    }, signal);
  }
}

/**
 * A backup can fail after restic has written its snapshot, which is then incomplete or not of one
 * moment. The next restore would mistake it for the newest good snapshot, so it is removed.
 * @param failure why the backup has failed
 * @throws FleetError with that failure and the way out, if the snapshot cannot be removed
 */
async function discardSnapshot(
  onNode: BackupOnNode,
  snapshot: string,
  failure: unknown,
): Promise<void> {
  // A stack's snapshot can stay, because it is never offered without the record of its backup.
  if (onNode.backup.stack !== undefined) return;
  const { folder, faults } = onNode.node;
  const id = shortResticId(snapshot);
  await new Snapshots(onNode.restic(), onNode.backup.access).discard(id, folder).catch((cause) => {
    // The bad snapshot stays, so both the node's problems and the backup's error must name it.
    faults?.note("backup-unsound", id);
    const wayOut = `its snapshot must not be restored, so remove it: restic forget ${id}`;
    throw new FleetError(kindOf(failure), `${messageOf(failure)}; ${wayOut}`, { cause });
  });
}

/**
 * A backup fails if restic could not read some files, because a restore would lack them.
 * @param unread the files that restic has named, relative to the `top` of `source`
 * @throws FleetError invalid if there are any. The error names the volumes and folders with those
 * files, so that the leader can save the other data.
 */
function checkAllRead(backup: Backup, source: Source, unread: readonly string[]): void {
  if (unread.length === 0) return;
  const { folders, top } = source;
  const Node = backup.node ?? "";
  const unreadData = namesOf(backup).flatMap((Name, i): MissingPart[] => {
    const files = unread.filter((file) => isWithin(resolve(`${top}/`, file), folders[i]!));
    return files.length > 0 ? [{ Name, Node, Problem: unreadText(files) }] : [];
  });
  throw new FleetError("invalid", unreadText(unread), { facts: { unreadData } });
}

const unreadText = (files: readonly string[]): string =>
  `these files could not be read: ${files.slice(0, NAMED_FILES).join(", ")}`;
