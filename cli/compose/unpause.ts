import { segment } from "@/src/client/query.ts";
import { defineVerb } from "../verb.ts";
import { containersOf, forContainers, isRunning } from "./containers.ts";
import { openProject } from "./project.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("[service...]", "Only these services").examples("fleet compose unpause"),
  async run(context, keys) {
    const { client, warn } = context;
    const project = await openProject(context, keys);
    const running = containersOf(project).filter(isRunning);
    await forContainers(running, async ({ id, name }) => {
      const path = `/containers/${segment(id)}`;
      const { State } = await client.get<{ State?: { Paused?: boolean } }>(`${path}/json`);
      if (!State?.Paused) return;
      await client.post(`${path}/unpause`);
      warn(`${name} unpaused`);
    });
  },
});
