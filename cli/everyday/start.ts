import { resumedSpec } from "../../src/model/stopped.ts";
import { isCronjob } from "../../src/model/schedule_labels.ts";
import { putService } from "../service/shared.ts";
import { waitForService } from "../service/wait.ts";
import { defineVerb } from "../verb.ts";
import { chosenServices } from "./services.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<service...>", "Names, ids, or patterns with * and ?")
      .flag("-a, --all", "Start all services that a pattern matches")
      .flag("-d, --detach", "Do not wait until the tasks run")
      .addHelpText(
        "after",
        "\nEnds fleet stop. The services start with all changes that were deployed meanwhile.",
      )
      .examples("fleet start web", "fleet start --all 'test-*'"),
  async run(context, patterns, { all = false, detach }) {
    const started = new Map<string, string>();
    // Start all services before waiting for any, because they may need each other.
    for (const service of await chosenServices(context, patterns, all)) {
      const { ID, Spec, Spec: { Name = ID } } = service;
      const spec = resumedSpec(Spec);
      if (spec) await putService(context, service, spec);
      if ((spec ?? Spec).Mode?.Replicated?.Replicas === 0 && !isCronjob(Spec)) {
        context.print(`${Name} has no replicas: fleet service scale ${Name}=1`);
      } else if (spec) started.set(ID, Name);
      else context.print(`${Name} was not stopped`);
    }
    for (const [id, name] of started) {
      if (!detach && !await waitForService(context, id, { quiet: true })) return;
      context.print(`${name} started`);
    }
  },
});
