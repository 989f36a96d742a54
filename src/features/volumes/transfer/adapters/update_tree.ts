/**
 * Brings the copy of one part up to date, in one pass. `doubts` has the paths in doubt; if
 * it is undefined, any file may have changed.
 */
import type { Differences } from "../../freeze/adapters/differences.ts";
import type { Selection } from "./rsync_process.ts";
import { ensureLinks } from "../../disks/adapters/hard_links.ts";
import { removeInside } from "../../disks/adapters/inside_paths.ts";

interface Update {
  /** The folder of the copy. */
  readonly tree: string;
  /** The folders of the copies of the earlier parts, with which this one can share hard links. */
  readonly earlier: readonly string[];
  /** Whether the copy does not exist yet. */
  readonly isNew: boolean;
  /**
   * Whether this is the last pass, during which nothing writes, and after which the copy is exact.
   */
  readonly isLast: boolean;
  /** Runs rsync on the selected files. */
  readonly run: (selection: Selection) => Promise<void>;
  readonly signal: AbortSignal;
}

export async function updateTree(changes: Differences, update: Update): Promise<void> {
  const { doubts, removed, links } = changes;
  const { tree, earlier, run, signal } = update;
  // `removed` lists the paths to delete. It is set only if the kernel's file events on the source
  // have reported all changes. Any change then puts `.`, the part's own folder, among the doubts.
  const isUnchanged = removed && doubts?.length === 0;
  if (isUnchanged) return;
  if (removed) await removeInside(tree, removed, signal);
  // `links` are the hard links to files of earlier parts. Those files need no second copy.
  const linked = await ensureLinks(tree, earlier, links, signal);
  const toReplace = doubts?.filter((path) => path !== "." && !linked.has(path));
  if (toReplace?.length) await run({ only: toReplace });
  const rest = selectionOfRest(changes, update);
  if (rest) await run(rest);
  // Make the hard links again: rsync has removed what was in the way of some.
  await ensureLinks(tree, earlier, links, signal);
}

/** What rsync must still do once the paths in doubt are copied; undefined for nothing. */
function selectionOfRest(
  changes: Differences,
  { isNew, isLast }: Update,
): Selection | undefined {
  if (!changes.doubts) {
    // All files are in doubt. A `listing` is the source's record of its files at this pass. Later
    // passes skip the files that still match it, so this pass must get those right.
    const mustBeExact = isLast || changes.listing !== "";
    return { checksum: mustBeExact && !isNew };
  }
  // The file events have named every change, so only the top folder's own metadata is left.
  if (changes.removed) return { onlyTop: true };
  // The files in doubt were copied anew, so size and time are enough to compare the other files.
  // A pass in between can skip that comparison, unless it has started to watch for file events:
  // the last pass may then copy only what the events report.
  const mustCompareRest = isNew || isLast || changes.isWatched;
  return mustCompareRest ? {} : undefined;
}
