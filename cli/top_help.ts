/** The text of `fleet --help`: the commands of an app's owner, then the names of all others. */
import type { Help } from "commander";
import type { FleetCommand } from "./fleet_command.ts";

/** The first screen. Its lines fit 80 columns. */
export const FIRST_COMMANDS: Readonly<Record<string, string>> = {
  "init": "Set up fleet on this machine, once",
  "up": "Deploy the compose file in this folder, or its changes",
  "down": "Take this folder's app down, and keep its data",
  "compose": "More commands of Docker Compose, such as exec or restart",
  "status": "Show each app, and what happens if its machine dies",
  "stack ls": "List the apps",
  "ps": "List the containers on all machines",
  "logs": "Show the logs of an app or a service",
  "stack update": "Update an app's images, and go back if they fail",
  "stack backup": "Back up an app's data, now or on a schedule",
  "stack restore": "Bring an app, or one of its files, back from a backup",
  "doctor": "Find problems and suggest fixes",
  "ui": "Print a link to the dashboard, or turn it on",
};

/** The other top-level commands, by subject. */
export const MORE_COMMANDS: Readonly<Record<string, readonly string[]>> = {
  "Apps": ["stack", "schedule", "import", "eject"],
  "Apps from Git": ["repo"],
  "Services": ["service", "task", "run", "exec", "stop", "start", "restart"],
  "Watching": ["diagnose", "history", "stats", "notify", "info", "events", "audit"],
  "Data, images": ["volume", "secret", "config", "image", "registry"],
  "Networks": ["domain", "floating", "network"],
  "Machines": ["join", "leave", "node", "machine", "ssh", "promote", "demote", "address"],
  "Cluster": ["upgrade", "backup", "restore", "recover", "update", "policy", "swarm"],
  "Access": ["user", "join-token", "token", "ca", "unlock", "unlock-key"],
  "This program": ["context", "agent", "lab", "completion", "man", "version"],
};

/** Wishes that no command is named after, and where the help explains them. */
const WISHES: Readonly<Record<string, string>> = {
  "Give an app a domain, or a login": "fleet domain --help",
  "Deploy from CI, or without downtime": "fleet up --help",
  "Keep an app up when its machine dies": "fleet stack standby --help",
  "Get one file back from a backup": "fleet stack restore --help",
  "Run a job on a schedule": "fleet schedule --help",
  "Rename an app": "fleet stack --help",
  "Remove an app with its data": "fleet stack rm --help",
};

type Row = readonly [term: string, text: string];

export function topHelp(program: FleetCommand, help: Help): string {
  const section = (heading: string, rows: readonly Row[]): string => {
    const width = Math.max(...rows.map(([term]) => term.length));
    const lines = rows.map(([term, text]) => help.formatItem(term, width, text, help));
    return [heading, ...lines].join("\n");
  };
  return [
    "Usage: fleet [options] COMMAND",
    program.description(),
    section(
      "Everyday commands (they call an app a stack, and a machine a node):",
      Object.entries(FIRST_COMMANDS),
    ),
    section(
      'More commands ("fleet COMMAND --help" explains each):',
      Object.entries(MORE_COMMANDS).map(([subject, names]) => [subject, names.join(", ")]),
    ),
    section("How to:", Object.entries(WISHES)),
    section(
      "Options:",
      help.visibleOptions(program).map((
        option,
      ) => [help.optionTerm(option), help.optionDescription(option)]),
    ),
  ].join("\n\n") + "\n";
}
