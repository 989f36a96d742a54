/** The part of a Compose command line that comes before the verb. */
import type { FlagsOf, FleetCommand } from "../fleet_command.ts";
import { addProjectFlags } from "../project/project_flags.ts";

export type GroupFlags = FlagsOf<typeof define>;

/** What to use for the verbs of Docker Compose that fleet lacks. */
const INSTEAD: Readonly<Record<string, string>> = {
  watch: '"fleet compose up -d" after each change',
};

export function define(group: FleetCommand) {
  const command = addProjectFlags(group).flag("--dry-run", "With up, only show the changes")
    .flag("--all-resources", "With up, create and config, include what no service uses")
    .value("--progress <kind>", "With quiet, up, run, build and pull print no progress")
    .ignored("--ansi <when>", "--compatibility", "--parallel <number>")
    .ignored("--no-ansi", "--verbose");
  return command.usage("[options] COMMAND")
    .version(group.parent?.version() ?? "", "-v, --version", "Print version and quit")
    .hook("preSubcommand", (_, verb) => {
      if (!command.opts().dryRun || verb.name() === "up") return;
      command.error(`error: only up has --dry-run: leave it out to run ${verb.name()}`);
    })
    .on("command:*", ([verb = ""]: string[]) => {
      const hint = Object.hasOwn(INSTEAD, verb)
        ? `use ${INSTEAD[verb]}`
        : 'see "fleet compose --help"';
      command.error(`error: fleet compose has no command ${verb}: ${hint}`);
    })
    .examples("fleet compose up -d", "fleet compose -f production.yaml exec db psql");
}
