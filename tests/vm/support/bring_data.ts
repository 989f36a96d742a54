/**
 * Runs in a virtual machine, with the arguments WAY SOURCE WORK TARGET. Fetches the folder SOURCE
 * into WORK, and swaps the fetched files into TARGET.
 */
import { Restic } from "@/src/features/backups/repository/adapters/restic.ts";
import { restorePaths } from "@/src/features/backups/restore/adapters/restore_paths.ts";
import { foldersOf } from "@/src/features/volumes/replace/adapters/entries.ts";
import { moveIn } from "@/src/features/volumes/replace/adapters/swap_entries.ts";
import { LocalCopy } from "@/src/features/volumes/patch/adapters/agent/local_copy.ts";
import { startInnerHelper } from "../../support/inner_helper.ts";
import { PatchPair } from "../../support/patch_pair.ts";

const { signal } = new AbortController();

/** Each returns the fetched tree. */
const WAYS: Readonly<Record<string, (source: string, work: string) => Promise<string>>> = {
  /** As for a checkpoint or a clone. */
  async local(source, work) {
    await using copy = new LocalCopy(startInnerHelper, work, [{
      from: source,
      to: `${work}/next`,
    }]);
    await copy.pass({ isLive: false, signal });
    return `${work}/next`;
  },
  async restic(source, work) {
    const url = Deno.env.get("RESTIC_REPOSITORY")!;
    const password = Deno.env.get("RESTIC_PASSWORD")!;
    const restic = new Restic({ url, password, env: {} }, `${work}/cache`);
    const files = { snapshot: "latest", paths: [source], exactBytes: new Map() };
    await restorePaths(restic, files, `${work}/latest`, signal);
    return `${work}/latest${source}`;
  },
  /** As for a move or a standby. The later copies change trees that have labels already. */
  async patch(source, work) {
    const nodes = { source: `${work}/source`, target: `${work}/target` };
    for (const folder of Object.values(nodes)) await Deno.mkdir(folder);
    await using pair = new PatchPair(nodes);
    for (const text of ["first\n", "second\n", "rows\n"]) {
      await Deno.writeTextFile(`${source}/db/table`, text);
      await pair.copy([source]);
    }
    return pair.trees([source])[0]!;
  },
};

if (import.meta.main) {
  const [way = "", source = "", work = "", target = ""] = Deno.args;
  const tree = await WAYS[way]!(source, work);
  await moveIn({ path: target, holes: [] }, tree, await foldersOf(tree, {}));
}
