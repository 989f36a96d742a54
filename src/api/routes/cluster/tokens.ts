import type { Context } from "hono";
import { FleetError } from "../../../base/errors.ts";
import { int, labels, obj, opt, str } from "../../../model/json.ts";
import { clusterOf } from "../../../model/view.ts";
import { filtersOf, labelMatches, passes } from "../query.ts";
import { read } from "../read.ts";
import { type Route, route } from "../route.ts";
import { JoinRequest } from "../../backend.ts";

const CreateBody = obj({
  Role: opt(str),
  /** In nanoseconds, like all durations in Docker's API. */
  TTL: opt(int),
  Uses: opt(int),
  NodeLabels: opt(labels),
});
const NS_PER_MS = 1e6;

/**
 * Routes under /fleet/ for additional join tokens, besides Docker's worker and manager tokens. Only
 * the request that creates a token returns the token's secret.
 */
export const tokenRoutes: readonly Route[] = [
  route("GET /fleet/tokens", "List join tokens", {
    query: { filters: (c: Context) => filtersOf(c, ["id", "role", "node.label"]) },
    serve: (c, { backend, query }) =>
      read(c, backend, (view) => {
        return (clusterOf(view)?.IssuedTokens ?? []).filter((token) =>
          passes(token, query.filters, {
            id: ({ ID }, value) => ID.startsWith(value),
            role: ({ Role }, value) => Role === value,
            "node.label": ({ NodeLabels }, value) => labelMatches(NodeLabels, value),
          })
        ).map(({ Secret: _, ...token }) => token);
      }),
  }),
  route("POST /fleet/tokens/create", "Create a join token", {
    dashboard: "operator",
    body: [CreateBody, "token"],
    async serve(c, { backend, body }) {
      const { Role = "worker", TTL, Uses, NodeLabels = {} } = body;
      if (Role !== "worker" && Role !== "manager") {
        throw new FleetError("invalid", `role "${Role}" is neither worker nor manager`);
      }
      const { id, token } = await backend.call("token.create", {
        role: Role,
        labels: NodeLabels,
        ...(TTL === undefined ? {} : { ttlMs: TTL / NS_PER_MS }),
        ...(Uses === undefined ? {} : { uses: Uses }),
      }, c.req.raw.signal);
      return c.json({ ID: id, Token: token }, 201);
    },
  }),
  route("POST /fleet/tokens/preview", "Name the ports that a join of this node would make public", {
    body: [JoinRequest, "join request"],
    serve: async (c, { backend, body }) => c.json(await backend.previewJoin(body)),
  }),
  route("DELETE /fleet/tokens/:id", "Revoke a join token", {
    async serve(c, { backend }) {
      await backend.call("token.revoke", { id: c.req.param("id") }, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
];
