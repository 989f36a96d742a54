import { isStopped } from "@/src/model/services/stopped.ts";
import { confirm } from "../confirm.ts";
import { removeServices } from "../project/remove_services.ts";
import { defineVerb } from "../verb.ts";
import { containersOf, hasEnded } from "./containers.ts";
import { openProject } from "./project.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("[service...]", "Only these services")
      .flag("-f, --force", "Do not ask for confirmation")
      .flag("-s, --stop", "Also remove services that run")
      .ignored("-a, --all")
      .refused(
        "-v, --volumes",
        'cannot delete only anonymous volumes: leave it out, and use "fleet volume rm"',
      )
      .examples("fleet compose rm -f", "fleet compose rm -sf web"),
  async run(context, keys, { force, stop }) {
    const project = await openProject(context, keys);
    const containers = containersOf(project);
    const Services = project.services
      .filter((one) => stop || isStopped(one.service.Spec) || hasEnded(one, containers))
      .map(({ key }) => key);
    if (Services.length === 0) return context.warn("No stopped containers");
    await confirm(context.env, `Remove ${Services.join(", ")}?`, force, "--force");
    await removeServices({ ...context, print: context.warn }, project.name, { Services });
  },
});
