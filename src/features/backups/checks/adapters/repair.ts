/**
 * Repairs a damaged backup repository, and deletes no backup. restic never stores data that its
 * index lists already, so the repair takes the lost data out of the index, and the next backup
 * stores it again.
 */
import { FleetError } from "@/src/base/errors.ts";
import { isOlder } from "@/src/base/versions.ts";
import { discardTree } from "@/src/features/volumes/disks/adapters/folders.ts";
import { silentMounts } from "@/src/features/volumes/disks/adapters/silent_mounts.ts";
import type { Restic } from "../../repository/adapters/restic.ts";
import { isFullId, shortResticId } from "../../repository/model/restic_ids.ts";
import type { Inspection } from "../check_calls.model.ts";
import type { BadFile, Damage } from "../../records/model/repository_check.ts";
import type { CheckingNode } from "./inspect.ts";
import { RepositoryReader } from "../../repository/adapters/repository_reader.ts";
import { releaseReserve } from "../../repository/adapters/full_repository.ts";

/**
 * From this version on, restic saves the sound parts of a pack, and removes it from any storage.
 */
const FIRST_SALVAGING_VERSION = "0.17";
/** The most files that an error message names. */
const MAX_NAMED_FILES = 10;
const FOLDERS = { index: "index", snapshot: "snapshots", key: "keys", lock: "locks" };

interface RepairRequest extends Pick<Inspection, "access" | "password"> {
  readonly damage: Damage;
}

/** What all steps of one repair use. */
interface Repair {
  readonly url: string;
  readonly restic: Restic;
  readonly reader: RepositoryReader;
  /** A temporary folder. restic leaves a copy of each salvaged pack in its working directory. */
  readonly cwd: string;
  readonly signal: AbortSignal;
}

/** @throws FleetError conflict if only a person can remove a bad file */
export async function repairRepository(
  node: CheckingNode,
  { access, password, damage }: RepairRequest,
  signal: AbortSignal,
): Promise<void> {
  const restic = node.restic(access);
  const reader = new RepositoryReader(restic, signal);
  // The ids become paths, so nothing but a well-formed id may pass.
  const badFiles = damage.Files.filter((file) => file.Flaw !== "missing" && isFullId(file.ID));
  const cwd = await Deno.makeTempDir({ dir: node.folder, prefix: "repair-" });
  const repair: Repair = { url: access.url, restic, reader, cwd, signal };
  try {
    // The new index needs room, and no backup frees any while the repository is damaged. So this
    // deletes the "reserve", a file that fleet keeps in the repository only to hold room.
    await releaseReserve(access.url, signal);
    const remaining = await dropLostData(repair, badFiles);
    // `LacksKey` means that the person's password no longer opens the repository. That is mended
    // even if bad files remain, so their error comes last.
    if (damage.LacksKey && password !== undefined) await addKey(repair, password);
    checkNoneRemain(remaining);
  } finally {
    await discardTree(cwd);
  }
}

/** Takes the bad files out of use, and rebuilds the index. Returns the bad files that remain. */
async function dropLostData(repair: Repair, badFiles: readonly BadFile[]): Promise<BadFile[]> {
  const canSalvage = !isOlder(await repair.restic.version(repair.signal), FIRST_SALVAGING_VERSION);
  const isRemovedByRestic = (file: BadFile): boolean =>
    file.Kind === "index" || (file.Kind === "pack" && canSalvage);
  // Newer versions of restic have renamed this command.
  const rebuildIndex = canSalvage ? ["repair", "index"] : ["rebuild-index"];

  const remaining = await hideBadFiles(repair, badFiles.filter((file) => !isRemovedByRestic(file)));
  if (badFiles.some((file) => file.Kind === "index")) {
    // A bad index file cannot be trusted, so the index is made anew from the packs themselves.
    await runRestic(repair, [...rebuildIndex, "--read-all-packs"]);
  }
  if (canSalvage) await salvagePacks(repair, badFiles.filter((file) => file.Kind === "pack"));
  // The new index no longer lists the missing and the renamed packs.
  await runRestic(repair, rebuildIndex);
  return remaining;
}

/**
 * Renames the files that are still bad to `damaged-…`, which restic ignores. Returns the files that
 * it cannot rename, because the repository is on a remote storage and not in a folder.
 */
async function hideBadFiles(
  { url, reader, signal }: Repair,
  files: readonly BadFile[],
): Promise<BadFile[]> {
  const remaining: BadFile[] = [];
  for (const file of files) {
    if (await reader.isSound(file)) continue;
    // `isSound` notes a missing file in `reader.bad`. An earlier attempt has then renamed it.
    if (reader.bad.get(shortResticId(file.ID))?.Flaw === "missing") continue;
    if (!isLocalFolder(url)) {
      remaining.push(file);
      continue;
    }
    const folder = `${url}/${folderOf(file)}`;
    const rename = () => Deno.rename(`${folder}/${file.ID}`, `${folder}/damaged-${file.ID}`);
    // `silentMounts` makes the rename fail, and not hang, if the folder's file server is down.
    await silentMounts.during([url], signal, rename);
  }
  return remaining;
}

/** Lets restic copy the sound data of each bad pack into a new pack, and remove the bad one. */
async function salvagePacks(repair: Repair, packs: readonly BadFile[]): Promise<void> {
  if (packs.length === 0) return;
  const presentIds = await repair.reader.list("pack");
  for (const pack of packs) {
    if (!presentIds.includes(pack.ID)) continue;
    try {
      await runRestic(repair, ["repair", "packs", pack.ID]);
    } catch (error) {
      // restic cannot salvage a pack that the disk refuses to read.
      if (!isLocalFolder(repair.url)) throw error;
      await hideBadFiles(repair, [pack]);
    }
    await discardTree(`${repair.cwd}/pack-${pack.ID}`);
  }
}

/** Lets the person's password open the repository again. */
async function addKey({ restic, signal }: Repair, password: string): Promise<void> {
  const input = new TextEncoder().encode(`${password}\n`);
  await restic.command(["key", "add"], { signal, input });
}

/** @throws FleetError conflict, with the files that a person must delete */
function checkNoneRemain(remaining: readonly BadFile[]): void {
  // A pack that is cut short may stay, because the new index leaves it out.
  const harmful = remaining.filter((file) => file.Flaw !== "cut");
  if (harmful.length === 0) return;
  const paths = harmful.slice(0, MAX_NAMED_FILES)
    .map((file) => `${folderOf(file)}/${file.ID}`)
    .join(", ");
  throw new FleetError(
    "conflict",
    `this restic cannot remove damaged files from such a storage: delete ${paths} there, and repair again`,
  );
}

/** Runs without the node's cache, whose copy would hide a bad index. */
async function runRestic({ restic, cwd, signal }: Repair, args: readonly string[]): Promise<void> {
  await restic.command([...args, "--no-cache"], { cwd, signal });
}

const isLocalFolder = (url: string): boolean => url.startsWith("/");

/** The file's folder inside the repository. */
function folderOf(file: BadFile): string {
  return file.Kind === "pack" ? `data/${file.ID.slice(0, 2)}` : FOLDERS[file.Kind];
}
