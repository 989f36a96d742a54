import type { Context } from "hono";
import { type Audit, MAX_AUDIT_ENTRIES } from "../../../model/cluster/audit.ts";
import type { View } from "../../../model/view.ts";
import { filtersOf, passes, plainNumber } from "../query.ts";
import { read } from "../read.ts";
import { type Route, route } from "../route.ts";
import { nameOfNode } from "../../../core/data/waits/phrases.ts";
import { withoutValues } from "../../../core/stack/yaml/without_values.ts";

/**
 * Serves `GET /fleet/audit`, which lists up to `limit` audit entries, newest first. `since` and
 * `until` are in seconds since 1970. The filters `type` and `result` ("done" or "refused") must
 * match exactly. The filters `actor`, `action` and `object` (a name or id) match any substring.
 */
export const auditRoutes: readonly Route[] = [
  route("GET /fleet/audit", "List audit entries, newest first", {
    right: "see",
    sight: "view",
    dashboard: "read-only",
    query: {
      limit: plainNumber,
      since: plainNumber,
      until: plainNumber,
      filters: (c: Context) => filtersOf(c, Object.keys(TESTS)),
    },
    serve(c, { backend, query }) {
      const limit = query.limit ?? MAX_AUDIT_ENTRIES;
      const since = (query.since ?? 0) * 1000;
      const until = (query.until ?? Infinity) * 1000;
      return read(c, backend, (view) =>
        [...view.all("audit")]
          .filter((entry) => {
            const at = Date.parse(entry.CreatedAt);
            return at >= since && at <= until && passes(entry, query.filters, TESTS);
          })
          .sort((a, b) => b.Version.Index - a.Version.Index || (a.ID < b.ID ? -1 : 1))
          .slice(0, limit)
          .map((entry) => auditJson(view, entry)));
    },
  }),
];

const has = (text: string | undefined, part: string) =>
  (text ?? "").toLowerCase().includes(part.toLowerCase());

const TESTS: Readonly<Record<string, (entry: Audit, value: string) => boolean>> = {
  actor: (entry, value) => has(entry.Actor, value),
  action: (entry, value) => has(entry.Action, value),
  type: (entry, value) => entry.ObjectType === value,
  object: (entry, value) => has(entry.ObjectName, value) || has(entry.ObjectID, value),
  result: (entry, value) => (entry.Refusal === undefined ? "done" : "refused") === value,
};

function auditJson(view: View, entry: Audit) {
  return {
    ID: entry.ID,
    Time: entry.CreatedAt,
    Actor: entry.Actor,
    Via: nameOfNode(view, entry.Via ?? ""),
    Action: entry.Action,
    Object: {
      Type: entry.ObjectType,
      ID: entry.ObjectID ?? "",
      Name: entry.ObjectName ?? "",
    },
    ...(entry.From === undefined ? {} : { From: entry.From }),
    ...(entry.Refusal === undefined ? { To: entry.Version.Index } : {}),
    ...(entry.Changes === undefined ? {} : { Changes: entry.Changes }),
    Result: resultOf(entry),
  };
}

/** The refusal of a spec or a compose file can quote one of its values. */
function resultOf({ Refusal, ObjectType }: Audit): string {
  if (Refusal === undefined) return "done";
  return ["service", "stack", "update"].includes(ObjectType) ? withoutValues(Refusal) : Refusal;
}
