import { FleetError } from "../../src/base/errors.ts";
import { parseUint } from "../spec/values.ts";
import type { Verb } from "../verb.ts";
import { addKeptFlags, deployKept, keptFile, keptVersions } from "./kept_file.ts";
import type { KeptFlags } from "./kept_file.ts";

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
    const versions = await keptVersions(context, stack);
    const isOldAgent = versions.some(({ Previous }) => Previous === undefined);
    const earlier = isOldAgent ? versions[1] : versions.find(({ Previous }) => Previous);
    const version = flags.to ?? earlier?.Version;
    if (version === undefined) {
      throw new FleetError("not-found", `the cluster keeps no earlier file of the stack ${stack}`);
    }
    if (isOldAgent) {
      context.warn("This manager restores no configs and image digests: fleet upgrade --all");
    }
    const text = await keptFile(context, stack, version);
    return await deployKept(context, stack, text, flags, version);
  },
};
