import { FleetError } from "../../src/base/errors.ts";
import { segment } from "../query.ts";
import { parseUint } from "../spec/values.ts";
import type { Verb } from "../verb.ts";
import { addKeptFlags, deployKept, keptFile } from "./kept_file.ts";
import type { KeptFlags, KeptVersion } from "./kept_file.ts";

interface Flags extends KeptFlags {
  readonly to?: number;
}

export const verb: Verb<Flags> = {
  define(command) {
    addKeptFlags(command.argument("<stack>", "Name"))
      .value("--to <version>", "Version in fleet stack history (default the one before)", parseUint)
      .examples("fleet stack rollback shop", "fleet stack rollback --to 3 shop");
  },
  async run(context, [stack = ""], flags) {
    const version = flags.to ?? await versionBefore();
    return await deployKept(context, stack, await keptFile(context, stack, version), flags);

    async function versionBefore(): Promise<number> {
      const path = `/fleet/stacks/${segment(stack)}/versions`;
      const [, earlier] = await context.client.get<KeptVersion[]>(path);
      if (earlier) return earlier.Version;
      throw new FleetError("not-found", `the cluster keeps no earlier file of the stack ${stack}`);
    }
  },
};
