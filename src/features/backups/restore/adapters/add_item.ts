/**
 * Creates one item of a restored project, with its former owner and mode. It replaces nothing, and
 * writes through no link.
 */
import { addEntry } from "@/src/adapters/host/deliver_files.ts";
import { giveTurn } from "@/src/base/abortable.ts";
import { type PackedEntry, unpack } from "@/src/model/project_files/packed_files.ts";
import { cleanPath } from "@/src/model/data/task_data.ts";
import type { ProjectItem } from "../../records/model/project_folder.ts";
import { foldersAbove } from "@/src/features/volumes/disks/adapters/byte_paths.ts";
import type { PathAccess } from "@/src/features/stacks/records/model/stack.ts";

/** The owner and the mode that each path had at the deployment. */
export type AccessByPath = ReadonlyMap<string, PathAccess>;

type Owner = Pick<PackedEntry, "uid" | "gid">;

/**
 * Creates the item's missing files. If their former owner is unknown, they get the owner of the
 * nearest folder.
 * @returns false if a link is in the way
 */
export async function addItem(
  path: string,
  item: ProjectItem,
  access: AccessByPath,
): Promise<boolean> {
  const { owner, hasLostProtection } = await ensureFoldersAbove(path, access);
  const former = access.get(path);
  for (const entry of entriesOf(item)) {
    // A file with passwords may have been readable for all, inside a folder that kept others out.
    // If no folder does that now, the group and others get no more rights than the item's own mode.
    const mask = hasLostProtection ? entry.mode | 0o700 : 0o777;
    const rights = former ? { ...ownerOf(former), mode: former.Mode & mask } : owner;
    // The entries of a mount's source have their own owners and modes.
    const withRights = item.role === "mount" ? entry : { ...entry, ...rights };
    if (!addEntry(cleanPath(`${path}/${entry.path}`), withRights)) return false;
    // This lets the agent's other work run between two files.
    await giveTurn();
  }
  return true;
}

/**
 * Creates the missing folders above a path. Returns the owner of the nearest one, and whether a
 * folder used to keep other users out while none does now.
 */
async function ensureFoldersAbove(
  path: string,
  access: AccessByPath,
): Promise<{ owner: Owner; hasLostProtection: boolean }> {
  // The loop goes from the outermost folder inwards, so a folder without a known owner gets its
  // parent's. The two flags say whether any of the folders kept others out then, and does so now.
  let owner: Owner = { uid: 0, gid: 0 };
  let wasBarred = false;
  let isBarred = false;
  for (const folder of foldersAbove(path).toReversed()) {
    const info = await infoOf(folder);
    const former = access.get(folder);
    // The sticky bit is not kept, so no new folder may be writable for all.
    const mode = (former?.Mode ?? 0o755) & 0o775;
    if (info) {
      owner = { uid: info.uid!, gid: info.gid! };
    } else {
      if (former) owner = ownerOf(former);
      addEntry(folder, { path: "", kind: "folder", mode, bytes: new Uint8Array(), ...owner });
    }
    wasBarred ||= barsOthers(mode);
    isBarred ||= barsOthers(info?.mode ?? mode);
  }
  return { owner, hasLostProtection: wasBarred && !isBarred };
}

export const accessByPath = (list: readonly PathAccess[], prefix = ""): AccessByPath =>
  new Map(list.map((access) => [prefix + access.Path, access]));

const ownerOf = ({ Uid, Gid }: PathAccess): Owner => ({ uid: Uid, gid: Gid });

/** Whether other users cannot enter a folder with this mode. */
const barsOthers = (mode: number): boolean => (mode & 0o001) === 0;

export const infoOf = (path: string): Promise<Deno.FileInfo | undefined> =>
  Deno.lstat(path).catch(() => undefined);

export const entriesOf = ({ packed }: ProjectItem): PackedEntry[] =>
  unpack(Uint8Array.fromBase64(packed));
