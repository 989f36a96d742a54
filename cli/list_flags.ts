import type { FlagsOf, FleetCommand } from "./fleet_command.ts";

/** Flags of the verbs that print a list, such as `ls` and `ps`. */
export type ListFlags = FlagsOf<typeof addListFlags>;

export function addListFlags<F>(command: FleetCommand<F>) {
  return addFormatFlags(
    command.list("-f, --filter <filter>", "Show matching objects only (key=value)"),
  );
}

/** Adds only the output format flags. Used for lists that are too short to need a filter. */
export function addFormatFlags<F>(command: FleetCommand<F>) {
  return command
    .value("--format <string>", "table, 'table TEMPLATE', json, yaml, or a Go template")
    .flag("-q, --quiet", "Print ids only");
}

export interface InspectFlags {
  readonly format?: string;
  readonly pretty?: boolean;
}

export function addInspectFlags<F>(
  command: FleetCommand<F>,
  pretty = true,
): FleetCommand<F & InspectFlags> {
  const formatted = command.value(
    "-f, --format <string>",
    "json, yaml, or a Go template for each object",
  );
  return pretty ? formatted.flag("--pretty", "Print readable text instead of JSON") : formatted;
}
