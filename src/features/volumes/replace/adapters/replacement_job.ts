/**
 * What a caller gives a node's `Replacer` to replace data. Restores, moves, failovers and the
 * return to a checkpoint all describe their work in this form.
 */
import type { LocalVolume } from "../../inventory/adapters/engine_volumes.ts";
import type { HashSet } from "./hash_set.ts";
import type { Receipt } from "./journal.ts";
import type { Source } from "./source.ts";

export interface Replacement {
  /** The job's start time. It identifies the job, and the old data is kept as `NAME@at`. */
  readonly at: string;
  /** The data to replace: names of volumes, and paths of folders. */
  readonly names: readonly string[];
  /** A person's consent to delete old files if their disk has no room to keep them. */
  readonly mayOverwrite?: boolean | undefined;
  /** Set if the job undoes an update. Old files without room are then kept on the engine's disk. */
  readonly isUndo?: boolean | undefined;
  /** The address of the backup repository. If it lies inside the data, its files stay. */
  readonly repository?: string | undefined;
  /** Further paths that stay as they are. */
  readonly spared?: readonly string[];
  /** The real paths of other apps' folders inside the data. They stay, and may be in use. */
  readonly pathsOfOtherApps?: readonly string[];
  /** The folders of projects around the data. No work folder goes into them. */
  readonly projects?: readonly string[] | undefined;
  /**
   * Set for a checkpoint: the inodes and ctimes that the files had when it was taken. Unchanged
   * files then stay in place on every disk. See `compare_with_tree.ts`.
   */
  readonly stamps?: readonly HashSet[];
  /** Set for a restore, whose unchanged files stay in place too. See `compare_with_fetched.ts`. */
  readonly compares?: boolean;
  /** Throws if a name must not be replaced where its links lead now. */
  checkLinks?(): Promise<void>;
  /** Opens the new data. */
  source(signal: AbortSignal): Source | Promise<Source>;
  /** Set if the new data never changes. A job then takes over the source of its dry run. */
  readonly sourceKey?: string | undefined;
  /** The labels for a volume that the engine lacks, and that the job must create. */
  labelsOf?(name: string): LocalVolume["labels"] | undefined;
  /** Small JSON files to write once the new data is in place. */
  readonly receipts?: readonly Receipt[];
  /** Temporary folders that hold the source. They are deleted once the new data is in place. */
  readonly spent?: readonly string[];
  /**
   * Runs when the replacement is certain to begin. `taken` has the source's trees that become the
   * data by a rename, and so keep their hard links.
   */
  beforeSwap?(taken: readonly string[], signal: AbortSignal): Promise<void>;
}

/** Enough of a job to recognise it. */
export type JobIdentity = Pick<Replacement, "at" | "names">;
