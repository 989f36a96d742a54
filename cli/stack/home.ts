/** `fleet stack home`: moves the stacks that are away back to their homes, one after the other. */
import { FleetError } from "@/src/base/errors.ts";
import type { AppStatus, ClusterStatus } from "@/src/features/stacks/status/app_status.model.ts";
import { EXIT } from "../exit_codes.ts";
import { warnOfFailure } from "../several.ts";
import { defineVerb } from "../verb.ts";
import { moveStack } from "./move_stack.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("[stack...]", "Names (default all stacks that are away)")
      .flag("--dry-run", "Only say what would move, and what cannot")
      .flag("-y, --yes", "Do not ask if a part must stay")
      .addHelpText(
        "after",
        "\nA stack's home is the machine on which it began, or to which you have moved it. Each stack moves there as with\n" +
          "fleet stack move, with its newest data. The older data at home is set aside. A stack that cannot move does not\n" +
          "hold up the others.",
      )
      .examples("fleet stack home", "fleet stack home --dry-run shop"),
  async run(context, names, flags) {
    const status = await context.client.get<ClusterStatus>("/fleet/status");
    const apps = names.length > 0
      ? [...new Set(names)].map((name) => stackNamed(status, name))
      : status.Apps.filter(({ Home }) => Home?.Kind === "away");
    if (apps.length === 0) context.print("No stack is away from its home.");
    let code: number = EXIT.ok;
    for (const app of apps) {
      if (app.Home?.Kind === "at-home") {
        context.print(`${app.Name} is at home on ${app.Home.Machine}`);
        continue;
      }
      try {
        const home = readyHomeOf(status, app);
        context.print(`${app.Name} ${flags.dryRun ? "would return" : "returns"} to ${home}`);
        if (await moveStack(context, app.Name, home, flags) !== EXIT.ok) code = EXIT.failed;
      } catch (error) {
        warnOfFailure(context, error);
        code = EXIT.failed;
      }
    }
    return code;
  },
});

function stackNamed({ Apps }: ClusterStatus, name: string): AppStatus {
  const app = Apps.find(({ Name, Kind }) => Name === name && Kind === "stack");
  if (app) return app;
  throw new FleetError("not-found", `there is no stack ${name} with services: see fleet stack ls`);
}

/** The name of the app's home. @throws FleetError conflict if it has none that takes tasks */
function readyHomeOf({ Machines }: ClusterStatus, { Name, Home }: AppStatus): string {
  if (!Home) throw new FleetError("conflict", `${Name} has no home: use fleet stack move`);
  const states = Machines.filter((one) => one.Name === Home.Machine).map(({ State }) => State);
  // A new machine can have the name of one that is down.
  const state = states.includes("ready") ? "ready" : states[0] ?? "removed";
  if (state === "ready") return Home.Machine;
  const wayOut = {
    removed: "join a machine under that name",
    drained: `run fleet node update --availability active ${Home.Machine}`,
    paused: `run fleet node update --availability active ${Home.Machine}`,
    silent: "try again when it is back",
    down: "try again when it is back",
  }[state];
  throw new FleetError(
    "conflict",
    `${Name} stays away, because its home ${Home.Machine} is ${state}: ${wayOut}`,
  );
}
