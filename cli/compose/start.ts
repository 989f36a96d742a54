import { FleetError } from "@/src/base/errors.ts";
import { defineVerb } from "../verb.ts";
import { startServices } from "./lifecycle.ts";
import { openProject, projectFlags, withDependencies } from "./project.ts";
import { parseUint } from "../spec/values.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("[service...]", "Only these, and the services that they depend on")
      .flag("--wait", "Wait until the services are healthy")
      .value("--wait-timeout <seconds>", "Longest time for --wait", parseUint)
      .examples("fleet compose start", "fleet compose start db"),
  async run(context, keys, { wait, waitTimeout }) {
    const project = await openProject(context, keys);
    const absent = keys.find((key) => !project.services.some((one) => one.key === key));
    if (absent !== undefined || project.services.length === 0) {
      throw new FleetError(
        "not-found",
        `${absent ?? project.name} has no container to start: use "fleet compose up -d"`,
      );
    }
    const wanted = withDependencies(project.file, project.services.map(({ key }) => key));
    const services = project.deployed.filter(({ key }) => wanted.includes(key));
    await startServices(
      context,
      { ...project, services },
      projectFlags(context),
      wait ? { Goal: "healthy", ...(waitTimeout && { TimeoutSeconds: waitTimeout }) } : undefined,
    );
  },
});
