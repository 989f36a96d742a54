import { bundleUi } from "./bundle_ui.ts";
import { withLazyModules } from "./lazy_modules.ts";
import { fromRoot, run } from "./run.ts";

/**
 * V8's garbage collector settings:
 * - Semi-spaces of 16 MiB: with 4 MiB, a manager under load spends a sixth of its time on garbage
 *   collection; with 16 MiB, far less.
 * - An initial old space of 64 MiB: otherwise, a large transfer triggers a full collection every
 *   few megabytes.
 * - `--expose-gc` lets `src/adapters/host/spare_memory.ts` release memory when the agent is idle.
 *
 * `--optimize-for-size` is left out on purpose, because it halves write throughput.
 */
export const V8_FLAGS =
  "--v8-flags=--max-semi-space-size=16,--initial-old-space-size=64,--expose-gc";
/** Deno flags for running the bundled program. With these flags, Deno downloads nothing. */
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
 * Extra flags for every command except `fleet agent`. They stop Deno from reading all dynamically
 * imported files at start-up, which takes half of a short command's time. The agent must read those
 * files at start-up, because its cache folder may be deleted while it runs.
 */
export const COMMAND_FLAGS: readonly string[] = ["--unstable-lazy-dynamic-imports"];

/**
 * Bundles `main.ts` into `folder`, and adds `install.sh` and the dashboard (in `ui`). The bundle is
 * split into chunks, so that a short command does not load the agent's code. `values` contains the
 * text for each placeholder in `build_info.ts`.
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
