import { resumedSpec } from "@/src/model/services/stopped.ts";
import { isCronjob } from "@/src/model/services/schedule_labels.ts";
import { defineVerb } from "../verb.ts";
import { chosenServices } from "./services.ts";
import { operate } from "../jobs/operate.ts";
import { replicasOf } from "@/src/model/services/service.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<service...>", "Names, ids, or patterns with * and ?")
      .flag("-a, --all", "Start all services that a pattern matches")
      .flag("-d, --detach", "Do not wait until the tasks run")
      .addHelpText(
        "after",
        "\nStarts services that are stopped or have ended, with all changes that were deployed meanwhile.",
      )
      .examples("fleet start web", "fleet start --all 'test-*'"),
  async run(context, patterns, { all = false, detach }) {
    const services = await chosenServices(context, patterns, all);
    const empty = services.filter(({ Spec }) =>
      replicasOf(resumedSpec(Spec) ?? Spec) === 0 && !isCronjob(Spec)
    );
    const Services = services.map(({ ID }) => ({
      ID,
      ...(!detach && { Goal: "stable" as const }),
    }));
    await operate(context, { Kind: "start", Services }, {
      detach,
      waits: context.warn,
      done: ({ ID, Name, Changed, State }) =>
        context.print(
          empty.some((one) => one.ID === ID)
            ? `${Name} has no replicas: fleet service scale ${Name}=1`
            : `${Name} ${Changed || State === "queued" ? "started" : "was not stopped"}`,
        ),
    });
  },
});
