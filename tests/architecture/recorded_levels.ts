/** Each feature's `levels.txt` has a digest of its stored schemas for each of its levels. */
import { tablesIn } from "../../src/model/objects.ts";
import { withKernel } from "../../src/model/levels.ts";
import { FEATURES } from "../../src/wiring/features.ts";
import { fromRoot } from "./source_files.ts";

/** The kernel and each feature that has tables, with the lines of its `levels.txt`. */
export const RECORDED_LEVELS = withKernel(FEATURES)
  .filter(({ tables }) => tablesIn(tables).length > 0)
  .map((feature) => {
    const folder = feature.name === "kernel" ? "src/model" : `src/features/${feature.name}`;
    const file = `${folder}/levels.txt`;
    return { ...feature, file, lines: Deno.readTextFileSync(fromRoot(file)).trim().split("\n") };
  });
