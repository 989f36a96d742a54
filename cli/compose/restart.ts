import { restartServices } from "../everyday/restart.ts";
import { getService } from "../service/shared.ts";
import { defineVerb } from "../verb.ts";
import { addTimeoutFlag, checkTimeout, untilRunning } from "./lifecycle.ts";
import { openProject, projectFlags } from "./project.ts";

export const verb = defineVerb({
  define: (command) =>
    addTimeoutFlag(command.argument("[service...]", "Only these services"))
      .flag("--no-deps", "Leave out the services that depend on them with restart: true")
      .examples("fleet compose restart", "fleet compose restart web"),
  async run(given, keys, { noDeps = false, timeout }) {
    const context = { ...given, print: given.warn };
    const project = await openProject(context, keys);
    checkTimeout(project, timeout);
    // A restart would be an extra run of a service with a schedule.
    const services = project.services.map(({ service }) => service)
      .filter(({ Schedule }) => keys.length > 0 || !Schedule);
    await restartServices(context, services, {
      ...{ quiet: true, noDeps, project: projectFlags(context), stopsFirst: true },
      async wait(id) {
        const { UpdatedAt } = await getService(context, id);
        const services = project.deployed.filter(({ service }) => service.ID === id);
        await untilRunning(context, { ...project, services }, UpdatedAt);
        return true;
      },
    });
  },
});
