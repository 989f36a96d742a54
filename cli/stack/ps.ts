import { FleetError } from "@/src/base/errors.ts";
import type { ApiTask } from "@/src/client/api_types.ts";
import { filtersText } from "@/src/client/query.ts";
import { addPsFlags, printTasks } from "../tasks.ts";
import { defineVerb } from "../verb.ts";
import { stackFilter } from "@/src/features/stacks/records/stack_filter.client.ts";

export const verb = defineVerb({
  define: (command) =>
    addPsFlags(command.argument("<stack>", "Name")).examples("fleet stack ps shop"),
  async run(context, [stack = ""], flags) {
    const tasks = await context.client.get<ApiTask[]>("/tasks", {
      query: { filters: filtersText(flags.filter, stackFilter(stack)) },
    });
    if (tasks.length === 0) throw new FleetError("not-found", `nothing found in stack: ${stack}`);
    await printTasks(context, stackFilter(stack), flags);
  },
});
