import { plainNumber, plainText } from "@/src/api/routes/query.ts";
import { read } from "@/src/api/routes/read.ts";
import { publicRoute, type Route } from "@/src/api/routes/route.ts";
import { searchHistory } from "./core/search.ts";
import { type HistoryEntry, publicEntry } from "./model/happening.ts";

/** `since` and `until` are seconds since 1970. `app` is the name of a stack or a service. */
export const historyRoute: Route = publicRoute(
  "GET /fleet/history",
  "List what has happened to the apps, newest first",
  {
    right: "see",
    sight: "view",
    dashboard: "read-only",
    query: {
      app: plainText,
      search: plainText,
      since: plainNumber,
      until: plainNumber,
      limit: plainNumber,
    },
    project: (entries: readonly HistoryEntry[]) => entries.map(publicEntry),
    serve: (c, { backend, query: { app, search = "", since = 0, until = Infinity, limit } }) =>
      read(c, backend, (view) => {
        const range = { sinceMs: since * 1000, untilMs: until * 1000 };
        return searchHistory(view, { app, words: search, ...range }).slice(0, limit);
      }),
  },
);
