import { FleetError } from "@/src/base/errors.ts";
import { parseUint } from "../spec/values.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { OVERWRITE, overwriteConsent } from "../volume/overwrite.ts";
import { addKeptFlags, deployKept, keptFile, type KeptFlags } from "./kept_file.ts";
import { managersStack } from "./stack_details.ts";
import { printableLine } from "@/src/base/printable.ts";
import { stackPath } from "@/src/features/stacks/deploy/deployments.client.ts";
import type { UpdateAnswer } from "@/src/features/updates/job/model/update.ts";
import { confirm } from "../confirm.ts";
import { showRollback } from "./follow_update.ts";

export const verb = defineVerb({
  define: (command) =>
    addKeptFlags(command.argument("<stack>", "Name"))
      .flag("--data", "Go back to the version and the data before the last safe update")
      .flag(...OVERWRITE)
      .value("--to <version>", "Version in fleet stack history (default the one before)", parseUint)
      .examples(
        "fleet stack rollback shop",
        "fleet stack rollback --to 3 shop",
        "fleet stack rollback --data shop",
      ),
  async run(context, [stack = ""], flags) {
    const details = await managersStack(context.client, stack);
    if (flags.data && flags.to !== undefined) {
      throw new FleetError("invalid", "a checkpoint has one version: leave out --to or --data");
    }
    if (flags.data) return await withData(context, stack, flags);
    if (flags.overwrite) throw new FleetError("invalid", "--overwrite is about data: add --data");
    const version = flags.to ?? details.Versions.find(({ Previous }) => Previous)?.Version;
    if (version === undefined) {
      const others = details.Versions.length > 1
        ? ` that differs and has worked: see fleet stack history ${stack}, and choose with --to`
        : "";
      throw new FleetError(
        "not-found",
        `the cluster keeps no earlier file of the stack ${stack}${others}`,
      );
    }
    const text = await keptFile(context, stack, version);
    return await deployKept(context, stack, text, flags, details, version);
  },
});

async function withData(
  context: VerbContext,
  stack: string,
  flags: KeptFlags & { readonly overwrite?: boolean },
): Promise<number> {
  const { client, env, print, warn } = context;
  const path = `${stackPath(stack)}/update/undo`;
  const plan = await client.post<UpdateAnswer>(path, { body: { DryRun: true } });
  for (const line of plan.Lines) print(printableLine(line));
  for (const line of plan.Warnings) warn(printableLine(line));
  const body = await overwriteConsent(context, plan, flags);
  await confirm(env, "Give up these writes?", flags.yes);
  const start = async () => (await client.post<UpdateAnswer>(path, { body })).ID!;
  return await showRollback(context, stack, start, flags);
}
