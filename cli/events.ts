import { readLines } from "../src/base/lines.ts";
import type { LineLimit } from "../src/base/lines.ts";
import { jsonText } from "../src/base/printable.ts";
import { FleetError } from "../src/base/errors.ts";
import { filtersText } from "../src/client/query.ts";
import { compileTemplate } from "../src/base/template/template.ts";
import { interruptible } from "./interruptible.ts";
import { sinceText } from "./since.ts";
import { defineVerb } from "./verb.ts";

/** An event from GET /events. */
interface Message {
  readonly Type?: string;
  readonly Action?: string;
  readonly Actor?: { readonly ID?: string; readonly Attributes?: Readonly<Record<string, string>> };
  readonly time?: number;
  readonly timeNano?: number;
}

const LINE_LIMIT: LineLimit = {
  maxChars: 1024 * 1024,
  tooLong: () => new Error("an event of more than 1 MiB"),
};

/**
 * The filters that Docker's API knows. The CLI refuses any other filter, because the API would
 * ignore that filter and return all events.
 */
const FILTERS = [
  "config",
  "container",
  "daemon",
  "event",
  "image",
  "label",
  "network",
  "node",
  "plugin",
  "scope",
  "secret",
  "service",
  "task",
  "type",
  "volume",
];

export const verb = defineVerb({
  define: (command) =>
    command
      .value("--since <time>", "Start at this time (2026-01-02T03:04:05Z) or this long ago (42m)")
      .value("--until <time>", "End at this time")
      .list("-f, --filter <filter>", "Show matching events only (type=service, event=update …)")
      .value("--format <string>", "json, or a Go template")
      .examples("fleet events --filter type=service", "fleet events --since 10m --format json"),
  async run({ client, env }, _args, flags) {
    const time = (text: string | undefined) =>
      text === undefined ? undefined : sinceText(text, env.now());
    const show = flags.format && flags.format !== "json"
      ? compileTemplate(flags.format)
      : flags.format === "json"
      ? (message: unknown) => jsonText(message)
      : (message: unknown) => eventText(message as Message);
    for (const filter of flags.filter ?? []) {
      const [key = ""] = filter.split("=");
      if (!filter.includes("=") || FILTERS.includes(key.trim().toLowerCase())) continue;
      throw new FleetError("invalid", `--filter ${key}: unknown filter; use ${FILTERS.join(", ")}`);
    }
    env.endWithReader?.();
    await interruptible(env, async (signal) => {
      const response = await client.request("GET", "/events", {
        query: {
          since: time(flags.since),
          until: time(flags.until),
          filters: filtersText(flags.filter),
        },
        signal,
      });
      if (!response.body) return;
      for await (const line of readLines(response.body, LINE_LIMIT)) {
        if (line.trim() !== "") env.stdout.write(`${show(JSON.parse(line))}\n`);
      }
    });
  },
});

/** `time type action id (attributes)`, the format of Docker's client. */
export function eventText(message: Message): string {
  const ms = message.timeNano ? message.timeNano / 1e6 : (message.time ?? 0) * 1000;
  const attributes = Object.entries(message.Actor?.Attributes ?? {})
    .sort(([a], [b]) => a < b ? -1 : 1).map(([key, value]) => `${key}=${value}`);
  const tail = attributes.length > 0 ? ` (${attributes.join(", ")})` : "";
  const time = new Date(ms).toISOString();
  return `${time} ${message.Type} ${message.Action} ${message.Actor?.ID ?? ""}${tail}`;
}
