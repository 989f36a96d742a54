import { bundleUi } from "./bundle_ui.ts";
import { withLazyModules } from "./lazy_modules.ts";
import { fromRoot, run } from "./run.ts";

/**
 * With semi-spaces of 4 MiB, a manager under load spends a sixth of its time on garbage collection;
 * with 16 MiB, far less. Without an old space of 64 MiB, the buffers of a large transfer make V8
 * collect the whole heap after every few megabytes. `--expose-gc` lets
 * `src/adapters/host/spare_memory.ts` release memory when the agent is idle. `--optimize-for-size`
 * is missing, because it halves the writes per second.
 */
export const V8_FLAGS =
  "--v8-flags=--max-semi-space-size=16,--initial-old-space-size=64,--expose-gc";
/** Flags with which Deno runs the bundled program. Deno then downloads nothing. */
export const RUN_FLAGS: readonly string[] = [
  "run",
  "--no-config",
  "--no-lock",
  "--no-remote",
  "--no-npm",
  "--no-check",
  "--no-prompt",
  "--quiet",
  "-A",
  "--unstable-http",
  "--unstable-net",
  V8_FLAGS,
];
/**
 * More flags for every command except `fleet agent`. Without them, Deno starts by reading all files
 * that the program could import later, which takes half of a short command's time. The agent needs
 * these files in memory, because its cache folder can be removed while it runs.
 */
export const COMMAND_FLAGS: readonly string[] = ["--unstable-lazy-dynamic-imports"];

/**
 * Bundles `main.ts` into `folder`, and adds `install.sh` and the dashboard (in `ui`). Only modules
 * that load together share a file, so a short command need not read the agent's code. `values`
 * contains the text for each placeholder in `build_info.ts`.
 */
export async function bundle(
  folder: string,
  values: Readonly<Record<string, string>>,
): Promise<void> {
  await run([
    Deno.execPath(),
    "bundle",
    // Fail if deno.lock does not match the imports.
    "--frozen",
    "--quiet",
    "--platform",
    "deno",
    "--code-splitting",
    "--outdir",
    folder,
    fromRoot("main.ts"),
  ], { cwd: fromRoot("") });
  for await (const entry of Deno.readDir(folder)) {
    const path = `${folder}/${entry.name}`;
    const before = await Deno.readTextFile(path);
    let text = withLazyModules(before);
    for (const [word, value] of Object.entries(values)) text = text.replaceAll(word, value);
    if (text !== before) await Deno.writeTextFile(path, text);
  }
  // `fleet machine add` copies this script to other machines.
  await Deno.copyFile(fromRoot("install.sh"), `${folder}/install.sh`);
  await bundleUi(`${folder}/ui`);
}
