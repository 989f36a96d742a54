/**
 * The entry of the agent's own bundle (`scripts/bundle_agent.ts`): the command line with `agent` as
 * its only command.
 */
import { AGENT } from "../../cli/agent_entry.ts";
import { runCommands } from "../../cli/run_commands.ts";
import { buildInfo } from "./build_info.ts";
import { cliEnvironment } from "./cli_environment.ts";

/** Resolves to the exit code. */
export default function main(): Promise<number> {
  return runCommands({ agent: AGENT }, Deno.args, cliEnvironment(buildInfo()));
}
