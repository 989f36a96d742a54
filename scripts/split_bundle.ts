import { withLazyModules } from "./lazy_modules.ts";
import { fromRoot, run } from "./run.ts";

/**
 * Bundles `entry`, a path in the checkout, and returns the scripts by file name. The bundle is
 * split at dynamic imports, so that a program loads only the code that it uses.
 */
export async function splitBundle(entry: string): Promise<Map<string, string>> {
  const work = await Deno.makeTempDir({ prefix: "fleet-bundle-" });
  try {
    await denoBundle(entry, work, ["--platform", "deno"]);
    const scripts = new Map<string, string>();
    for await (const { name } of Deno.readDir(work)) {
      scripts.set(name, withLazyModules(await Deno.readTextFile(`${work}/${name}`)));
    }
    return scripts;
  } finally {
    await Deno.remove(work, { recursive: true });
  }
}

/** Runs `deno bundle` on `entry`, a path in the checkout, and writes the chunks into `folder`. */
export async function denoBundle(
  entry: string,
  folder: string,
  flags: readonly string[],
): Promise<void> {
  await run([
    Deno.execPath(),
    "bundle",
    // Fail if deno.lock does not match the imports.
    "--frozen",
    "--quiet",
    ...flags,
    "--code-splitting",
    "--outdir",
    folder,
    fromRoot(entry),
  ], { cwd: fromRoot("") });
}
