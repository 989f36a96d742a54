import { type LineLimit, readLines } from "@/src/base/lines.ts";
import { jsonText } from "@/src/base/printable.ts";
import { FleetError } from "@/src/base/errors.ts";
import { filtersText } from "@/src/client/query.ts";
import { compileTemplate } from "@/src/base/template/template.ts";
import { interruptible } from "./interruptible.ts";
import { sinceText } from "./since.ts";
import type { FlagsOf, FleetCommand } from "./fleet_command.ts";
import { defineVerb, type VerbContext } from "./verb.ts";

/** An event from GET /events. */
export interface Message {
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

export const addTimeFlags = <F>(command: FleetCommand<F>) =>
  command
    .value("--since <time>", "Start at this time (2026-01-02T03:04:05Z) or this long ago (42m)")
    .value("--until <time>", "End at this time");

export const verb = defineVerb({
  define: (command) =>
    addTimeFlags(command)
      .list("-f, --filter <filter>", "Show matching events only (type=service, event=update …)")
      .value("--format <string>", "json, or a Go template")
      .examples("fleet events --filter type=service", "fleet events --since 10m --format json"),
  async run(context, _args, flags) {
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
    await followEvents(context, { ...flags, filters: filtersText(flags.filter) }, show);
  },
});

/** Prints the line that `show` gives for each event, until Ctrl-C or the time `until`. */
export async function followEvents(
  { client, env }: VerbContext,
  { since, until, filters }: FlagsOf<typeof addTimeFlags> & {
    readonly filters: string | undefined;
  },
  show: (message: Message) => string | undefined,
): Promise<void> {
  const time = (text: string | undefined) =>
    text === undefined ? undefined : sinceText(text, env.now());
  env.endWithReader?.();
  await interruptible(env, async (signal) => {
    const query = { since: time(since), until: time(until), filters };
    const response = await client.request("GET", "/events", { query, signal });
    if (!response.body) return;
    for await (const line of readLines(response.body, LINE_LIMIT)) {
      const text = line.trim() === "" ? undefined : show(JSON.parse(line));
      if (text !== undefined) env.stdout.write(`${text}\n`);
    }
  });
}

/** `time type action id (attributes)`, the format of Docker's client. */
export function eventText(message: Message): string {
  const ms = message.timeNano ? message.timeNano / 1e6 : (message.time ?? 0) * 1000;
  const attributes = Object.entries(message.Actor?.Attributes ?? {})
    .sort(([a], [b]) => a < b ? -1 : 1).map(([key, value]) => `${key}=${value}`);
  const tail = attributes.length > 0 ? ` (${attributes.join(", ")})` : "";
  const time = new Date(ms).toISOString();
  return `${time} ${message.Type} ${message.Action} ${message.Actor?.ID ?? ""}${tail}`;
}
