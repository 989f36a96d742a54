import { choice } from "../spec/values.ts";
import { defineVerb } from "../verb.ts";
import { deployFiles, readByItsRules } from "./deploy.ts";
import { addComposeFlags, SHOW_VALUES } from "./compose_flags.ts";
import { addJsonFlag, printJson } from "../json_flag.ts";
import type { ShownPlan } from "@/src/features/stacks/request/request.model.ts";

export const verb = defineVerb({
  define: (command) =>
    addComposeFlags(
      addJsonFlag(command).usage("[options] [STACK]").argument(
        "[stack]",
        "Name (default the file's own name)",
      ),
    )
      .flag("--prune", "Include the removals of deploy --prune")
      .value(
        "--resolve-image <word>",
        "When to ask the registry for image digests: always, changed or never (default always)",
        choice("always", "changed", "never"),
      )
      .flag(...SHOW_VALUES)
      .examples("fleet stack diff -c compose.yaml shop"),
  async run(given, [name], { format, ...flags }) {
    const context = format === "json" ? { ...given, print: given.warn } : given;
    const show = ({ Networks, Files, Services }: ShownPlan) =>
      printJson(given, { Networks, Files, Services });
    const input = await readByItsRules(context, name, flags);
    return await deployFiles(
      context,
      input,
      { ...flags, dryRun: true },
      format === "json" ? { show } : {},
    );
  },
});
