import { FleetError } from "../../src/base/errors.ts";
import { parseUint } from "../spec/values.ts";
import { defineVerb } from "../verb.ts";
import { addKeptFlags, deployKept, keptFile } from "./kept_file.ts";
import { managersStack } from "./stack_details.ts";

export const verb = defineVerb({
  define: (command) =>
    addKeptFlags(command.argument("<stack>", "Name"))
      .value("--to <version>", "Version in fleet stack history (default the one before)", parseUint)
      .examples("fleet stack rollback shop", "fleet stack rollback --to 3 shop"),
  async run(context, [stack = ""], flags) {
    const details = await managersStack(context.client, stack);
    const version = flags.to ?? details.Versions.find(({ Previous }) => Previous)?.Version;
    if (version === undefined) {
      throw new FleetError("not-found", `the cluster keeps no earlier file of the stack ${stack}`);
    }
    const text = await keptFile(context, stack, version);
    return await deployKept(context, stack, text, flags, details, version);
  },
});
