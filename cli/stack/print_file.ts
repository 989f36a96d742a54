import { parse } from "yaml";
import { printJson } from "../json_flag.ts";
import type { VerbContext } from "../verb.ts";

/** Prints a compose file that `configText` has written. */
export function printFile(context: VerbContext, text: string, format: string | undefined): void {
  if (format === "json") printJson(context, parse(text, { schema: "yaml-1.1" }));
  else context.env.stdout.write(text);
}
