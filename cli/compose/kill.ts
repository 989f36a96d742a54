import { defineVerb } from "../verb.ts";
import { containersOf, forContainers, isRunning, signalContainer } from "./containers.ts";
import { stopServices } from "./lifecycle.ts";
import { openProject } from "./project.ts";
import { warnOfCopies } from "./reload.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("[service...]", "Only these services")
      .flag("--remove-orphans", "Include services that are not in the file")
      .value("-s, --signal <name>", "Signal to send (default SIGKILL, which stops the services)")
      .examples("fleet compose kill", "fleet compose kill -s HUP proxy"),
  async run(context, keys, { signal = "SIGKILL", removeOrphans }) {
    const found = await openProject(context, keys, { stops: true });
    const orphans = removeOrphans && keys.length === 0 ? found.orphans : [];
    const project = { ...found, services: [...found.services, ...orphans] };
    // A node would start a killed container again.
    if (/^((SIG)?KILL|9)$/i.test(signal)) return await stopServices(context, project, "kill");
    if (/^((SIG)?HUP|1)$/i.test(signal)) await warnOfCopies(context, project);
    const running = containersOf(project).filter(isRunning);
    await forContainers(running, async ({ id, name }) => {
      await signalContainer(context, id, signal);
      context.warn(`Sent ${signal} to ${name}`);
    });
  },
});
