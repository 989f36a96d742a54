import { writeArchive } from "@/src/adapters/upgrade/held_program.ts";
import { bundleUi } from "./bundle_ui.ts";
import { withLazyBuiltins } from "./lazy_builtins.ts";
import type { Usage } from "./pack_plan.ts";
import { joinIntoPacks } from "./packs.ts";
import { fromRoot } from "./run.ts";
import { splitBundle } from "./split_bundle.ts";

/**
 * V8's garbage collector settings:
 * - Semi-spaces of 16 MiB: with 4 MiB, a manager under load spends a sixth of its time on garbage
 *   collection; with 16 MiB, far less.
 * - An initial old space of 40 MiB: with less, a large transfer triggers a full collection every
 *   few megabytes. With more, garbage piles up: an agent with 30 apps has 30 MiB of live objects.
 * - `--expose-gc` lets `src/adapters/host/spare_memory.ts` bound the agent's memory.
 *
 * `--optimize-for-size` is left out on purpose, because it halves write throughput.
 */
export const V8_FLAGS =
  "--v8-flags=--max-semi-space-size=16,--initial-old-space-size=40,--expose-gc";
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
/** Extra flags for every command except `fleet agent`. */
export const COMMAND_FLAGS: readonly string[] = [
  // Without this, Deno reads all dynamically imported files at start-up, which takes half of a short
  // command's time. The agent must read them all, because its cache folder can be deleted.
  "--unstable-lazy-dynamic-imports",
  // Deno caches a script's compiled code before it runs, so only `--no-lazy` gets its functions into
  // the cache. With a large young generation, a short command collects no garbage. Together they
  // save a sixth of its time, for memory that the agent cannot spare.
  "--v8-flags=--no-lazy,--min-semi-space-size=16",
];

const COMPOSE = "cli/compose/group.ts";
const READER = "src/features/stacks/read/client/read_compose.ts";
const FILES = "src/adapters/host/project_files.ts";
const UPGRADE = "src/client/http_upgrade.ts";

/** The commands of a day, which the packs are cut for. */
const USAGE: Usage = {
  always: ["main.ts", "cli/program.ts"],
  often: [
    [COMPOSE, "cli/compose/ps.ts"],
    [COMPOSE, "cli/compose/logs.ts"],
    [COMPOSE, "cli/compose/exec.ts", UPGRADE],
    [COMPOSE, "cli/compose/up.ts", READER, FILES],
    [COMPOSE, "cli/compose/run.ts", READER, FILES, UPGRADE],
    [COMPOSE, "cli/compose/restart.ts", READER],
    [COMPOSE, "cli/compose/stop.ts", READER],
    [COMPOSE, "cli/compose/start.ts", READER],
    [COMPOSE, "cli/compose/down.ts", READER],
    ["cli/project/up.ts", FILES],
    ["cli/status/status.ts"],
  ],
};

/** The scripts of `main.ts` by file name. */
export async function programScripts(): Promise<Map<string, string>> {
  return joinIntoPacks(withLazyBuiltins(await splitBundle("main.ts")), USAGE);
}

/**
 * Fills `folder` with the bundle of `main.ts`, that of the name server's thread, `install.sh`, the
 * dashboard (in the subfolder `ui`), Deno's flags, and an archive of all these. `values` contains
 * the text for each placeholder in `build_info.ts`.
 */
export async function bundle(
  folder: string,
  values: Readonly<Record<string, string>>,
): Promise<void> {
  await Deno.mkdir(folder, { recursive: true });
  const [scripts, thread] = await Promise.all([
    programScripts(),
    splitBundle("src/adapters/dns/thread_main.ts"),
    bundleUi(`${folder}/ui`),
  ]);
  // The thread starts from a blob, whose URL the bundler's `createRequire` refuses.
  for (const [name, text] of thread) scripts.set(name, text.replaceAll("import.meta.url", '"/"'));
  for (let [name, text] of scripts) {
    for (const [word, value] of Object.entries(values)) text = text.replaceAll(word, value);
    await Deno.writeTextFile(`${folder}/${name}`, text);
  }
  // `fleet machine add` copies this script to other machines.
  await Deno.copyFile(fromRoot("install.sh"), `${folder}/install.sh`);
  await Deno.writeTextFile(`${folder}/flags.json`, JSON.stringify(RUN_FLAGS));
  writeArchive(folder);
}
