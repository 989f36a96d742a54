import { withFileLock } from "@/src/adapters/lab_hosts/lock.ts";
import { fromRoot, run } from "./run.ts";

/** How long to wait for another process that downloads the bundler. */
const INSTALL_WAIT_MS = 10 * 60_000;
let installed: Promise<void> | undefined;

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
      scripts.set(name, await Deno.readTextFile(`${work}/${name}`));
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
  await (installed ??= installBundler());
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

/**
 * Makes Deno download its bundler, by bundling a tiny file under a lock. If several runs of
 * `deno bundle` download it at the same time, one can delete the file that another is copying.
 */
async function installBundler(): Promise<void> {
  await Deno.mkdir(fromRoot("dist"), { recursive: true });
  const tiny = [Deno.execPath(), "bundle", "--frozen", "--quiet", fromRoot("src/base/fnv.ts")];
  await withFileLock(
    fromRoot("dist/bundler.lock"),
    "the bundler",
    INSTALL_WAIT_MS,
    () => run(tiny, { cwd: fromRoot(""), stdout: "null" }),
  );
}
