/**
 * Trees on this node as the new data of a replacement: received data, standby copies, checkpoints
 * and set-aside data. `find` lists them, `cp` copies them, and `tar` reads them for a comparison.
 */
import { dirname, resolve } from "node:path";
import { FleetError } from "@/src/base/errors.ts";
import { listTree } from "./entries.ts";
import { firstLink } from "../../disks/adapters/path_facts.ts";
import type { Source } from "./source.ts";
import { MeasuredCommand } from "@/src/adapters/host/progress.ts";
import { copyPaths } from "../../disks/adapters/copy_at_rest.ts";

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
