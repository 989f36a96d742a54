import { segment } from "@/src/client/query.ts";
import { defineVerb } from "../verb.ts";
import { followRepo } from "./follow.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<repo>", "Name")
      .addHelpText(
        "after",
        "\nIts stacks keep running. Changes that have begun are completed first.",
      )
      .examples("fleet repo pause stacks"),
  async run(context, [name = ""]) {
    await context.client.post(`/fleet/repos/${segment(name)}/update`, { body: { Paused: true } });
    // A stack that failed earlier is no failure of the pause.
    await followRepo({ ...context, print: () => {} }, name);
    context.print(`${name} is paused until: fleet repo resume ${name}`);
  },
});
