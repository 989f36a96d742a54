/**
 * Bundles fleet into a folder for the npm package, and writes Deno's flags to `flags.json` there.
 *
 *     deno run -A scripts/npm/bundle.ts FOLDER
 */
import { bundle, RUN_FLAGS } from "../bundle.ts";

export async function bundleForNpm(folder: string, commit = "unknown"): Promise<void> {
  await bundle(folder, { __FLEET_COMMIT__: commit, __FLEET_BUILD_KIND__: "npm" });
  // Written last, so that a folder with this file is complete.
  await Deno.writeTextFile(`${folder}/flags.json`, JSON.stringify(RUN_FLAGS));
}

if (import.meta.main) {
  const [folder] = Deno.args;
  if (folder === undefined) {
    console.error("usage: bundle.ts FOLDER");
    Deno.exit(2);
  }
  await bundleForNpm(folder);
}
