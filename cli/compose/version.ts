import { printJson } from "../json_flag.ts";
import { choice } from "../spec/values.ts";
import { defineVerb } from "../verb.ts";

export const verb = defineVerb({
  define: (command) =>
    command.value(
      "-f, --format <word>",
      "pretty or json (default pretty)",
      choice("pretty", "json"),
    )
      .flag("--short", "Print the number only")
      .examples("fleet compose version"),
  run(context, _args, { format, short }) {
    const { version } = context.env.build;
    if (format === "json") printJson(context, { version });
    else context.print(short ? version : `fleet compose version ${version}`);
    return Promise.resolve();
  },
});
