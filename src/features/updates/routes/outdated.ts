import { read } from "../../../api/routes/read.ts";
import { route } from "../../../api/routes/route.ts";
import type { Route } from "../../../api/routes/route.ts";
import { bool, list, obj, opt, str } from "../../../model/json.ts";
import { withWays } from "../core/ways.ts";
import { listUpdates } from "../core/report.ts";

export const outdatedRoutes: readonly Route[] = [
  route("GET /fleet/outdated", "List the newer images and versions of services", {
    right: "see",
    dashboard: "read-only",
    serve: (c, { backend }) =>
      read(c, backend, (view) => withWays(view, listUpdates(view, Date.now()))),
  }),
  route("POST /fleet/outdated/check", "Ask the registries for newer images now", {
    right: "files",
    body: [obj({ Stacks: opt(list(str)), OnlyNew: opt(bool) }), "stacks"],
    async serve(c, { own, body: { Stacks: stacks = [], OnlyNew: onlyNew = false } }) {
      await own.call("outdated.check", { stacks, onlyNew }, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
];
