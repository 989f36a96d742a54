import { withDependents } from "../everyday/dependents.ts";
import { defineVerb } from "../verb.ts";
import { addTimeoutFlag, asCompose, saying } from "./lifecycle.ts";
import { openProject, projectFlags } from "./project.ts";
import { containersOf } from "./containers.ts";
import { editedFiles, operate } from "../jobs/operate.ts";
import { isJobMode, modeOf } from "@/src/model/services/service.ts";
import { isStopped } from "@/src/model/services/stopped.ts";
import { untilServed } from "../project/addresses.ts";

export const verb = defineVerb({
  define: (command) =>
    addTimeoutFlag(command.argument("[service...]", "Only these services"))
      .flag("--no-deps", "Leave out the services that depend on them with restart: true")
      .examples("fleet compose restart", "fleet compose restart web"),
  async run(given, keys, { noDeps = false, timeout }) {
    const context = { ...given, print: given.warn };
    const project = await openProject(context, keys);
    const named = project.services.map(({ service }) => service).filter(({ Spec, Schedule }) => {
      if (isStopped(Spec)) return true;
      // A restart would be an extra run of a service with a schedule.
      return !isJobMode(modeOf(Spec)) && (keys.length > 0 || !Schedule);
    });
    const deployed = project.deployed.map(({ service }) => service);
    const chosen = withDependents(named, noDeps ? [] : deployed);
    const filesOf = await editedFiles(context, chosen, projectFlags(context));
    const containers = containersOf({
      ...project,
      services: project.deployed,
    });
    const Services = chosen.map((one) => ({
      ID: one.ID,
      Goal: "started" as const,
      ...filesOf(one),
    }));
    await operate(context, { Kind: "restart", Services, ...asCompose(timeout) }, {
      begun: saying(context, containers, "Restarting"),
      waits: context.warn,
      done: saying(context, containers, "Started"),
    });
    await untilServed(context, chosen);
  },
});
