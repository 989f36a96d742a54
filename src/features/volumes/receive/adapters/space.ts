/**
 * Protects the disk of a node that receives data: checks the free space before a transfer, and
 * deletes the partial data of a transfer that has filled the disk.
 */
import { FleetError, messageOf } from "@/src/base/errors.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import { asideBytesOn } from "../../set_aside/adapters/entries.ts";
import { discardTree, DISK_FULL, sizeOf } from "../../disks/adapters/folders.ts";
import { diskOf, roomAt } from "../../disks/adapters/path_facts.ts";
import { roomText } from "../../disks/room_text.model.ts";

/**
 * Before a transfer, this node may measure how much of the volume's data it already has. This is
 * the timeout for measuring. It is short, because the transfer's ticket expires soon.
 */
const HELD_TIMEOUT_MS = 10_000;

interface SpaceRequest {
  /** fleet's own folder. The error says how much room the old data in it takes. */
  readonly own: string;
  /** Where the data will arrive. */
  readonly folder: string;
  readonly bytes: number;
  /** Trees that may have some of the files already. Those files are linked, and need no space. */
  readonly held?: readonly string[];
}

/**
 * Checks that the volume or folder `name` fits on this node.
 * @throws FleetError unavailable
 */
export async function checkSpace(
  name: string,
  { own, folder, bytes, held = [] }: SpaceRequest,
): Promise<void> {
  // `usable` is the free room without the reserve that fleet leaves on each disk.
  const { free, usable } = roomAt(folder);
  if (bytes <= usable) return;
  const limit = AbortSignal.timeout(HELD_TIMEOUT_MS);
  // The trees can have the same files, so only the largest counts. Links need the same disk.
  let heldBytes = 0;
  for (const tree of held.filter((tree) => diskOf(tree) === diskOf(folder))) {
    heldBytes = Math.max(heldBytes, await sizeOf(tree, limit) ?? 0);
  }
  if (bytes - heldBytes <= usable) return;
  const aside = await asideBytesOn(own, diskOf(folder));
  const reserve = free - usable;
  const shortage = roomText({ needed: bytes - heldBytes + reserve, free, aside });
  throw new FleetError(
    "unavailable",
    `${dataTitle(name)} ${shortage} on this node: make room on it`,
    { facts: { lacksRoom: true } },
  );
}

/**
 * Throws the error of a failed transfer. If the disk is full, deletes the partial data, so that the
 * node's other services have space again. The error is then of the kind `invalid`, which is not
 * retried: a retry would only fill the disk again.
 */
export async function failTransfer(
  error: unknown,
  parts: readonly { readonly name: string; readonly directory: string }[],
): Promise<never> {
  if (!messageOf(error).includes(DISK_FULL)) throw error;
  // The partial data is in its subfolder `next`, and an earlier pass's data can be in `before`.
  for (const { directory } of parts) {
    for (const tree of ["next", "before"]) await discardTree(`${directory}/${tree}`);
  }
  const titles = parts.map(({ name }) => dataTitle(name)).join(" with ");
  throw new FleetError("invalid", `the disk is full: ${titles} does not fit on this node`, {
    facts: { lacksRoom: true },
  });
}
