import { parseJson } from "../../base/parse_json.ts";
import type { ClusterEvent } from "./cluster_event.ts";

/**
 * The query of `GET /events`. Times are in ns since 1970. If neither time is set, only new events
 * match; without `untilNs`, the stream has no end.
 */
export interface EventQuery {
  readonly sinceNs: number | undefined;
  readonly untilNs: number | undefined;
  readonly filters: ReadonlyMap<string, readonly string[]>;
}

/**
 * Parses the query as the engine does. Malformed parameters are ignored here, because the engine
 * rejects a query that contains them.
 */
export function readEventQuery(param: (name: string) => string | undefined): EventQuery {
  return {
    sinceNs: nanoseconds(param("since")),
    untilNs: nanoseconds(param("until")),
    filters: readFilters(param("filters")),
  };
}

/** Converts `seconds[.fraction]` to nanoseconds; undefined for any other text. */
function nanoseconds(text: string | undefined): number | undefined {
  return text && /^\d{1,12}(\.\d{1,9})?$/.test(text) ? Number(text) * 1e9 : undefined;
}

function readFilters(text: string | undefined): EventQuery["filters"] {
  try {
    const raw = parseJson(text || "{}") as Record<string, unknown>;
    return new Map(
      Object.entries(raw ?? {}).map(([key, value]): [string, string[]] => [
        key,
        Array.isArray(value) ? value.map(String) : Object.keys(value as object),
      ]).filter(([, values]) => values.length > 0),
    );
  } catch {
    return new Map();
  }
}

/**
 * The names of the filters that select events by actor. As in Docker, each of these filters matches
 * a prefix of the actor's id or name, regardless of the event's type.
 */
const ACTORS = [
  "container",
  "plugin",
  "volume",
  "network",
  "daemon",
  "node",
  "service",
  "secret",
  "config",
  "task",
];

/**
 * Whether an event passes all filters. A filter with several values passes if any value matches,
 * except the label filter, whose values must all match.
 */
export function isWanted(event: ClusterEvent, { filters }: EventQuery): boolean {
  const { ID, Attributes } = event.Actor;
  const exact = (key: string, value: string) => filters.get(key)?.includes(value) ?? true;
  if (!exact("type", event.Type) || !exact("scope", event.scope)) return false;
  if (!exact("event", event.Action)) return false;
  for (const key of ACTORS) {
    const values = filters.get(key);
    const names = [ID, Attributes["name"] ?? ""];
    // A task's event also matches filters for its service and its node.
    const own = event.Type === "task" ? Attributes[key] : undefined;
    if (values?.every((value) => value !== own && !names.some((name) => name.startsWith(value)))) {
      return false;
    }
  }
  if (!exact("image", ID)) return false;
  return (filters.get("label") ?? []).every((label) => {
    const [key = "", ...value] = label.split("=");
    return value.length === 0 ? Attributes[key] !== undefined : Attributes[key] === value.join("=");
  });
}

export function isInTime({ timeNano }: ClusterEvent, { sinceNs, untilNs }: EventQuery): boolean {
  if (sinceNs === undefined && untilNs === undefined) return false;
  return timeNano >= (sinceNs ?? 0) && timeNano <= (untilNs ?? Infinity);
}
