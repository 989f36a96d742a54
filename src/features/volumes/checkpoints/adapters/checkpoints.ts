/**
 * A node's answers to the leader's calls about checkpoints. A request's time `at` identifies one
 * update's checkpoints.
 */
import { NewestWins } from "@/src/base/newest_wins.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import type { NodeVolumes } from "../../node_volumes/node_volumes.adapters.ts";
import { isWithin } from "../../disks/adapters/byte_paths.ts";
import { refuseHostWrites } from "../../replace/adapters/host_writers.ts";
import type { LocalVolume } from "../../inventory/adapters/engine_volumes.ts";
import { checkReplaceable } from "../../replace/adapters/read_only_paths.ts";
import { realPath } from "../../disks/adapters/path_facts.ts";
import { newWorkPath } from "../../disks/adapters/work_folders.ts";
import type { PartResult, ReplaceStep } from "../../replace/model/replacement.ts";
import type { CheckpointRequest } from "../checkpoint.model.ts";
import { CheckpointDrafts, type Draft } from "./checkpoint_drafts.ts";
import {
  checkpointDeleted,
  entriesIn,
  type Entry,
  entryIn,
  folderOf,
  markWhole,
  type Note,
  removeEntry,
} from "./checkpoint_entries.ts";
import { findUnrestored, type RestoreRequest, restoreStep } from "./checkpoint_restore.ts";
import { type CheckpointParent, chooseParents } from "./checkpoint_room.ts";

/** A volume or folder that is not inside other data of the stack. Only these get a checkpoint. */
interface OuterData extends LocalVolume {
  /** The names of the stack's data inside it. */
  readonly inner: string[];
}

export class Checkpoints {
  readonly #volumes: NodeVolumes;
  readonly #drafts: CheckpointDrafts;
  /** A new leader's call replaces the old leader's. */
  readonly #work = new NewestWins();

  constructor(volumes: NodeVolumes) {
    this.#volumes = volumes;
    this.#drafts = new CheckpointDrafts(volumes.startHelper);
  }

  /** Ends the helpers that wait for a last pass. The drafts stay. */
  close(): Promise<void> {
    return this.#drafts.close();
  }

  /** Changes no data. @throws FleetError invalid if {@link copy} would refuse the data */
  async checkRoom(
    { stack, names }: Pick<CheckpointRequest, "stack" | "names">,
    signal: AbortSignal,
  ): Promise<void> {
    // Recovers from interrupted swaps of data, and returns fleet's own folder on this node.
    const ownFolder = await this.#volumes.received.replacer.swaps.ownFolderAfterRecovery(signal);
    await this.#refuseHostWrites(stack, names, signal);
    const earlier = entriesOfStack(ownFolder, stack);
    await chooseParents(ownFolder, await this.#outerData(names, signal), earlier, signal);
  }

  /**
   * Copies the data while it is in use. The stack's earlier checkpoints are deleted afterwards, or
   * beforehand if the new ones need their room.
   * @throws FleetError invalid without room; conflict, not-found, unavailable
   */
  copy(request: CheckpointRequest, caller: AbortSignal): Promise<void> {
    const { stack, names, at } = request;
    return this.#runAlone(stack, caller, async (ownFolder, signal) => {
      // The cluster cannot stop a stranger.
      for (const name of names) await this.#volumes.refuseStrangers(name, signal);
      await this.#refuseHostWrites(stack, names, signal);
      await Deno.mkdir(ownFolder, { recursive: true, mode: 0o700 });

      const outerData = await this.#outerData(names, signal);
      // A repeated call continues the drafts that the first one has begun.
      const notBegun = outerData.filter((data) => !entryIn(folderOf(ownFolder, data.name, at)));
      const earlier = entriesOfStack(ownFolder, stack)
        .filter((entry) => !entry.folder.endsWith(`@${at}`));
      // `parents` has the folder for each copy. `isTight` says that the copies fit only after the
      // earlier checkpoints are deleted.
      const { parents, isTight } = await chooseParents(ownFolder, notBegun, earlier, signal);
      if (isTight) await this.#removeAll(earlier);
      for (const data of notBegun) createEntry(ownFolder, request, data, parents.get(data.name)!);

      await this.#drafts.copyLive(ownFolder, draftsOf(ownFolder, outerData, at), signal);
      // The copy can have taken hours, so the host's programs are checked again.
      await this.#refuseHostWrites(stack, names, signal);
      if (!isTight) await this.#removeAll(earlier);
    });
  }

  /**
   * Completes the checkpoints, and returns when they are on the disk.
   * @throws FleetError conflict while a container uses the data; as {@link copy}
   */
  finish({ stack, names, at }: CheckpointRequest, caller: AbortSignal): Promise<void> {
    return this.#runAlone(stack, caller, async (ownFolder, signal) => {
      const drafts = draftsOf(ownFolder, await this.#outerData(names, signal), at);
      const lastPass = () => this.#drafts.copyStopped(ownFolder, drafts, signal);
      // With `unused`, `readAll` runs the pass only after a check that no container uses the data.
      await this.#volumes.readAll(names, "unused", lastPass, signal);
      await this.#drafts.commit(drafts);
    });
  }

  /**
   * Checks that {@link replace} could put the checkpoints back.
   * @throws FleetError not-found if a checkpoint is missing; conflict, invalid
   */
  check({ stack, names, at }: CheckpointRequest, caller: AbortSignal): Promise<void> {
    return this.#runAlone(stack, caller, async (ownFolder, signal) => {
      for (const name of findUnrestored(ownFolder, names, at).names) {
        await this.#volumes.refuseStrangers(name, signal);
        checkReplaceable(await this.#volumes.received.replacer.pathOf(name, signal));
      }
    });
  }

  /** Takes one step of putting the checkpoints in the data's place, which uses them up. */
  replace(step: ReplaceStep, request: RestoreRequest, signal: AbortSignal): Promise<PartResult[]> {
    return restoreStep(this.#volumes, step, request, signal);
  }

  /** Deletes the checkpoints of an update that has not used them, or has restored them. */
  drop({ stack, names, at }: CheckpointRequest, caller: AbortSignal): Promise<void> {
    return this.#runAlone(stack, caller, async (ownFolder) => {
      const entries = names.flatMap((name) => entryIn(folderOf(ownFolder, name, at)) ?? []);
      await this.#removeAll(entries);
    });
  }

  /** Deletes the checkpoints and drafts whose time is over, and that no leader has dropped. */
  async expire(nowMs: number, signal: AbortSignal): Promise<void> {
    const ownFolder = await this.#volumes.engine.ownFolder(signal).catch(() => undefined);
    if (ownFolder === undefined) return;
    const expired = entriesIn(ownFolder).filter(({ note }) => Date.parse(note.until!) <= nowMs);
    await this.#removeAll(expired);
  }

  /** Throws if a program of the host, which the update cannot stop, is writing to the data. */
  async #refuseHostWrites(
    stack: string,
    names: readonly string[],
    signal: AbortSignal,
  ): Promise<void> {
    refuseHostWrites(
      await this.#volumes.hostWrites(names.toSorted(), signal),
      (name) =>
        `, or leave that data out with fleet stack update --exclude ${shellWord(name)} ${stack}`,
    );
  }

  async #removeAll(entries: readonly Entry[]): Promise<void> {
    for (const entry of entries) {
      await this.#drafts.forget(entry);
      await removeEntry(entry);
    }
  }

  /** Finds the data of these names by its real paths, and leaves out data inside other data. */
  async #outerData(names: readonly string[], signal: AbortSignal): Promise<OuterData[]> {
    const volumes = await Promise.all(
      names.toSorted().map((name) => this.#volumes.data.find(name, signal)),
    );
    const outerFirst = volumes
      .map((volume) => ({ ...volume, folder: realPath(volume.folder) }))
      .sort((a, b) => a.folder.length - b.folder.length);
    const found: OuterData[] = [];
    for (const data of outerFirst) {
      const outer = found.find((other) => isWithin(data.folder, other.folder));
      if (outer) outer.inner.push(data.name);
      else found.push({ ...data, inner: [] });
    }
    return found;
  }

  /**
   * Runs `act` as the stack's only work on checkpoints. A newer call cancels it. `act` gets the
   * path of `fleet-volumes`, fleet's own folder beside the engine's volumes.
   */
  #runAlone(
    stack: string,
    caller: AbortSignal,
    act: (ownFolder: string, signal: AbortSignal) => Promise<void>,
  ): Promise<void> {
    const { swaps } = this.#volumes.received.replacer;
    return this.#work.run(stack, caller, async (signal) => {
      const ownFolder = await swaps.ownFolderAfterRecovery(signal);
      await act(ownFolder, signal);
    });
  }
}

function entriesOfStack(ownFolder: string, stack: string): Entry[] {
  return entriesIn(ownFolder).filter((entry) => entry.note.stack === stack);
}

/** Writes the note that describes a new checkpoint, before any file is copied. */
function createEntry(
  ownFolder: string,
  request: CheckpointRequest,
  data: OuterData,
  { parent, clones }: CheckpointParent,
): void {
  const folder = folderOf(ownFolder, data.name, request.at);
  // In fleet's own folder, the copy lies inside its entry. Elsewhere it gets a temporary folder.
  const parentFolder = parent === ownFolder ? folder : newWorkPath(parent);
  const note: Note = {
    kind: "checkpoint",
    until: request.until,
    labels: data.labels,
    stack: request.stack,
    tree: `${parentFolder}/data`,
    clones,
    inner: data.inner,
  };
  // This writes the note, with the mark that the copy is not whole yet.
  markWhole({ folder, note }, false);
}

/** @throws FleetError not-found if one of the checkpoints from the time `at` was deleted */
function draftsOf(ownFolder: string, outerData: readonly OuterData[], at: string): Draft[] {
  return outerData.map((data) => {
    const entry = entryIn(folderOf(ownFolder, data.name, at));
    if (!entry) throw checkpointDeleted(data.name);
    return { ...entry, dataPath: data.folder };
  });
}
