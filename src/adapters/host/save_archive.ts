/**
 * Unpacks a downloaded file or folder for the command line. It replaces nothing, and needs no root
 * and no Linux. An app has chosen the names and links in the archive, so none of them is trusted.
 */
import { lchownSync, statfsSync } from "node:fs";
import { FleetError } from "../../base/errors.ts";
import {
  fromTarPath,
  readTar,
  type TarHeader,
  type TarItem,
  toTarPath,
} from "../../base/tar_stream.ts";

const IS_WINDOWS = Deno.build.os === "windows";

/**
 * Saves the archive's one top entry as `folder/name`. That path appears only when all has arrived.
 * @returns the number of files and links
 * @throws FleetError conflict if the path is taken; invalid; unavailable
 */
export async function saveArchive(
  archive: AsyncIterable<Uint8Array>,
  folder: string,
  name: string,
): Promise<number> {
  checkName(name);
  await Deno.mkdir(folder, { recursive: true });
  // Only this user can enter the folder, and backups skip its name.
  const work = await Deno.makeTempDir({ dir: folder, prefix: ".fleet-work-" });
  try {
    const draft = `${work}/draft`;
    const path = `${folder}/${name}`;
    const { count, top } = await unpack(archive, draft, folder);
    if (await Deno.lstat(path).catch(() => undefined)) {
      throw new FleetError("conflict", `${path} exists: choose another folder for --to`);
    }
    await Deno.rename(draft, path);
    // Only root can move a read-only folder, so the top folder gets its mode last.
    if (top) await setFacts(path, top);
    return count;
  } finally {
    await Deno.remove(work, { recursive: true }).catch(() => {});
  }
}

const unsafe = (name: string): FleetError =>
  new FleetError("invalid", `the backup has the unsafe path ${JSON.stringify(name)}`);

function checkName(name: string): void {
  const separators = IS_WINDOWS ? /[/\\:]/ : /\//;
  if (["", ".", ".."].includes(name) || separators.test(name)) throw unsafe(name);
}

/**
 * The names in an archive's path. Deno writes only UTF-8, so any other name is read as Latin-1,
 * which keeps different names apart.
 */
const namesOf = (path: string): string[] =>
  path.split("/").map((name) => toTarPath(fromTarPath(name)) === name ? fromTarPath(name) : name);

/** Writes the top entry to `draft`. `top` is its header if it is a folder. */
async function unpack(
  archive: AsyncIterable<Uint8Array>,
  draft: string,
  disk: string,
): Promise<{ count: number; top: TarHeader | undefined }> {
  /** The folders made here, by path. Each entry must lie in one, so no link is ever on its way. */
  const folders = new Map<string, TarHeader>();
  let count = 0;
  for await (const item of readTar(archive)) {
    const names = namesOf(item.path).slice(1);
    names.forEach(checkName);
    const path = [draft, ...names].join("/");
    const parent = [draft, ...names.slice(0, -1)].join("/");
    const isSafe = names.length === 0 ? item.type !== "link" : folders.has(parent);
    if (!isSafe) throw unsafe(fromTarPath(item.path));
    if (item.type === "folder") {
      await Deno.mkdir(path, { mode: 0o700 });
      folders.set(path, item);
      continue;
    }
    if (item.type === "link") await writeLink(path, item);
    else await writeFile(path, item, disk);
    count++;
  }
  for (const [path, header] of [...folders].slice(1).reverse()) await setFacts(path, header);
  return { count, top: folders.get(draft) };
}

async function writeLink(path: string, { target = "", uid, gid }: TarHeader): Promise<void> {
  await Deno.symlink(namesOf(target).join("/"), path, { type: "file" });
  if (Deno.uid() === 0) lchownSync(path, uid, gid);
}

async function writeFile(path: string, item: TarItem, disk: string): Promise<void> {
  const { bavail, bsize } = statfsSync(disk);
  if (item.size > bavail * bsize) {
    const text = `${disk} has no room for ${
      fromTarPath(item.path)
    }: choose another folder for --to`;
    throw new FleetError("invalid", text);
  }
  using file = await Deno.open(path, { write: true, createNew: true, mode: 0o600 });
  for await (const bytes of item.body) {
    for (let written = 0; written < bytes.length;) {
      written += await file.write(bytes.subarray(written));
    }
  }
  await file.sync();
  await setFacts(path, item);
}

/** Setuid and setgid bits are dropped, because they would give an app's program rights here. */
async function setFacts(path: string, { uid, gid, mode, mtime }: TarHeader): Promise<void> {
  await Deno.utime(path, new Date(mtime * 1_000), new Date(mtime * 1_000));
  if (IS_WINDOWS) return;
  // A disk such as exFAT has neither owners nor modes.
  if (Deno.uid() === 0) await Deno.chown(path, uid, gid).catch(() => {});
  await Deno.chmod(path, mode & 0o777).catch(() => {});
}
