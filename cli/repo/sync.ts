import { segment } from "@/src/client/query.ts";
import { defineVerb } from "../verb.ts";
import { followRepo } from "./follow.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<repo>", "Name")
      .flag("-d, --detach", "Do not wait until the stacks run")
      .addHelpText(
        "after",
        "\nUndoes changes that were made by hand, repeats failed deployments, and takes newer images of the same tag.",
      )
      .examples("fleet repo sync stacks"),
  async run(context, [name = ""], { detach }) {
    const path = `/fleet/repos/${segment(name)}/look`;
    await context.client.post(path, { body: { All: true } });
    if (detach) return;
    return await followRepo(context, name);
  },
});
