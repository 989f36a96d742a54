import { defineVerb } from "../verb.ts";
import { chosenServices } from "./services.ts";
import { stoppedSpec } from "@/src/model/services/stopped.ts";
import { operate } from "../jobs/operate.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<service...>", "Names, ids, or patterns with * and ?")
      .flag("-a, --all", "Stop all services that a pattern matches")
      .flag("-d, --detach", "Do not wait until the tasks have ended")
      .addHelpText(
        "after",
        "\nA service stops after those that depend on it.\nThe services stay, with no tasks. Those of a Compose project keep their containers.\nThey stay stopped until fleet start or fleet up. So does the schedule of a job.",
      )
      .examples("fleet stop web", "fleet stop --all 'test-*'"),
  async run(context, patterns, { all = false, detach }) {
    const services = await chosenServices(context, patterns, all);
    const idle = services.filter(({ Spec }) => !stoppedSpec(Spec)).map(({ ID }) => ID);
    await operate(context, { Kind: "stop", Services: services.map(({ ID }) => ({ ID })) }, {
      detach,
      done({ ID, Name, MayRunOn }) {
        const end = idle.includes(ID) ? "was already stopped" : "stopped";
        context.print(`${Name} ${MayRunOn ? "is stopping" : end}`);
      },
    });
  },
});
