/**
 * Finds the files that processes on this machine have open for writing, by a search of `/proc`.
 * Such a file can change through a memory mapping, of which the kernel sends no notification.
 */
import type { BytePath } from "../../disks/adapters/byte_paths.ts";
import { statusOf } from "../../disks/adapters/file_status.ts";
import { find } from "../../disks/adapters/walk.ts";

/**
 * find's tests for a link in `/proc` to a file that is open for writing. The link's own mode shows
 * that, so find never touches the file.
 */
const WRITABLE = ["-maxdepth", "1", "-type", "l", "-perm", "-u+w", "-lname", "/*"];

/** The links in `/proc` to files that are open for writing, with the path that the process sees. */
export async function writableLinks(
  signal: AbortSignal,
): Promise<{ link: string; path: BytePath }[]> {
  const folders = [...Deno.readDirSync("/proc")].filter(({ name }) => /^\d+$/.test(name))
    .flatMap(({ name }) => [`/proc/${name}/fd`, `/proc/${name}/map_files`]);
  const links: { link: string; path: BytePath }[] = [];
  await find(folders, [...WRITABLE, "-printf", "%p %l\\0"], signal, (line) => {
    const end = line.indexOf(" ");
    links.push({ link: line.slice(0, end), path: line.slice(end + 1) });
  });
  return links;
}

export interface WritableFile {
  /** Its links in `/proc`: one for each descriptor, and one for each mapping. */
  readonly links: readonly string[];
  readonly isMapped: boolean;
}

/**
 * The files that any process has open for writing, by `DEVICE:INODE`. Processes that are hidden
 * from root belong to no container, and are left out.
 */
export async function openFiles(signal: AbortSignal): Promise<Map<string, WritableFile>> {
  const files = new Map<string, { links: string[]; isMapped: boolean }>();
  for (const { link } of await writableLinks(signal)) {
    signal.throwIfAborted();
    const id = (await statusOf(link, { follows: true }))?.id;
    if (!id) continue;
    const file = files.get(id) ?? { links: [], isMapped: false };
    file.links.push(link);
    file.isMapped ||= link.includes("map_files");
    files.set(id, file);
  }
  return files;
}
