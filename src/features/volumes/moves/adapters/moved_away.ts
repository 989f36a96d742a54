/**
 * Sets aside the old data on the source node after a move. The leader can ask for this late or
 * twice, so the node keeps a note of each move, and sets aside only unchanged data that this very
 * move has sent.
 */
import type { LocalVolume } from "../../inventory/adapters/engine_volumes.ts";
import { birthOf } from "../../inventory/adapters/describe_data.ts";
import { FleetError } from "@/src/base/errors.ts";
import { refuseHostWrites } from "../../replace/adapters/host_writers.ts";
import type { Swaps } from "../../replace/adapters/swaps.ts";
import { movedNote } from "../../set_aside/adapters/entries.ts";
import {
  forgetSent,
  lastSent,
  noteSent,
  type Sent,
  stateSinceSent,
} from "../../set_aside/adapters/sent_notes.ts";
import { isFolder } from "@/src/model/data/task_data.ts";
import { maybeLeave, staysInProject } from "../../set_aside/adapters/left_files.ts";
import type { NodeVolumes } from "../../node_volumes/node_volumes.adapters.ts";

interface ProjectNames {
  /** The names that lie in a project's folder. A small text file among them stays, for edits. */
  readonly inProject?: readonly string[];
  /** The folders that keep their files, because a project needs them. */
  readonly staying?: readonly string[] | undefined;
}

/** Records that a move has sent this data, which allows {@link leave}. */
export async function noteAllSent(
  volumes: NodeVolumes,
  names: readonly string[],
  transfer: Sent,
  signal: AbortSignal,
  { inProject = [], staying = [] }: ProjectNames = {},
): Promise<void> {
  const ownFolder = await volumes.engine.ownFolder(signal);
  for (const name of names) {
    const path = (await volumes.data.locate(name, signal))?.folder;
    // Notes whether the data is such a text file. `leave` reads that note with `staysInProject`.
    maybeLeave(ownFolder, name, inProject.includes(name) ? path : undefined);
    const stayingBirth = path && staying.includes(name)
      ? birthOf(await Deno.stat(path))
      : undefined;
    noteSent(ownFolder, name, { ...transfer, path, stayingBirth });
  }
}

/**
 * Sets data aside that this move has taken to another node: the node keeps it under another name
 * for a while. Does nothing to any other data.
 * @throws FleetError conflict while a container uses the data
 */
export async function leave(
  volumes: NodeVolumes,
  name: string,
  move: string,
  signal: AbortSignal,
): Promise<void> {
  const ownFolder = await volumes.engine.ownFolder(signal);
  const sent = lastSent(ownFolder, name);
  if (sent?.move !== move) return;
  const data = await volumes.data.locate(isFolder(name) ? sent.path ?? name : name, signal);
  if (data !== undefined && !staysInProject(ownFolder, name)) {
    // The result is false if the data has changed since it was sent. It then stays in place.
    const isAside = await setMovedAside(volumes.received.replacer.swaps, { ...data, name }, sent, {
      async checkUnused() {
        await volumes.data.checkUnused(data, signal);
        // Its next writes would go into data that expires.
        refuseHostWrites(await volumes.hostWrites([name], signal));
      },
      signal,
    });
    // The emptied volume goes too. `isBound` marks a person's folder, or a volume bound to one.
    if (isAside && !data.isBound) await volumes.engine.remove(name, signal);
  }
  // Another move may have sent the data meanwhile, and its record must stay.
  if (lastSent(ownFolder, name)?.move === move) await forgetSent(ownFolder, name);
}

/**
 * Sets the sent data aside. Its folder stays behind empty. Only provably unchanged data expires.
 * Returns false if the data has changed, and so stays.
 */
async function setMovedAside(
  swaps: Swaps,
  { name, folder: path, labels }: LocalVolume,
  { move, at }: Sent,
  { checkUnused, signal }: { checkUnused: () => Promise<void>; signal: AbortSignal },
): Promise<boolean> {
  const ownFolder = await swaps.ownFolderAfterRecovery(signal);
  const state = await stateSinceSent(ownFolder, name, path);
  if (state === "changed") return false;
  // `setAside` runs this check before it takes the data away.
  const check = async () => {
    await checkUnused();
    if (lastSent(ownFolder, name)?.move !== move) {
      throw new FleetError("conflict", "the data has moved back");
    }
  };
  const note = state === "unchanged" ? { ...movedNote(), labels } : { labels };
  await swaps.setAside({ name, path, at, note, check }, signal);
  return true;
}
