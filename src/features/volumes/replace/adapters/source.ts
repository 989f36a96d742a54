/** The interface through which a replacement reads its new data. */
import type { Entry } from "./entries.ts";
import type { Owner } from "../../disks/adapters/open_entry.ts";

/** Where a source has the data of one name. */
export interface Origin {
  /** An absolute path within the source. */
  readonly from: string;
  /**
   * For data that the source keeps in several trees, as when it spanned several disks. It maps a
   * subfolder's path below the data to the path of its tree.
   */
  readonly pieces?: Readonly<Record<string, string>> | undefined;
  /** The folders around the data when it was saved, nearest first. */
  readonly parents?: readonly Owner[] | undefined;
}

/** The new data of a replacement: snapshots in a repository, or trees on this node. */
export interface Source {
  /** By the name of the volume or folder. A name inside another one can be absent. */
  readonly origins: ReadonlyMap<string, Origin>;
  /** Whether its paths are trees on this node that the replacement may use up. */
  readonly isMovable: boolean;
  /** The error for a name that the source lacks. */
  lacks(name: string): Error;
  /**
   * For a `name` inside another, such as `/app/uploads` in `/app`: the path to which a symbolic
   * link led it when the data was saved. Undefined if there was no such link.
   */
  linkTarget(
    name: string,
    outer: { readonly name: string; readonly path: string },
  ): string | undefined;
  /** Calls `take` for each entry of the tree `from`, and for a folder before its entries. */
  list(from: string, take: (entry: Entry) => void, signal: AbortSignal): Promise<void>;
  /** Copies each path, with all below it, to `root` + path. Paths have one character a byte. */
  write(paths: readonly string[], root: string, signal: AbortSignal): Promise<void>;
  /** Writes a folder as a tar archive. */
  archive(from: string, to: WritableStream<Uint8Array>, signal: AbortSignal): Promise<void>;
  /** How many leading folders must be stripped from the names in that archive. */
  archiveDepth(from: string): number;
  /** A lower bound of the room for all data, if the listed sizes can be too high. */
  leastBytes?(signal: AbortSignal): Promise<number>;
}
