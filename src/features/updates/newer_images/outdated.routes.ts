/**
 * The routes behind `fleet stack outdated`: one reads the report of newer images from the store,
 * and the other asks the leader to check the registries now.
 */
import { checkStack } from "@/src/core/access/changes.ts";
import { readAnswer } from "@/src/api/routes/read.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { bool, list, obj, opt, str } from "@/src/model/json.ts";
import { imageSources } from "./core/image_places.ts";
import { withInstructions } from "./core/update_commands.ts";
import { listUpdates } from "./core/outdated_report.ts";
import { withFileLines } from "./image_places.handlers.ts";

export const outdatedRoutes: readonly Route[] = [
  route("GET /fleet/outdated", "List the newer images and versions of services", {
    right: "see",
    sight: "view",
    dashboard: "read-only",
    async serve(c, { backend, reader }) {
      const { value, stale } = await backend.read((view) => {
        const report = withInstructions(view, listUpdates(view, Date.now()));
        return { report, sources: imageSources(view, report) };
      }, c.req.raw.signal);
      return readAnswer(c, await withFileLines(value.report, value.sources, reader), stale);
    },
  }),
  route("POST /fleet/outdated/check", "Ask the registries for newer images now", {
    right: "files",
    sight: "stack",
    body: [obj({ Stacks: opt(list(str)), OnlyNew: opt(bool), OnlyDigests: opt(bool) }), "stacks"],
    async serve(c, { own, unaudited, person, body }) {
      const { Stacks: stacks = [], OnlyNew: onlyNew = false, OnlyDigests } = body;
      const request = { stacks, onlyNew, ...(OnlyDigests && { onlyDigests: true }) };
      const { signal } = c.req.raw;
      if (person && person.role !== "administrator") {
        for (const stack of stacks) checkStack(person, stack);
        const deployer = person.stacks ? { stacks: person.stacks } : {};
        // An entry in the audit log would make each repeated request a write.
        await unaudited.call("outdated.check", { ...request, deployer }, signal);
      } else {
        await own.call("outdated.check", request, signal);
      }
      return c.body(null, 204);
    },
  }),
];
