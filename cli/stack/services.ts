import type { ApiService } from "@/src/client/api_types.ts";
import { addListFlags } from "../list_flags.ts";
import { filtersText } from "@/src/client/query.ts";
import { renderServices } from "../render/services.ts";
import { listUsage } from "../usage.ts";
import { defineVerb } from "../verb.ts";
import { stackFilter } from "@/src/features/stacks/records/stack_filter.client.ts";
import { show } from "../show.ts";

export const verb = defineVerb({
  define: (command) =>
    addListFlags(command.argument("<stack>", "Name")).examples("fleet stack services shop"),
  async run({ client, env, warn }, [stack = ""], flags) {
    const services = await client.get<ApiService[]>("/services", {
      query: {
        filters: filtersText(flags.filter, stackFilter(stack)),
        status: flags.quiet ? undefined : true,
      },
    });
    if (services.length === 0) return warn(`Nothing found in stack: ${stack}`);
    const usage = await listUsage({ client, env }, flags, "services");
    show(env, renderServices(services, flags, usage));
  },
});
