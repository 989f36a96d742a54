/**
 * Makes the second tree of a first copy, with files of its own for those that are busy. So a
 * standby that is called ready has the room that its next copies need, and those cost only their
 * changes.
 */
import type { BytePath } from "../../../disks/adapters/byte_paths.ts";
import { Trees } from "../files/trees.ts";
import type { ReceivedPart } from "../jobs.ts";
import { CatchUp } from "./catch_up.ts";
import { TreeEdits } from "./tree_edits.ts";

export async function makeSpareTrees(
  { trees: next, room, breathe }: TreeEdits,
  parts: readonly ReceivedPart[],
  busy: ReadonlySet<BytePath>,
): Promise<void> {
  using trees = new Trees(
    parts.map(({ directory }, i) => ({ path: `${i}`, local: `${directory}/spare` })),
  );
  const edits = new TreeEdits(trees, room, breathe);
  const alone = [...busy].filter((path) => next.status(path)?.links === 1);
  for (const { path, local } of trees.roots) {
    Deno.mkdirSync(local, { mode: 0o700 });
    await new CatchUp(edits, next).run(path);
  }
  for (const path of alone.filter((path) => next.status(path)?.type === "file")) {
    await edits.copy(next.spotOf(path)!, path);
  }
}
