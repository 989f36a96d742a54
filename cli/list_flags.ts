import type { FleetCommand } from "./fleet_command.ts";

/** Flags of the verbs that print a list, such as `ls` and `ps`. */
export interface ListFlags {
  readonly quiet?: boolean;
  readonly format?: string;
  readonly filter?: readonly string[];
}

export function addListFlags(command: FleetCommand): FleetCommand {
  return addFormatFlags(
    command.list("-f, --filter <filter>", "Show matching objects only (key=value)"),
  );
}

/** Adds only the output format flags. Used for lists that are too short to need a filter. */
export function addFormatFlags(command: FleetCommand): FleetCommand {
  return command
    .value("--format <string>", "table, 'table TEMPLATE', json, yaml, or a Go template")
    .flag("-q, --quiet", "Print ids only");
}

export interface InspectFlags {
  readonly format?: string;
  readonly pretty?: boolean;
}

export function addInspectFlags(command: FleetCommand, pretty = true): FleetCommand {
  command.value("-f, --format <string>", "json, yaml, or a Go template for each object");
  if (pretty) command.flag("--pretty", "Print readable text instead of JSON");
  return command;
}
