/** Updates the tree `next` of one part's landing, with rsync from the source node. */
import { close } from "@/src/base/duplex.ts";
import type { Channel } from "./framed_channel.ts";
import { connectWithTicket } from "./transfer_listener.ts";
import { exists, removeTree } from "../../disks/adapters/folders.ts";
import type { Differences } from "../../freeze/adapters/differences.ts";
import { SINGLE_FILE } from "../../disks/adapters/own_folder.ts";
import { updateTree } from "./update_tree.ts";
import { receiveFolder, type Receiving } from "./rsync.ts";
import { Offered } from "./transfer_messages.ts";
import { receiveMessage, throwIfProblem } from "./source_messages.ts";

/** How long the target waits for the source's reason after rsync has failed. */
const VERDICT_MS = 1_000;

/** Where one volume or folder arrives. */
export interface Landing {
  /** The folder with the tree `next`. */
  readonly directory: string;
  /** An older copy of the same data. Unchanged files are hard-linked from it; it never changes. */
  readonly olderCopy: string | undefined;
  /**
   * The name of the source's file listing that `next` was last compared with. If there is no `next`
   * yet, it is the one for `olderCopy`. Empty if no such listing is known.
   */
  readonly base: string;
  /** Throws unless there is room for data of this size. */
  readonly checkSpace: (bytes: number) => Promise<void>;
}

export interface Pass {
  readonly channel: Channel;
  readonly address: string;
  /** Whether the source's containers are frozen or stopped, so that the pass ends the transfer. */
  readonly isLast: boolean;
  /** Whether to check afterwards that nothing has changed the source's data meanwhile. */
  readonly verifies: boolean;
  readonly onBytes: (count: number) => void;
  /** Gets the time for which the source has frozen its containers. */
  readonly onThaw?: ((pauseMs: number) => void) | undefined;
  readonly signal: AbortSignal;
}

interface IncomingPart {
  readonly changes: Differences;
  /** Whether the part is a single file instead of a folder. */
  readonly isFile: boolean;
  /** The trees of the parts before this part. */
  readonly earlier: readonly string[];
}

/** Updates one part, and returns its tree. */
export async function pullPart(
  pass: Pass,
  { directory, olderCopy }: Landing,
  { changes, isFile, earlier }: IncomingPart,
): Promise<string> {
  const { isLast, verifies, signal } = pass;
  // A single file is stored in a subfolder of the tree.
  const contentIn = (tree: string) => isFile ? `${tree}/${SINGLE_FILE}` : tree;
  const next = `${directory}/next`;
  const before = `${directory}/before`;
  const tree = contentIn(next);
  const isNew = !exists(next);
  const sharesFiles = olderCopy !== undefined;
  const isAllInDoubt = !changes.doubts;
  // The trees from which rsync hard-links equal files, instead of fetching them.
  const linkSources = sharesFiles && (isNew || isAllInDoubt) ? [olderCopy] : [];
  // rsync sets the mode and the times of an equal file in place, which would also change the older
  // copy that shares the file. It never does that when it links files into a new tree, so `next` is
  // moved away and built again.
  if (isAllInDoubt && !isNew && sharesFiles) {
    await removeTree(before);
    await Deno.rename(next, before);
    linkSources.unshift(before);
  }
  const run = (options: Partial<Receiving>) =>
    rsync(pass, {
      folder: tree,
      like: linkSources.map(contentIn),
      holes: changes.holes,
      ...options,
    });
  await updateTree(changes, { tree, earlier, isNew, sharesFiles, isLast, run, signal });
  // The source itself verifies a watched part, which is one with a list of `removed` paths.
  if (verifies && !isFile && !changes.removed) await run({ compare: true, like: [] });
  return tree;
}

/**
 * Runs rsync once, over a connection of its own. If rsync fails and the source sends a reason in
 * time, that reason is thrown instead of rsync's error.
 */
async function rsync(
  { channel, address, onBytes, signal: caller }: Pass,
  options: Omit<Receiving, "onBytes" | "signal">,
): Promise<void> {
  await channel.send({ want: "rsync" });
  const ticket = await receiveMessage(channel, Offered, caller);
  const connection = await connectWithTicket(address, ticket);
  const signal = AbortSignal.any([caller, channel.signal]);
  try {
    await receiveFolder(connection, { ...options, isWatched: true, onBytes, signal });
  } catch (error) {
    const verdict = await channel.receive(AbortSignal.timeout(VERDICT_MS)).catch(() => undefined);
    if (verdict !== undefined) throwIfProblem(verdict);
    throw error;
  } finally {
    close(connection);
  }
}
