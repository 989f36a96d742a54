/** Finds out whether a file system can clone files (reflinks). */
import { MeasuredCommand } from "@/src/adapters/host/progress.ts";
import { discardTree } from "./folders.ts";
import { hasOldZfs } from "./old_zfs.ts";
import { makeWorkFolder, newWorkPath } from "./work_folders.ts";

/** Tries that with a small file, in a work folder inside `parent`. */
export async function clonesIn(parent: string): Promise<boolean> {
  if (hasOldZfs()) return false;
  const trial = newWorkPath(parent);
  try {
    makeWorkFolder(trial);
    await Deno.writeFile(`${trial}/a`, new Uint8Array(8_192).fill(1));
    const args = ["--reflink=always", "--", `${trial}/a`, `${trial}/b`];
    return (await new MeasuredCommand("cp", { args, stderr: "null" }).output()).success;
  } catch {
    return false;
  } finally {
    await discardTree(trial);
  }
}
