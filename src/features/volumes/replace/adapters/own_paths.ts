/**
 * Finds the paths at which the agent sees a file that a process has opened through another mount,
 * as an exported bind mount or a sandbox has it.
 */
import { Buffer } from "node:buffer";
import { join, relative } from "node:path";
import type { BytePath } from "../../disks/adapters/byte_paths.ts";
import { mountOf, type MountPoint, parseMounts, pathsOf } from "../../disks/adapters/mounts.ts";

interface OpenFile {
  /** Such as `/proc/PID/fd/3`. */
  readonly link: string;
  readonly path: BytePath;
}

/** The mounts of a process, with byte paths. Empty if it has ended. */
async function mountsOfProcess(pid: string): Promise<MountPoint[]> {
  const bytes = await Deno.readFile(`/proc/${pid}/mountinfo`).catch(() => new Uint8Array());
  return parseMounts(Buffer.from(bytes).toString("latin1"));
}

/**
 * Lists each file once for each path that may lead to it. Another mount can hide such a path, so
 * the caller must compare the files.
 * @param files with the paths that their processes see
 */
export async function withOwnPaths(files: readonly OpenFile[]): Promise<OpenFile[]> {
  const ownMounts = await mountsOfProcess("self");
  const found: OpenFile[] = [];
  for (const [pid, opened] of Map.groupBy(files, ({ link }) => link.split("/")[2]!)) {
    const mounts = await mountsOfProcess(pid);
    for (const { link, path } of opened) {
      const mount = mountOf(mounts, path);
      const root = join(mount.root ?? "/", relative(mount.path, path));
      const paths = new Set([path, ...pathsOf(ownMounts, { ...mount, root })]);
      found.push(...[...paths].map((own) => ({ link, path: own })));
    }
  }
  return found;
}
