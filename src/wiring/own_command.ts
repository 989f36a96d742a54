/** The agent's own version of the program, whatever an installer does to the files on disk. */
import { HeldBundle, HeldRuntime } from "../adapters/upgrade/held_program.ts";
import { bundleFlags, type Command, installedCommand } from "./installed_command.ts";

/** COMMAND_FLAGS in scripts/bundle.ts has the reason. */
const LAZY = "--unstable-lazy-dynamic-imports";

let runtime: HeldRuntime | undefined;
/** Absent if fleet runs from source, or was built with `deno compile`. */
let bundle: { readonly files: HeldBundle; readonly flags: readonly string[] } | undefined;

/** The agent calls this at its start, once it has locked its data folder. Sources are not held. */
export function holdOwnProgram(dataDir: string): void {
  const flags = Deno.build.standalone ? undefined : bundleFlags();
  if (!flags && !Deno.build.standalone) return;
  runtime = new HeldRuntime();
  const spare = `${Deno.realPathSync(dataDir)}/program`;
  bundle = flags && { files: new HeldBundle(import.meta.dirname!, spare), flags };
}

/** The folder of the bundle, with its scripts and the dashboard. */
export const ownFolder = (): string => bundle?.files.folder() ?? import.meta.dirname!;

/**
 * The command for the agent's child processes, such as `__read-files`. Its fields change when the
 * program on disk does, so read them at each start of a process.
 */
export function ownCommand(): Command {
  return {
    get command() {
      return runtime?.path() ?? installedCommand().command;
    },
    get args() {
      return bundle ? [...bundle.flags, LAZY, `${ownFolder()}/main.js`] : installedCommand().args;
    },
  };
}
