import { segment } from "@/src/client/query.ts";
import { defineVerb } from "../verb.ts";
import { containersOf, forContainers, isRunning } from "./containers.ts";
import { openProject } from "./project.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("[service...]", "Only these services").examples("fleet compose pause db"),
  async run(context, keys) {
    const { client, warn } = context;
    const project = await openProject(context, keys, { stops: true });
    const running = containersOf(project).filter(isRunning);
    await forContainers(running, async ({ id, name }) => {
      await client.post(`/containers/${segment(id)}/pause`);
      warn(`${name} paused`);
    });
  },
});
