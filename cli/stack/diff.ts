import type { ResolveImage, StackPlan } from "../../src/core/stack/plan.ts";
import { choice } from "../spec/values.ts";
import type { Verb } from "../verb.ts";
import { deployStack } from "./deploy.ts";
import { addComposeFlags } from "./compose_flags.ts";
import type { ComposeFlags } from "../../src/features/stacks/client/read_compose.ts";
import { addJsonFlag, printJson } from "../json_flag.ts";
import type { JsonFlag } from "../json_flag.ts";

interface Flags extends ComposeFlags {
  readonly prune?: boolean;
  readonly resolveImage?: ResolveImage;
}

export const verb: Verb<Flags & JsonFlag> = {
  define(command) {
    addJsonFlag(command).usage("[options] [STACK]").argument(
      "[stack]",
      "Name (default the file's own name)",
    );
    addComposeFlags(command)
      .flag("--prune", "Include the removals of deploy --prune")
      .value(
        "--resolve-image <word>",
        "When to ask the registry for image digests: always, changed or never (default always)",
        choice("always", "changed", "never"),
      )
      .examples("fleet stack diff -c compose.yaml shop");
  },
  run(context, [name], { format, ...flags }) {
    const dry = { ...flags, dryRun: true };
    if (format !== "json") return deployStack(context, name, dry);
    return deployStack({ ...context, print: context.warn }, name, dry, {
      show: (plan) => printJson(context, planJson(plan, flags.prune === true)),
    });
  },
};

function planJson({ createNetworks, files, services, gone }: StackPlan, prune: boolean) {
  return {
    Networks: createNetworks.map(({ Name }) => ({ Name, Step: "create" })),
    Files: files.map(({ kind, name, step }) => ({ Kind: kind, Name: name, Step: step })),
    Services: [
      ...services.map(({ name, step, replaces, changes }) => ({
        Name: name,
        Step: step,
        ReplacedTasks: replaces,
        Changes: changes.map(({ field, before, after }) => ({
          Field: field,
          Before: before,
          After: after,
        })),
      })),
      ...gone.map(({ Spec }) => ({ Name: Spec.Name, Step: prune ? "remove" : "stay" })),
    ],
  };
}
