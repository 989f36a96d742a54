import { providing } from "../project/providers.ts";
import { defineVerb } from "../verb.ts";
import { addTimeoutFlag, stopServices } from "./lifecycle.ts";
import { openProject } from "./project.ts";

export const verb = defineVerb({
  define: (command) =>
    addTimeoutFlag(command.argument("[service...]", "Only these services"))
      .examples("fleet compose stop", "fleet compose stop -t 2 web"),
  async run(context, keys, { timeout }) {
    const project = await openProject(context, keys, { stops: true });
    await stopServices(context, project, timeout);
    for (const one of project.providers) await providing(context, "stop")(one);
  },
});
