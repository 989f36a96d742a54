/**
 * Bundles fleet into a folder for the npm package.
 *
 *     deno run -A scripts/npm/bundle.ts FOLDER
 */
import { bundle } from "../bundle.ts";

export async function bundleForNpm(folder: string, commit = "unknown"): Promise<void> {
  await bundle(folder, { __FLEET_COMMIT__: commit, __FLEET_BUILD_KIND__: "npm" });
}

if (import.meta.main) {
  const [folder] = Deno.args;
  if (folder === undefined) {
    console.error("usage: bundle.ts FOLDER");
    Deno.exit(2);
  }
  await bundleForNpm(folder);
}
