/** A backup fails if restic could not read some files, because a restore would lack them. */
import { resolve } from "node:path";
import { FleetError } from "@/src/base/errors.ts";
import type { MissingPart } from "@/src/model/data/volume_backup.ts";
import { isWithin } from "@/src/features/volumes/disks/adapters/byte_paths.ts";
import type { Source } from "./restic_backup.ts";
import { type Backup, namesOf } from "./backup_on_node.ts";

/** How many unreadable files an error names. */
const NAMED_FILES = 3;

/**
 * @param unread the files that restic has named, relative to the `top` of `source`
 * @throws FleetError invalid if there are any. The error names the volumes and folders with those
 * files, so that the leader can save the other data.
 */
export function checkAllRead(backup: Backup, source: Source, unread: readonly string[]): void {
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
