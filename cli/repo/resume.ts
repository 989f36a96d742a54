import { segment } from "@/src/client/query.ts";
import { defineVerb } from "../verb.ts";
import { followRepo } from "./follow.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<repo>", "Name")
      .flag("-d, --detach", "Do not wait until the stacks run")
      .examples("fleet repo resume stacks"),
  async run(context, [name = ""], { detach }) {
    await context.client.post(`/fleet/repos/${segment(name)}/update`, { body: { Paused: false } });
    return detach ? context.print(name) : await followRepo(context, name);
  },
});
