import type { HistoryEntry } from "@/src/features/history/model/happening.ts";
import { type ListShape, renderList } from "./render/list.ts";
import { ago } from "./render/text.ts";
import { sinceText } from "./since.ts";
import { defineVerb } from "./verb.ts";
import { show } from "./show.ts";

const SHAPE: ListShape = {
  headers: {
    When: "TIME",
    Time: "TIME",
    Until: "UNTIL",
    Ago: "AGO",
    App: "APP",
    Service: "SERVICE",
    Node: "NODE",
    Kind: "KIND",
    Count: "COUNT",
    Failed: "FAILED",
    Sentence: "WHAT HAPPENED",
    Text: "WHAT HAPPENED",
  },
  columns: ["When", "App", "Text"],
};
const DEFAULT_LIMIT = 100;

export const verb = defineVerb({
  define: (command) =>
    command.argument("[app]", "Stack or service (default all)")
      .value("-s, --search <words>", "Show only entries with all these words")
      .value("--since <time>", "Start at this time (2026-01-02T03:04:05Z) or this long ago (42m)")
      .value("--until <time>", "End at this time")
      .value("-n, --limit <number>", `Show only the newest entries (default ${DEFAULT_LIMIT})`)
      .value("--format <string>", "table, 'table TEMPLATE', json, yaml, or a Go template")
      .examples("fleet history --since 12h", "fleet history shop", "fleet history --search memory"),
  async run({ client, env, warn }, [app], flags) {
    const now = env.now();
    const time = (text: string | undefined) => text && sinceText(text, now);
    const { search, limit = String(DEFAULT_LIMIT + 1) } = flags;
    const found = await client.get<HistoryEntry[]>("/fleet/history", {
      query: { app, search, since: time(flags.since), until: time(flags.until), limit },
    });
    const entries = flags.limit === undefined ? found.slice(0, DEFAULT_LIMIT) : found;
    if (found.length > entries.length) warn("Older entries are left out: raise --limit.");
    if (entries.length === 0 && app !== undefined && !flags.format) {
      return warn(`No entries about a stack or service ${app}: "fleet history" shows all.`);
    }
    const rows = entries.toReversed().map(({ Apps, ...entry }) => ({
      ...entry,
      App: Apps.join(","),
      Ago: ago(entry.Time, now),
    }));
    const isTable = !flags.format || flags.format.startsWith("table");
    show(env, renderList(SHAPE, isTable ? rows.map(readable) : rows, flags));
  },
});

function readable<Row extends Omit<HistoryEntry, "Apps"> & { App: string }>(row: Row) {
  const [first = "", ...more] = row.App.split(",");
  const until = utcTime(row.Until) === utcTime(row.Time) ? "" : ` (last at ${utcTime(row.Until)})`;
  // A node's entry can concern dozens of apps, which would widen the column for all rows.
  return more.length === 0 ? { ...row, When: utcTime(row.Time), Text: row.Sentence + until } : {
    ...row,
    When: utcTime(row.Time),
    App: `${more.length + 1} apps`,
    Text: `${row.Sentence} (${[first, ...more].join(", ")})`,
  };
}

const utcTime = (time: string): string => `${time.slice(0, 19).replace("T", " ")} UTC`;
