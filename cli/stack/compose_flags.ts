/** The flags that the commands on compose files have in common. */
import type { FleetCommand } from "../fleet_command.ts";
import { choice } from "../spec/values.ts";

/** The flag of all commands that print the plan of a deployment. */
export const SHOW_VALUES = [
  "--show-values",
  "Show changed variables, commands and labels with their values",
] as const;

export function addComposeFlags<F>(command: FleetCommand<F>) {
  return command
    .list(
      "-c, --compose-file <path>",
      "Compose file, - for standard input; later files override earlier ones",
    )
    .list("--env-file <path>", "File of variables for ${…} (default .env beside the first file)")
    .list("--profile <name>", "Include the services of this profile")
    .value(
      "--rules <word>",
      "Read files without x-fleet-rules as compose or swarm does",
      choice("compose", "swarm"),
    );
}
