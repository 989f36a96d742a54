/** The routes of clones. The API has checked the person's rights to the stack in the path. */
import { stackIn } from "@/src/api/routes/lookup.ts";
import { read } from "@/src/api/routes/read.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { cloneStatus } from "./clone_status.core.ts";
import { requestClone } from "./making/clone_request.handlers.ts";
import { CloneRequest } from "./records/model/clone_api.ts";

export const cloneRoutes: readonly Route[] = [
  route("POST /fleet/stacks/:stack/clone", "Make a sealed clone of a stack, with its data", {
    right: "deploy",
    sight: "stack",
    dashboard: "operator",
    body: [CloneRequest, "clone"],
    serve: async (c, parts) =>
      c.json(await requestClone(parts, stackIn(c), parts.body, c.req.raw.signal)),
  }),
  route("GET /fleet/stacks/:stack/clone", "Show a clone's source, address and progress", {
    right: "see",
    sight: "view",
    dashboard: "read-only",
    serve: (c, { backend }) => read(c, backend, (view) => cloneStatus(view, stackIn(c))),
  }),
  route("POST /fleet/stacks/:stack/clone/open", "Give a clone that is down a way out", {
    right: "deploy",
    sight: "stack",
    async serve(c, { own }) {
      await own.call("clone.open", { name: stackIn(c) }, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
  route("DELETE /fleet/stacks/:stack/clone", "Remove a clone with all its data", {
    right: "deploy",
    sight: "stack",
    dashboard: "operator",
    async serve(c, { own }) {
      await own.call("clone.remove", { name: stackIn(c) }, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
];
