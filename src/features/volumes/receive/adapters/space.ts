/** Checks that data fits on the disk of the node that will get it. */
import { FleetError } from "@/src/base/errors.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import { asideBytesOn } from "../../set_aside/adapters/entries.ts";
import { sizeOf } from "../../disks/adapters/folders.ts";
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
