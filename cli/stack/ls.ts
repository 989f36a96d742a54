import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import type { ApiService } from "@/src/client/api_types.ts";
import { filtersText } from "@/src/client/query.ts";
import { renderList } from "../render/list.ts";
import { naturalCompare } from "../render/natural_sort.ts";
import { listUsage } from "../usage.ts";
import { defineVerb } from "../verb.ts";
import { warnOfDifferences } from "./differences.ts";
import { show } from "../show.ts";

export const verb = defineVerb({
  define: (command) =>
    command.value("--format <string>", "table, 'table TEMPLATE', json, or a Go template")
      .examples("fleet stack ls"),
  async run(context, _args, flags) {
    const { client, env } = context;
    const services = await client.get<ApiService[]>("/services", {
      query: { filters: filtersText([], { label: [STACK_LABEL] }) },
    });
    const counts = new Map<string, number>();
    for (const { Spec } of services) {
      const name = Spec.Labels?.[STACK_LABEL];
      if (name !== undefined) counts.set(name, (counts.get(name) ?? 0) + 1);
    }
    const usage = await listUsage(context, flags, "services");
    const rows = [...counts].sort(([a], [b]) => naturalCompare(a, b)).map(([Name, count]) => ({
      Name,
      Services: String(count),
      Orchestrator: "Swarm",
      ...usage.ofServices(({ App }) => App === Name),
    }));
    const shape = { headers: { Name: "NAME", Services: "SERVICES" }, id: "Name" };
    show(env, renderList(usage.shape(shape), rows, flags));
    if (flags.format === undefined) await warnOfDifferences(context);
  },
});
