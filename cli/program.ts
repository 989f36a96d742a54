import { COMMANDS } from "./commands.ts";
import type { CliEnvironment } from "./environment.ts";
import { runCommands } from "./run_commands.ts";

export { reportFailure } from "./run_commands.ts";

/** Runs any of fleet's commands, and resolves to the exit code. */
export function runProgram(argv: readonly string[], env: CliEnvironment): Promise<number> {
  return runCommands(COMMANDS, argv, env);
}
