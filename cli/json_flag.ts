import { jsonText } from "@/src/base/printable.ts";
import type { FleetCommand } from "./fleet_command.ts";
import { choice } from "./spec/values.ts";
import type { VerbContext } from "./verb.ts";

export interface JsonFlag {
  readonly format?: string;
}

/** `--format` for reading verbs that print neither a list nor inspected objects. */
export const addJsonFlag = <F>(command: FleetCommand<F>) =>
  command.value("--format <word>", "text or json (default text)", choice("text", "json"));

/** Prints a value as one line of JSON. */
export const printJson = ({ print }: Pick<VerbContext, "print">, value: unknown): void =>
  print(jsonText(value));
