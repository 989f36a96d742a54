/**
 * The request that makes this node fetch data from another node, and the preparation of the
 * directory in which one volume or folder arrives.
 */
import { dirname } from "node:path";
import type { Ticket } from "../../transfer/adapters/transfer_listener.ts";
import { exists, removeTree } from "../../disks/adapters/folders.ts";
import { landingOf, removeCopy, setCopyAside } from "../../copies/adapters/kept_copies.ts";

/**
 * Where received data is stored: `incoming` is for moves, and `copies` is for standby
 * copies, which are used if the node with the data is lost.
 */
export type Store = "incoming" | "copies";

/** One volume or folder to fetch. */
interface FetchedPart {
  readonly name: string;
  /** True if this node's standby copy of the volume is an older version of the incoming data. */
  readonly continues: boolean;
  /**
   * True if this node's standby copy is safe to delete, because its source node still has the data.
   */
  readonly isSpare?: boolean;
}

/**
 * The request for one pass of a transfer. A pass brings this node's copies of several volumes and
 * folders up to date. Later passes fetch only what has changed.
 */
export interface FetchAll {
  readonly parts: readonly FetchedPart[];
  readonly store: Store;
  readonly address: string;
  readonly ticket: Ticket;
  /**
   * Set for the last pass, while the source's containers are frozen or stopped. `at` is the time of
   * the copy, and `from` is the id of the source node.
   */
  readonly last?: { readonly at: string; readonly from: string } | undefined;
}

/**
 * The kinds of {@link marker}. `adopted`: the received data has become the volume's data.
 * `separate`: the received data shares no hard-linked files with this node's standby copy.
 */
type MarkerKind = "adopted" | "separate";

/**
 * The path of a marker: a small file beside `directory`. The marker's presence records a
 * fact about the received data. Volume names cannot contain `@`, so a marker never collides with a
 * volume's folder.
 */
export const marker = (directory: string, kind: MarkerKind): string => `${directory}@${kind}`;

/** Returns fleet's own folder, which holds the stores, for a `directory` at `OWN/STORE/KEY`. */
export const ownOf = (directory: string): string => dirname(dirname(directory));

/**
 * Prepares to receive a standby copy in the folder `next`.
 *
 * If `continues` is false, `current` is unrelated to the incoming data and must go. It is deleted
 * if another node also has its data (`isSpare`), and set aside otherwise.
 */
export async function beginCopy(
  directory: string,
  { name, continues, isSpare = false }: FetchAll["parts"][number],
): Promise<void> {
  if (!exists(`${directory}/current`) || continues) return;
  await removeTree(`${directory}/next`);
  if (isSpare) await removeCopy(directory);
  else await setCopyAside(ownOf(directory), name, directory);
  await Deno.mkdir(directory, { recursive: true, mode: 0o700 });
}

/**
 * Prepares to receive a volume that moves to this node. If `continues` is true, this node's
 * standby copy is an older version of the same data, and unchanged files are hard-linked from the
 * copy.
 *
 * Otherwise the received data must not share files with the copy. The marker `separate`
 * records that no files are shared. If the marker is missing, data left by an interrupted
 * transfer may contain hard links to the copy, so that data is removed first.
 */
export async function beginMove(directory: string, continues: boolean): Promise<void> {
  const separate = marker(directory, "separate");
  if (continues) return await Deno.remove(separate).catch(() => {});
  if (exists(separate)) return;
  await removeTree(`${landingOf(directory)}/next`);
  await Deno.writeTextFile(separate, "");
}
