import { restartServices } from "../everyday/restart.ts";
import { getService } from "../service/shared.ts";
import { defineVerb } from "../verb.ts";
import { addTimeoutFlag, checkTimeout, say, untilHealthy, untilRunning } from "./lifecycle.ts";
import { openProject, projectFlags } from "./project.ts";
import { dependenciesOf } from "../../src/model/dependencies.ts";
import { listContainers } from "./containers.ts";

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
      async wait(id, later) {
        const { UpdatedAt, Spec: { Name } } = await getService(context, id);
        const services = project.deployed.filter(({ service }) => service.ID === id);
        const own = { ...project, services };
        say(context, await listContainers(context.client, own), services, "Restarting");
        await untilRunning(context, own, UpdatedAt);
        const isAwaited = later.flatMap(({ Spec }) => dependenciesOf(Spec))
          .some(({ name, condition }) => name === Name && condition === "service_healthy");
        if (isAwaited) await untilHealthy(context, own);
      },
    });
  },
});
