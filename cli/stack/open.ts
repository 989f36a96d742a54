/** `fleet stack open`: gives a sealed clone a way out. Its networks are made anew for that. */
import { FleetError } from "@/src/base/errors.ts";
import type { CloneStatus } from "@/src/features/clones/records/model/clone_api.ts";
import { confirm } from "../confirm.ts";
import { EXIT } from "../exit_codes.ts";
import { removeServices } from "../project/remove_services.ts";
import { defineVerb } from "../verb.ts";
import { stackPath } from "./follow_data.ts";
import { deployKept, keptFile } from "./kept_file.ts";
import { managersStack } from "./stack_details.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<clone>", "Name")
      .flag("-y, --yes", "Do not ask for confirmation")
      .addHelpText(
        "after",
        "\nThe clone starts again, and keeps its data. It can then send mail and call other apps as its\n" +
          "original does. It cannot be sealed again.",
      )
      .examples("fleet stack open shop-test"),
  async run(context, [name = ""], { yes }) {
    const { client, env, print } = context;
    const path = `${stackPath(name)}/clone`;
    const { IsOpen, State } = await client.get<CloneStatus>(path);
    const { Versions: [newest], Services } = await managersStack(client, name);
    if (IsOpen && Services.length > 0) return print(`${name} has a way out already`);
    if (State !== "made") {
      throw new FleetError("conflict", `${name} is being made or removed: see fleet status`);
    }
    if (!newest) {
      throw new FleetError(
        "conflict",
        `the cluster keeps no file from which ${name} could start again: clone its original with --open`,
      );
    }
    const text = await keptFile(context, name, newest.Version);
    await confirm(env, `Let ${name} reach the internet and your network?`, yes);

    await removeServices(context, name, { Services: [] });
    await client.post(`${path}/open`);
    const flags = { yes: true, quiet: true };
    const details = await managersStack(client, name);
    const code = await deployKept(context, name, text, flags, details, newest.Version);
    if (code === EXIT.ok) print(`${name} runs, with a way out`);
    return code;
  },
});
