import { EXIT } from "../exit_codes.ts";
import { dependencyGroups } from "../service/dependency_groups.ts";
import { putService } from "../service/shared.ts";
import { waitForService } from "../service/wait.ts";
import { defineVerb } from "../verb.ts";
import { chosenServices } from "./services.ts";
import { isStopped, stoppedSpec, withStop } from "../../src/model/stopped.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<service...>", "Names, ids, or patterns with * and ?")
      .flag("-a, --all", "Stop all services that a pattern matches")
      .flag("-d, --detach", "Do not wait until the tasks have ended")
      .addHelpText(
        "after",
        "\nThe services stay, with no replicas. Those of a Compose project keep their containers.\nDeployments and rollbacks leave them stopped until fleet start.",
      )
      .examples("fleet stop web", "fleet stop --all 'test-*'"),
  async run(context, patterns, { all = false, detach }) {
    const services = await chosenServices(context, patterns, all);
    // Validate all services before stopping any of them.
    const planned = services.map((service) => ({ service, spec: stoppedSpec(service.Spec) }));
    for (const group of dependencyGroups(planned).reverse()) {
      for (const { service, spec } of group) {
        // A service that was scaled to 0 needs the mark too, or the next deployment would start it.
        if (!isStopped(service.Spec)) await putService(context, service, withStop(service.Spec));
        context.print(
          spec ? `${service.Spec.Name} stopped` : `${service.Spec.Name} was already stopped`,
        );
      }
      for (const { service } of detach ? [] : group) {
        await waitForService(context, service.ID, { quiet: true, stop: true });
      }
    }
    return EXIT.ok;
  },
});
