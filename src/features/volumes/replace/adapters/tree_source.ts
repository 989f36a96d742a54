/**
 * Trees on this node as the new data of a replacement: received data, standby copies, checkpoints
 * and set-aside data. `find` lists them, `cp` copies them, and `tar` reads them for a comparison.
 */
import { Buffer } from "node:buffer";
import { dirname, resolve } from "node:path";
import { FleetError } from "@/src/base/errors.ts";
import { listTree } from "./entries.ts";
import { OpenFolder } from "../../disks/adapters/open_folder.ts";
import { pacer } from "../../disks/adapters/pacer.ts";
import { firstLink, isDirectory } from "../../disks/adapters/places.ts";
import { textPath } from "../../disks/adapters/byte_paths.ts";
import type { Source } from "./source.ts";
import { MeasuredCommand } from "@/src/adapters/host/progress.ts";
import { outputOf } from "@/src/adapters/host/child_output.ts";
import { copyListCommand } from "../../disks/adapters/coreutils.ts";

/**
 * Makes a `Source` of trees. `origins` has the tree of each volume or folder, `isMovable` allows
 * the replacement to use the trees up, and `lacks` makes the error for a missing one.
 */
export function treeSource(trees: Pick<Source, "origins" | "isMovable" | "lacks">): Source {
  return {
    ...trees,
    // For a name inside another, as `/app/uploads` in `/app`: if the outer tree has a symbolic link
    // on that path, returns where the name will lead once the tree is in place.
    linkTarget(name, outer) {
      const { from } = trees.origins.get(outer.name)!;
      const inner = name.slice(outer.name.length);
      const link = firstLink(from, inner);
      if (link === undefined) return undefined;
      const target = resolve(dirname(outer.path + link), Deno.readLinkSync(from + link));
      return target + inner.slice(link.length);
    },
    list: (from, take, signal) => listTree(from, { signal }, take),
    write: copyPaths,
    async archive(from, to, signal) {
      if (!Deno.lstatSync(from).isDirectory) return await to.close();
      const args = ["-cf", "-", "--hard-dereference", "-C", from, "."];
      const tar = new MeasuredCommand("tar", { args, stdout: "piped", stderr: "null", signal })
        .spawn();
      const [{ success }] = await Promise.all([tar.status, tar.stdout.pipeTo(to)]);
      if (!success) throw new FleetError("unavailable", `${from} cannot be read: check its disk`);
    },
    // The names in that archive begin with one folder to strip, which is `./`.
    archiveDepth: () => 1,
  };
}

/**
 * Copies each absolute path, which has one character for each byte, to `root` + path. One run of
 * `cp` keeps the hard links between its paths, and clones files where it can.
 */
export async function copyPaths(
  paths: readonly string[],
  root: string,
  signal: AbortSignal,
): Promise<void> {
  const [program, ...args] = await copyListCommand(root);
  const cp = new MeasuredCommand(program!, {
    args,
    cwd: "/",
    env: { LC_ALL: "C" },
    stdin: "piped",
    stderr: "piped",
    signal,
  }).spawn();
  // `cp` runs in `/`, and reads relative paths that each end with a zero byte.
  const input = paths.map((path) => Buffer.from(`${path.slice(1)}\0`, "latin1"));
  ReadableStream.from(input).pipeTo(cp.stdin).catch(() => {});
  const { success, stderr } = await outputOf(cp);
  signal.throwIfAborted();
  if (!success) throw new FleetError("unavailable", Buffer.from(stderr).toString().split("\n")[0]!);
  await copyAttributesOfParents(paths, root);
}

/** `cp` creates the parent folders of the copied paths without their extended attributes. */
async function copyAttributesOfParents(paths: readonly string[], root: string): Promise<void> {
  const parents = new Set(paths.map((path) => dirname(textPath(path))));
  const pace = pacer();
  for (const parent of parents) {
    // The loop also visits the folders that it adds, up to `/`.
    parents.add(dirname(parent));
    if (parent === "/" || !isDirectory(parent)) continue;
    using from = OpenFolder.at(parent);
    using to = OpenFolder.at(root + parent);
    to.setAttributes(from);
    await pace();
  }
}
