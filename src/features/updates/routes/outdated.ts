import { checkStack } from "../../../api/access/changes.ts";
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
    body: [obj({ Stacks: opt(list(str)), OnlyNew: opt(bool), OnlyDigests: opt(bool) }), "stacks"],
    async serve(c, { own, unaudited, person, body }) {
      const { Stacks: stacks = [], OnlyNew: onlyNew = false, OnlyDigests } = body;
      const wish = { stacks, onlyNew, ...(OnlyDigests && { onlyDigests: true }) };
      const { signal } = c.req.raw;
      if (person && person.role !== "administrator") {
        for (const stack of stacks) checkStack(person, stack);
        const deployer = person.stacks ? { stacks: person.stacks } : {};
        // An entry in the audit log would make each repeated request a write.
        await unaudited.call("outdated.check", { ...wish, deployer }, signal);
      } else await own.call("outdated.check", wish, signal);
      return c.body(null, 204);
    },
  }),
];
