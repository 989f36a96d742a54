/** Gives restored links and attributes the bytes that restic has lost. */
import { basename, dirname } from "node:path";
import { type BytePath, textPath } from "@/src/features/volumes/disks/adapters/byte_paths.ts";
import { OpenFolder } from "@/src/features/volumes/disks/adapters/open_folder.ts";
import { pacer } from "@/src/features/volumes/disks/adapters/pacer.ts";
import { attributeNames } from "@/src/features/volumes/disks/adapters/path_reads.ts";
import { exists } from "@/src/features/volumes/disks/adapters/folders.ts";
import { cleanPath } from "@/src/model/data/task_data.ts";
import type { ExactBytes, ExactEntry } from "../../repository/adapters/exact_bytes.ts";
import { withoutCount } from "../../repository/adapters/exact_paths.ts";

/**
 * Whether restic can have made `restored` of the bytes `exact`. If not, a program outside the
 * frozen containers has changed the entry during the backup, and restic's version stays.
 */
const isSpellingOf = (restored: BytePath, exact: BytePath): boolean =>
  withoutCount(textPath(restored)) === withoutCount(textPath(exact));

/** The true target of a link to which restic has given the target `restored`. */
export function exactTarget(restored: BytePath, { target }: ExactEntry = {}): BytePath {
  return target !== undefined && isSpellingOf(restored, target) ? target : restored;
}

/** Mends those entries of a snapshot that restic has restored to `top` + path. */
export async function mendBytes(
  top: string,
  exact: ExactBytes,
  signal: AbortSignal,
): Promise<void> {
  if (exact.size === 0 || !exists(top)) return;
  const realTop = await Deno.realPath(top);
  const pace = pacer();
  // A path comes from the repository, and must not lead out of the restored files.
  const entries = [...exact].filter(([path]) => path === cleanPath(path));
  for (const [parent, inParent] of Map.groupBy(entries, ([path]) => dirname(path))) {
    using folder = maybeOpenFolder(realTop, parent);
    for (const [path, entry] of inParent) {
      await pace();
      signal.throwIfAborted();
      if (!folder) break;
      mendTarget(folder, basename(path), entry);
      await mendAttributes(folder, basename(path), entry);
    }
  }
}

/** Follows no link. Undefined if the folder was not restored. */
function maybeOpenFolder(top: string, path: BytePath): OpenFolder | undefined {
  let folder: OpenFolder | undefined = OpenFolder.at(top);
  for (const name of path.split("/").filter((name) => name !== "")) {
    using outer: OpenFolder | undefined = folder;
    folder = outer?.open(name);
  }
  return folder;
}

function mendTarget(folder: OpenFolder, name: BytePath, entry: ExactEntry): void {
  const facts = folder.factsOf(name);
  if (facts?.type !== "link") return;
  const restored = folder.readLink(name);
  const target = exactTarget(restored, entry);
  if (target === restored) return;
  // A new entry changes the folder's time.
  const { mtime } = folder;
  folder.removeFile(name);
  folder.createLink(name, target, facts);
  folder.mtime = mtime;
}

async function mendAttributes(
  folder: OpenFolder,
  name: BytePath,
  { attributes = [] }: ExactEntry,
): Promise<void> {
  if (attributes.length === 0) return;
  for (const restored of await attributeNames(`${folder.handle}/${name}`)) {
    const originals = attributes.filter((exact) => isSpellingOf(restored, exact.name));
    if (originals.length === 0) continue;
    folder.removeAttribute(name, restored);
    for (const original of originals) folder.setAttribute(name, original.name, original.value);
  }
}
