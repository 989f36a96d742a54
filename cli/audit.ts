import { addListFlags } from "./list_flags.ts";
import { filtersText } from "@/src/client/query.ts";
import { type ListShape, renderList } from "./render/list.ts";
import { ago, shortId } from "./render/text.ts";
import { sinceText } from "./since.ts";
import { defineVerb } from "./verb.ts";
import type { ShownAudit } from "@/src/model/cluster/audit.ts";
import { show } from "./show.ts";

const SHAPE: ListShape = {
  headers: {
    ID: "ID",
    Time: "TIME",
    Ago: "AGO",
    Actor: "WHO",
    Via: "ON",
    Action: "ACTION",
    Object: "OBJECT",
    Version: "VERSION",
    Result: "RESULT",
    Changes: "CHANGES",
  },
  columns: ["Time", "Actor", "Via", "Action", "Object", "Version", "Result", "Changes"],
};

export const verb = defineVerb({
  define: (command) =>
    addListFlags(command)
      .value("--since <time>", "Start at this time (2026-01-02T03:04:05Z) or this long ago (42m)")
      .value("--until <time>", "End at this time")
      .value("-n, --limit <number>", "Show only the newest entries (default 100)")
      .examples("fleet audit --since 1h", "fleet audit --filter object=web --format json"),
  async run({ client, env }, _args, flags) {
    const now = env.now();
    const time = (text: string | undefined) =>
      text === undefined ? undefined : sinceText(text, now);
    const entries = await client.get<ShownAudit[]>("/fleet/audit", {
      query: {
        since: time(flags.since),
        until: time(flags.until),
        limit: flags.limit ?? "100",
        filters: filtersText(flags.filter),
      },
    });
    const rows = entries.map((entry) => ({
      ID: entry.ID,
      Time: entry.Time,
      Ago: ago(entry.Time, now),
      Actor: entry.Actor,
      Via: entry.Via,
      Action: entry.Action,
      Object: entry.Object.Name || shortId(entry.Object.ID),
      Version: entry.From === undefined && entry.To === undefined
        ? "-"
        : `${entry.From ?? "-"}>${entry.To ?? "-"}`,
      Result: entry.Result,
      Changes: entry.Changes ?? "",
    }));
    show(env, renderList(SHAPE, rows, flags));
  },
});
